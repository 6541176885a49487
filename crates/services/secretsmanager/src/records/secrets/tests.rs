use std::fmt::Debug;

use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

fn check<R: Record + PartialEq + Debug>(record: &R, bytes: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), bytes);
    assert_eq!(
        R::from_bytes(&hex::decode(bytes).unwrap()).as_ref(),
        Ok(record)
    );
}

fn key() -> DataKeyRecord {
    DataKeyRecord {
        key_arn: "k".into(),
        is_default: true,
        ciphertext: vec![1],
    }
}

fn rotation() -> SecretRotationRecord {
    SecretRotationRecord {
        is_enabled: true,
        function: Some("f".into()),
        rules: Some(RulesRecord {
            days: Some(1),
            expression: Some("e".into()),
            duration: Some("h".into()),
        }),
        last_rotated: Some(Millis(2)),
        window: Some(WindowRecord {
            start: Millis(3),
            end: Millis(4),
        }),
        run: Some(RunRecord {
            requested_in_hold: None,
            version_id: "v".into(),
            token: "t".into(),
            step: Step::Finish,
            failures: 5,
            due: Millis(6),
            is_open: true,
            is_test: false,
        }),
        overdue_since: None,
    }
}

#[test]
fn a_secret_has_fixed_bytes() {
    let secret = SecretRecord {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        name: "n".into(),
        suffix: "s".into(),
        created: Millis(1),
        changed: Millis(2),
        accessed: Some(Millis(3)),
        description: Some("d".into()),
        kms_key_id: Some("k".into()),
        tags: vec![TagRecord {
            key: "a".into(),
            value: "b".into(),
        }],
        policy: Some("p".into()),
        versions: vec![VersionRecord {
            id: "v".into(),
            created: Millis(4),
            value: Some(ValueId([1; 16])),
            number: Some(5),
            accessed: Some(Millis(6)),
            deleted: None,
            never_current: None,
            is_placeholder: None,
        }],
        labels: vec![LabelRecord {
            label: "l".into(),
            version_id: "v".into(),
        }],
        last_number: 7,
        deletion: Some(DeletionRecord {
            requested: Millis(8),
            due: Millis(9),
        }),
        rotation: Some(Box::new(rotation())),
        replicas: vec![ReplicaRecord {
            arn: "r".into(),
            kms_key_id: "k".into(),
            is_behind: true,
            admitted_key_arn: "k".into(),
            admitted_by: None,
            error: Some("e".into()),
            keys: vec![PendingKeyRecord {
                version_id: "v".into(),
                key: key(),
            }],
        }],
        primary: Some(Box::new(PrimaryRecord {
            arn: "p".into(),
            was_associated: true,
        })),
        policy_origins: None,
        custom_metadata: None,
        retention: None,
    };
    check(
        &secret,
        "01926c3131313132323232333333336975732d656173742d31616e61730102036164616b81826161616261708185617604500101010101010101010101010101010105068182616c61760782080986f56166830161656168028203048761766174030506f5f481866172616bf561658182617683616bf54101616b826170f5",
    );
    for (retention, byte) in [(Retention::Newest, 0), (Retention::All, 1)] {
        let kept = SecretRecord {
            retention: Some(retention),
            ..secret.clone()
        };
        let bytes = minicbor::to_vec(&kept).unwrap();
        assert_eq!(bytes[0], 0x80 + 21);
        assert!(bytes.ends_with(&[0xf5, 0xf6, 0xf6, byte]));
    }
}

#[test]
fn a_deleted_version_has_fixed_bytes() {
    let version = VersionRecord {
        id: "v".into(),
        created: Millis(4),
        value: None,
        number: Some(5),
        accessed: None,
        deleted: Some(Millis(7)),
        never_current: None,
        is_placeholder: None,
    };
    let bytes = [0x86, 0x61, b'v', 4, 0xf6, 5, 0xf6, 7];
    assert_eq!(minicbor::to_vec(&version).unwrap(), bytes);
    let unused = VersionRecord {
        never_current: Some(true),
        ..version
    };
    let bytes = [0x87, 0x61, b'v', 4, 0xf6, 5, 0xf6, 7, 0xf5];
    assert_eq!(minicbor::to_vec(&unused).unwrap(), bytes);
}

#[test]
fn a_value_has_fixed_bytes() {
    let value = SecretValueRecord {
        version_id: "v".into(),
        is_binary: false,
        ciphertext: vec![2],
        keys: vec![key()],
    };
    check(&value, "01846176f441028183616bf54101");
}
