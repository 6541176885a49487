use strongroom_crypto::signature::{Curve, EcKeyPair};
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class, key_type};

use super::{NAMES, Value, read_number, show};

fn ec_key(class: u64) -> AttributeSet {
    let spki = EcKeyPair::generate(Curve::P224).public_spki();
    let mut key = AttributeSet::default();
    key.set_number(cka::CLASS, class);
    key.set_number(cka::KEY_TYPE, key_type::EC);
    key.set(cka::EC_PARAMS, Curve::P224.parameters());
    key.set(cka::PUBLIC_KEY_INFO, spki);
    key
}

#[test]
fn key_pairs_are_as_long_as_in_the_guide_of_aws() {
    for (class, length) in [(class::PUBLIC_KEY, 57), (class::PRIVATE_KEY, 122)] {
        let key = ec_key(class).encode();
        let shown = show(Attributes::from_encoded(&key));
        for (name, expected) in [
            ("key-type", Value::Text("ec".to_owned())),
            ("curve", Value::Text("secp224r1".to_owned())),
            ("key-length-bytes", Value::Number(length)),
        ] {
            assert_eq!(shown.get(name), Some(&expected));
        }
        let Some(Value::Bytes(point)) = shown.get("ec-point") else {
            panic!("there is no point");
        };
        assert!(
            point.starts_with("0x04") && point.len() == 2 + 2 * 57,
            "{point}"
        );
    }
}

#[test]
fn all_that_is_shown_can_be_looked_for() {
    let key = ec_key(class::PUBLIC_KEY).encode();
    let shown = show(Attributes::from_encoded(&key));
    assert!(shown.0.iter().all(|(name, _)| NAMES.contains(name)));
}

#[test]
fn numbers_are_decimal_or_hexadecimal() {
    for (text, expected) in [
        ("10", Some(10)),
        ("0x10", Some(16)),
        ("0x", None),
        ("0x+1", None),
        ("-1", None),
        ("ten", None),
    ] {
        assert_eq!(read_number(text), expected, "{text}");
    }
}
