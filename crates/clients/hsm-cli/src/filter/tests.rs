use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};

use super::{Condition, is_match};

fn read(text: &str) -> Vec<Condition> {
    text.split(' ').map(|text| text.parse().unwrap()).collect()
}

#[test]
fn a_filter_is_a_reference_or_attributes() {
    assert_eq!(read("key-reference=0x1c"), [Condition::Reference(28)]);
    assert_eq!(read("key-reference=28"), [Condition::Reference(28)]);
    let label = Condition::Attribute("label", "a=b".to_owned());
    assert_eq!(read("attr.label=a=b"), [label]);
    for (text, expected) in [
        ("label", "expected key-reference="),
        ("label=x", "expected key-reference="),
        ("attr.colour=red", "no attribute colour"),
        ("key-reference=0x+1", "must be a number"),
        ("key-reference=x", "must be a number"),
    ] {
        let error = text.parse::<Condition>().unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_key_must_match_every_condition() {
    let mut key = AttributeSet::default();
    key.set_number(cka::CLASS, class::SECRET_KEY);
    key.set_number(cka::KEY_TYPE, key_type::AES);
    key.set(cka::LABEL, "my key");
    key.set(cka::ID, [0x01, 0xab]);
    key.set(cka::CHECK_VALUE, [0x9b, 0x94, 0xbd]);
    key.set_flag(cka::ENCRYPT, true);
    key.set_number(cka::VALUE_LEN, 32);
    let key = key.encode();
    let check = |text: &str, expected| {
        let conditions = text.split('|').map(|text| text.parse().unwrap());
        let conditions: Vec<Condition> = conditions.collect();
        let found = is_match(Attributes::from_encoded(&key), &conditions);
        assert_eq!(found, expected, "{text}");
    };
    check("attr.label=my key", true);
    check("attr.label=my", false);
    check(
        "attr.key-type=aes|attr.class=secret-key|attr.encrypt=true",
        true,
    );
    check("attr.key-type=aes|attr.encrypt=false", false);
    check("attr.decrypt=false", true);
    check("attr.check-value=0x9b94bd", true);
    check("attr.check-value=9B94BD", true);
    check("attr.id=0x01ab", true);
    check("attr.key-length-bytes=32", true);
    // Only RSA keys have this attribute.
    check("attr.modulus=0x01", false);
}

#[test]
fn certificates_never_match() {
    let mut object = AttributeSet::default();
    object.set_number(cka::CLASS, class::CERTIFICATE);
    assert!(!is_match(Attributes::from_encoded(&object.encode()), &[]));
}
