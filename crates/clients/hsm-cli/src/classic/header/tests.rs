use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};

use super::{read, write};

const FILE: &[u8] = b"SRWK\x01\0\x08\0\0\0\x03\0\x02abwrapped";

#[test]
fn the_format_is_fixed() {
    let mut key = AttributeSet::default();
    key.set(cka::LABEL, "ab");
    key.set_flag(cka::SENSITIVE, false);
    let header = write(Attributes::from_encoded(&key.encode()));
    assert_eq!([header.as_slice(), b"wrapped"].concat(), FILE);
    let (attributes, wrapped) = read(FILE).unwrap();
    assert_eq!(attributes.get(cka::LABEL), Some(&b"ab"[..]));
    assert_eq!(wrapped, b"wrapped");
}

#[test]
fn a_header_is_complete_and_cannot_share_or_expose_a_key() {
    for end in 0..FILE.len() - b"wrapped".len() {
        assert!(read(&FILE[..end]).is_none(), "{end}");
    }
    assert!(read(b"SRWK\x01\0\x09\x80\0\x53\x01\0\x03eve").is_none());
    assert!(read(b"SRWK\x01\0\x07\0\0\x01\x03\0\x01\0").is_none());
}
