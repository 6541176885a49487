use super::{account_id, address, hex, region};

#[test]
fn identifiers_are_normalized() {
    for text in [
        "0111-2222-3333",
        " 0111 2222 3333\r",
        "“0111–2222–3333”\u{200b}",
    ] {
        assert_eq!(account_id(text).unwrap().as_str(), "011122223333");
    }
    for text in ["", "11122223333", "1.11122E+11"] {
        assert!(account_id(text).is_err(), "{text}");
    }
    assert_eq!(region(" EU-West-1\n").unwrap().as_str(), "eu-west-1");
    assert!(region("eu-west-1a").is_err());
}

#[test]
fn hexadecimal_may_be_grouped() {
    for text in ["0aff", "0A:FF", "0x0aff", " 0a\r\n ff"] {
        assert_eq!(hex(text), Some(vec![10, 255]), "{text}");
    }
    assert_eq!(hex("0af"), None);
}

#[test]
fn listen_addresses_have_conventional_forms() {
    for (text, expected) in [
        ("LocalHost:80", "127.0.0.1:80"),
        ("80", "127.0.0.1:80"),
        ("*:80", "0.0.0.0:80"),
        (" http://10.0.0.1:80/\r", "10.0.0.1:80"),
        ("[::1]:80", "[::1]:80"),
    ] {
        assert_eq!(address::listen(text).unwrap().to_string(), expected);
    }
    for (text, expected) in [
        ("", "a port"),
        ("0.0.0.0", "a port"),
        ("localhost:65536", "a port"),
        ("::1", "[::1]"),
        ("kms.example:80", "IP address"),
        ("https://localhost:80", "TLS"),
    ] {
        assert!(
            address::listen(text).unwrap_err().contains(expected),
            "{text}"
        );
    }
}

#[test]
fn remote_addresses_get_the_default_port() {
    for (text, expected) in [
        ("10.0.0.1", Some("10.0.0.1:7")),
        (" tcp://hsm:99/ ", Some("hsm:99")),
        ("[::1]", Some("[::1]:7")),
        ("::1", Some("[::1]:7")),
        ("[::1]:99", Some("[::1]:99")),
        ("udp://hsm:99", None),
        ("hsm:99999", None),
        ("a:1,b:1", None),
        ("", None),
    ] {
        assert_eq!(
            address::remote(text, Some(7)).ok().as_deref(),
            expected,
            "{text}"
        );
    }
    assert!(address::remote("hsm", None).is_err());
}
