//! A signed ACME request, and its payloads. No forgery verifies under an account key or a MAC key,
//! and an account key has one canonical form.

use serde_json::Value;
use strongroom_pki::acme::{Jwk, Jws, Signer, payload};

/// Requests to create an account. Each is the only message that its key has signed.
const GENUINE: [&[u8]; 3] = [
    include_bytes!("../../seeds/jws/es256"),
    include_bytes!("../../seeds/jws/rs256"),
    include_bytes!("../../seeds/jws/eddsa"),
];
/// The MAC key of their external account bindings.
const MAC_KEY: [u8; 32] = [7; 32];

pub(crate) fn run(data: &[u8]) {
    parse_payloads(data);
    let Ok(jws) = Jws::parse(data) else {
        assert!(!GENUINE.contains(&data));
        return;
    };
    for genuine in GENUINE {
        let Signer::Key(key) = Jws::parse(genuine).unwrap().signer else {
            panic!("a seed names no key");
        };
        match jws.verify(&key) {
            Ok(payload) => {
                assert_eq!(
                    signed_parts(data),
                    signed_parts(genuine),
                    "a forgery verified"
                );
                let binding = payload::account(payload).unwrap().binding.unwrap();
                assert!(binding.binds(&MAC_KEY, &key, &jws.url));
                assert!(!binding.binds(&[8; 32], &key, &jws.url));
            }
            Err(_) => assert_ne!(data, genuine),
        }
        assert!(
            !jws.binds(&[8; 32], &key, &jws.url),
            "a forged binding verified"
        );
        assert!(payload::key_change(data, &jws.url, "account", &key).is_err());
    }
    if let Signer::Key(key) = &jws.signer {
        assert_eq!(Jwk::parse(key.as_json()).as_ref(), Ok(key));
    }
}

fn signed_parts(message: &[u8]) -> [Value; 2] {
    let json: Value = serde_json::from_slice(message).unwrap();
    ["protected", "payload"].map(|name| json[name].clone())
}

/// Any account holder can sign any payload.
fn parse_payloads(data: &[u8]) {
    if let Ok(payload::Order { names, .. }) = payload::order(data) {
        assert!((1..=payload::NAMES_MAX).contains(&names.len()));
        let is_plain = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' | b'_' | b':');
        for name in names {
            assert!(
                name.strip_prefix("*.")
                    .unwrap_or(&name)
                    .bytes()
                    .all(is_plain)
            );
        }
    }
    if let Ok(account) = payload::account(data) {
        let mut contacts = account.contacts.iter().flatten();
        assert!(contacts.all(|url| url.starts_with("mailto:") && url.is_ascii()));
    }
    if let Ok(key) = Jwk::parse(&String::from_utf8_lossy(data)) {
        assert_eq!(Jwk::parse(key.as_json()), Ok(key));
    }
    std::hint::black_box(payload::finalization(data).is_ok());
    std::hint::black_box(payload::revocation(data).is_ok());
}
