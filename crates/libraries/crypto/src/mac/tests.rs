use strongroom_base::hex;

use super::{Mac, Unsuitable};
use crate::Unauthentic;
use crate::hash::Hash;

// RFC 4231 §4.2 and RFC 4493 §4, example 2.
#[test]
fn known_tags() {
    let hmac = || Mac::hmac(Hash::Sha256, &[0x0b; 20]).unwrap();
    let cmac = || {
        let key = hex::decode("2b7e151628aed2a6abf7158809cf4f3c").unwrap();
        Mac::cmac(&key).unwrap()
    };
    let block = hex::decode("6bc1bee22e409f96e93d7e117393172a").unwrap();
    check(
        hmac,
        b"Hi There",
        "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7",
    );
    check(cmac, &block, "070a16b46b4d4144f79bdd9dd04a287c");
}

fn check(mac: impl Fn() -> Mac, message: &[u8], expected: &str) {
    let (first, second) = message.split_at(3);
    let fed = || {
        let mut mac = mac();
        mac.update(first);
        mac.update(second);
        mac
    };
    let tag = fed().finish();
    assert_eq!(hex::encode(&tag), expected);
    assert_eq!(fed().verify(&tag), Ok(()));
    assert_eq!(fed().verify(&tag[1..]), Err(Unauthentic));
    assert_eq!(mac().verify(&tag), Err(Unauthentic));
}

#[test]
fn what_has_no_mac_is_refused() {
    assert_eq!(Mac::hmac(Hash::Sha3_256, b"").err(), Some(Unsuitable));
    assert_eq!(Mac::cmac(&[0; 17]).err(), Some(Unsuitable));
}
