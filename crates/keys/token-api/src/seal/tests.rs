use proptest::prelude::*;

use super::*;
use crate::uri::URI_BYTES_MAX;

const STORED: &[u8] =
    b"\x01\x00\x17pkcs11:token=t;object=k\x01\x01\x00\x0c123456789012\x00\x04data";

#[test]
fn the_stored_form_has_fixed_bytes() {
    let wrapped = Wrapped::parse(STORED).unwrap();
    assert!(wrapped.needs_pin());
    assert_eq!(wrapped.sealed.ciphertext.iv, b"123456789012");
    assert_eq!(wrapped.sealed.ciphertext.data, b"data");
    let line = "pkcs11:token=t;object=k, AES-GCM, asks for the PIN";
    assert_eq!(wrapped.to_string(), line);
}

#[test]
fn other_versions_and_lengths_are_refused() {
    let newer = [&[FORMAT + 1], &STORED[1..]].concat();
    let longer = [STORED, &[0]].concat();
    let shorter = (0..STORED.len()).map(|length| &STORED[..length]);
    for bytes in shorter.chain([&*newer, &*longer]) {
        assert!(matches!(Wrapped::parse(bytes), Err(Error::SlotUnreadable)));
    }
}

#[test]
fn the_longest_slot_fits_in_2_kib() {
    let mut wrapped = Wrapped::parse(STORED).unwrap();
    wrapped.uri = Uri::of_key(&format!("{:a<URI_BYTES_MAX$}", "pkcs11:object=")).unwrap();
    wrapped.sealed.ciphertext.iv = vec![0; 16];
    wrapped.sealed.ciphertext.data = vec![0; DATA_BYTES_MAX];
    assert!(wrapped.is_sound() && wrapped.to_bytes().len() <= 2048);
}

proptest! {
    #[test]
    fn a_changed_slot_is_refused_or_differs(index in 0..STORED.len(), change in 1..=u8::MAX) {
        let mut bytes = STORED.to_vec();
        bytes[index] ^= change;
        prop_assert_ne!(Wrapped::parse(&bytes).ok(), Wrapped::parse(STORED).ok());
    }
}
