use strongroom_base::hex;

use super::super::Record;
use super::*;

fn bucket() -> BucketRecord {
    BucketRecord {
        account: "123456789012".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        name: "orders".into(),
        id: "0f".into(),
        created: Millis(1),
        encryption: EncryptionRuleRecord {
            keys: EncryptionKeys::Kms,
            kms_key: Some("a".into()),
            uses_bucket_key: true,
            blocks_customer_keys: false,
        },
        policy: Some("{}".into()),
        public_access: Some(PublicAccessRecord {
            blocks_acls: true,
            ..PublicAccessRecord::default()
        }),
        ownership: Some(OwnershipRecord::BucketOwnerEnforced),
        tags: vec![TagRecord {
            key: "k".into(),
            value: "v".into(),
        }],
        versioning: VersioningRecord::Suspended,
        tags_decide: true,
        cors: None,
        requires_binding: None,
    }
}

fn check_golden<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn bytes_do_not_change() {
    check_golden(
        &bucket(),
        concat!(
            "018c",
            "6c313233343536373839303132",
            "6975732d656173742d31",
            "666f7264657273",
            "623066",
            "01",
            "84026161f5f4",
            "627b7d",
            "84f5f4f4f4",
            "01",
            "8182616b6176",
            "03",
            "f5",
        ),
    );
    let owned = OwnedBucketRecord {
        name: "orders".into(),
        region: "us-east-1".parse().unwrap(),
        created: Millis(1),
    };
    check_golden(&owned, "0183666f72646572736975732d656173742d3101");
}

#[test]
fn cors_rules_keep_their_encoding() {
    let rule = super::CorsRuleRecord {
        id: Some("i".into()),
        origins: vec!["o".into()],
        methods: vec!["m".into()],
        headers: vec!["h".into()],
        exposed_headers: vec!["e".into()],
        max_age_seconds: Some(1),
    };
    let record = BucketRecord {
        cors: Some(vec![rule]),
        ..bucket()
    };
    let earlier_fields = hex::encode(&bucket().to_bytes()[2..]);
    check_golden(
        &record,
        &format!("018d{earlier_fields}8186616981616f81616d81616881616501"),
    );
}

#[test]
fn the_binding_requirement_keeps_its_encoding() {
    let record = BucketRecord {
        requires_binding: Some(true),
        ..bucket()
    };
    let earlier_fields = hex::encode(&bucket().to_bytes()[2..]);
    check_golden(&record, &format!("018e{earlier_fields}f6f5"));
}
