//! The specification's integrity value, invalid messages, and round trips.

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use strongroom_base::{Secret, hex};

use crate::{
    Action, Ciphertext, Decrypted, Encrypted, ErrorName, ErrorResponse, HealthStatus, Invalid,
    KeyMetadata, Operation, Request, RequestMetadata, Target,
};

const OPERATIONS: [Operation; 4] = [
    Operation::GetKeyMetadata,
    Operation::Encrypt,
    Operation::Decrypt,
    Operation::GetHealthStatus,
];

fn metadata() -> RequestMetadata {
    RequestMetadata {
        aws_principal_arn: Some("AWS Internal".to_owned()),
        kms_key_arn: Some("arn:aws:kms:eu-west-1:111122223333:key/1".to_owned()),
        kms_operation: "Encrypt".to_owned(),
        kms_request_id: "1".to_owned(),
        ..RequestMetadata::default()
    }
}

#[test]
fn the_integrity_value_is_that_of_appendix_c() {
    let bytes = |text| hex::decode_lower::<12>(text).unwrap().to_vec();
    let tag = hex::decode_lower::<16>("bc1c4dda7707d6812447c5955e99b261");
    let ciphertext = Ciphertext {
        data: bytes("821c642b5b71783367deaf18"),
        metadata: b"key_version=1".to_vec(),
        iv: bytes("1ccae5470f39700254779031"),
        tag: tag.unwrap().to_vec(),
    };
    assert_eq!(
        hex::encode(&ciphertext.integrity_value(b"project=nile,department=marketing")),
        "a8703f2260bd8791ec2d15ea0b23e65a0631eedcf2a13a65cc82db3f47cf5ec7"
    );
}

#[test]
fn a_path_names_one_operation() {
    for operation in OPERATIONS {
        let path = operation.path("/keys/a/kms/xks/v1", "health");
        let target = Target::parse(&path).unwrap();
        assert_eq!(target.operation, operation);
        assert_eq!(target.uri_path, "/keys/a/kms/xks/v1");
    }
    for path in [
        "/health",
        "kms/xks/v1/health",
        "/kms/xks/v2/health",
        "/kms/xks/v1/health/",
        "/kms/xks/v1/keys//encrypt",
        "/kms/xks/v1/keys/a%2F/encrypt",
        "/kms/xks/v1/keys/a/b/encrypt",
        "/kms/xks/v1/keys/a/health",
        "/../kms/xks/v1/health",
    ] {
        assert_eq!(Target::parse(path), None, "{path}");
    }
}

#[test]
fn invalid_responses_are_rejected() {
    let check = |iv: &str, more: &str, member: &str| {
        let body = format!(
            r#"{{"ciphertext":"","initializationVector":"{iv}",
                "authenticationTag":"AAAAAAAAAAAAAAAAAAAAAA=="{more}}}"#
        );
        let invalid = Encrypted::decode(body.as_bytes()).unwrap_err();
        assert!(matches!(invalid, Invalid::Malformed(name, _) if name == member));
    };
    let iv = "A".repeat(16);
    check("AAAA", "", "initializationVector");
    check("A", "", "initializationVector");
    let metadata = format!(r#","ciphertextMetadata":"{}""#, "A".repeat(28));
    check(&iv, &metadata, "ciphertextMetadata");
    let value = r#","ciphertextDataIntegrityValue":"AAAA""#;
    check(&iv, value, "ciphertextDataIntegrityValue");
    assert!(ErrorResponse::decode(br#"{"errorName":"Other"}"#).is_err());
    assert!(HealthStatus::decode(br#"{"ekmFleetDetails":[]}"#).is_err());
}

#[test]
fn error_messages_are_short_and_printable() {
    for name in ErrorName::ALL {
        let error = ErrorResponse::new(name, &"é\n".repeat(600));
        assert_eq!(error.message, "?".repeat(511));
        assert_eq!(ErrorResponse::decode(&error.encode()), Ok(error));
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn requests_survive_a_round_trip(
        data in vec(any::<u8>(), 0..99),
        aad in vec(any::<u8>(), 0..99),
        wants_integrity_value in any::<bool>(),
    ) {
        let plaintext = Secret::new(data.clone());
        let ciphertext = Ciphertext { data, metadata: vec![1], iv: vec![2; 12], tag: vec![3; 16] };
        for action in [
            Action::GetKeyMetadata,
            Action::Encrypt { plaintext, aad: aad.clone(), wants_integrity_value },
            Action::Decrypt { ciphertext, aad },
            Action::GetHealthStatus,
        ] {
            let operation = action.operation();
            let body = Request { metadata: metadata(), action }.encode();
            let decoded = Request::decode(operation, body.expose()).unwrap();
            assert_eq!(decoded.metadata, metadata());
            assert!(decoded.encode().matches(body.expose()));
        }
    }

    #[test]
    fn short_bodies_are_rejected_without_a_panic(body in vec(any::<u8>(), 0..15)) {
        for operation in OPERATIONS {
            assert!(Request::decode(operation, &body).is_err());
        }
        assert!(KeyMetadata::decode(&body).is_err());
        assert!(Encrypted::decode(&body).is_err());
        assert!(Decrypted::decode(&body).is_err());
        assert!(HealthStatus::decode(&body).is_err());
    }
}
