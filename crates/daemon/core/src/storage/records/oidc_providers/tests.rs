use strongroom_base::hex;

use super::{
    AddedProviderRecord, ConfiguredProvidersRecord, OidcKeySetRecord, OidcProviderRecord,
    ProviderKeys,
};
use crate::storage::records::{Millis, Record, TagRecord};

#[test]
fn provider_record_bytes_do_not_change() {
    let record = OidcProviderRecord {
        account: "123456789012".parse().unwrap(),
        host: "a.b/c".into(),
        created: Millis(1),
        client_ids: vec!["x".into()],
        thumbprints: vec!["t".into()],
        tags: vec![TagRecord {
            key: "k".into(),
            value: "v".into(),
        }],
        is_deleted: true,
    };
    let golden = concat!(
        "01",
        "87",
        "6c313233343536373839303132",
        "65612e622f63",
        "01",
        "816178",
        "816174",
        "8182616b6176",
        "f5",
    );
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    let read = OidcProviderRecord::from_bytes(&hex::decode(golden).unwrap());
    assert_eq!(read, Ok(record));
}

#[test]
fn key_set_record_bytes_do_not_change() {
    for (fetched, bytes) in [
        (None, "0181627b7d"),
        (Some(super::Millis(2)), "0182627b7d02"),
    ] {
        let set = "{}".into();
        let record = OidcKeySetRecord { set, fetched };
        assert_eq!(hex::encode(&record.to_bytes()), bytes);
        assert_eq!(OidcKeySetRecord::from_bytes(&record.to_bytes()), Ok(record));
    }
}

#[test]
fn configured_providers_record_bytes_do_not_change() {
    let record = ConfiguredProvidersRecord {
        issuers: ["a".into()].into(),
    };
    assert_eq!(hex::encode(&record.to_bytes()), "0181816161");
    assert_eq!(
        ConfiguredProvidersRecord::from_bytes(&record.to_bytes()),
        Ok(record)
    );
}

#[test]
fn added_provider_record_bytes_do_not_change() {
    for (keys, golden) in [
        (ProviderKeys::Set("s".into()), "018361698161618200816173"),
        (
            ProviderKeys::Discovery("u".into()),
            "018361698161618201816175",
        ),
    ] {
        let record = AddedProviderRecord {
            issuer: "i".into(),
            audiences: vec!["a".into()],
            keys,
        };
        assert_eq!(hex::encode(&record.to_bytes()), golden);
        assert_eq!(Record::from_bytes(&record.to_bytes()), Ok(record));
    }
}
