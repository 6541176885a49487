use strongroom_crypto::signature::{Curve, EcKeyPair};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};

use super::{NAMES, Value, display, parse_number};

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
fn key_lengths_match_the_aws_guide() {
    for (class, length) in [(class::PUBLIC_KEY, 57), (class::PRIVATE_KEY, 122)] {
        let key = ec_key(class).encode();
        let displayed = display(Attributes::from_encoded(&key));
        for (name, expected) in [
            ("key-type", Value::Text("ec".to_owned())),
            ("curve", Value::Text("secp224r1".to_owned())),
            ("key-length-bytes", Value::Number(length)),
        ] {
            assert_eq!(displayed.get(name), Some(&expected));
        }
        let Some(Value::Bytes(point)) = displayed.get("ec-point") else {
            panic!("there is no point");
        };
        assert!(
            point.starts_with("0x04") && point.len() == 2 + 2 * 57,
            "{point}"
        );
    }
}

#[test]
fn every_displayed_attribute_can_be_filtered_by() {
    let key = ec_key(class::PUBLIC_KEY).encode();
    let displayed = display(Attributes::from_encoded(&key));
    assert!(displayed.0.iter().all(|(name, _)| NAMES.contains(name)));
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
        assert_eq!(parse_number(text), expected, "{text}");
    }
}
