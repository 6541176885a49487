use strongroom_key_protocol::attribute::{self as cka, Attributes, class};

use super::{Setting, change, new_key};

fn settings(text: &str) -> Vec<Setting> {
    let texts = text.split_whitespace();
    texts.map(|text| text.parse().unwrap()).collect()
}

#[test]
fn new_keys_have_the_aws_defaults() {
    for (class, expected) in [
        (
            class::SECRET_KEY,
            "token private modifiable destroyable sensitive extractable sign verify",
        ),
        (class::PUBLIC_KEY, "token modifiable destroyable"),
        (
            class::PRIVATE_KEY,
            "token private modifiable destroyable sensitive extractable",
        ),
    ] {
        let set = new_key(class, "x", false, &[]).unwrap();
        let flags = super::FLAGS
            .iter()
            .filter(|(_, number, ..)| set.flag(*number));
        let flags: Vec<_> = flags.map(|(name, ..)| *name).collect();
        assert_eq!(flags.join(" "), expected);
    }
}

#[test]
fn settings_and_the_session_flag_override_defaults() {
    let arguments = settings("encrypt=true sign=false id=0x01ab label=other");
    let set = new_key(class::SECRET_KEY, "x", true, &arguments).unwrap();
    let flags = [cka::ENCRYPT, cka::SIGN, cka::TOKEN].map(|number| set.flag(number));
    assert_eq!(flags, [true, false, false]);
    assert_eq!(set.get(cka::ID), Some([1, 0xab].as_slice()));
    assert_eq!(set.get(cka::LABEL), Some(b"other".as_slice()));
}

#[test]
fn invalid_attributes_are_refused() {
    let check = |class, text, expected: &str| {
        let error = new_key(class, "x", false, &settings(text)).err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    };
    check(
        class::PUBLIC_KEY,
        "sign=true",
        "cannot be set to the value true",
    );
    check(class::SECRET_KEY, "trusted=true", "cannot be set");
    check(class::SECRET_KEY, "encrypt=yes", "true or false");
    check(class::SECRET_KEY, "id=xyz", "hexadecimal");
    assert!(new_key(class::PUBLIC_KEY, "x", false, &settings("sign=false")).is_ok());
}

#[test]
fn nested_templates_are_parsed() {
    let values = ["encrypt=true sign=false".to_owned(), "wrap=true".to_owned()];
    let set = change(class::SECRET_KEY, "unwrap-template", &values).unwrap();
    let nested = Attributes::read(set.get(cka::UNWRAP_TEMPLATE).unwrap()).unwrap();
    let flags = [cka::ENCRYPT, cka::SIGN, cka::WRAP].map(|number| nested.flag(number));
    assert_eq!(flags, [Some(true), Some(false), Some(true)]);
    assert!(change(class::SECRET_KEY, "encrypt", &values).is_err());
}
