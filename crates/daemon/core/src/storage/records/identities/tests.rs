use strongroom_base::hex;

use super::{Entity, SessionOf, SessionRecord};
use crate::storage::records::{AccountRecord, Millis, Record};
use crate::storage::session_source::{SessionSource, SessionSources};

fn session() -> SessionRecord {
    SessionRecord {
        access_key_id: "a".into(),
        secret: vec![1],
        of: SessionOf::Role("u".into()),
        name: "n".into(),
        issued: Millis(1),
        expires: Millis(2),
        is_limited: false,
        policy: None,
        policies: Vec::new(),
        tags: Vec::new(),
        transitive: Vec::new(),
        source_identity: None,
        provider: None,
        second_factor: None,
        role: None,
        claims: None,
        padding: None,
        domain_lead_millis: None,
        root_resets: None,
        started_by: None,
        person: None,
        sources: None,
    }
}

/// Session tokens stay in use across an upgrade, so tokens without the fields `second_factor` and
/// `role` must still decode.
#[test]
fn what_session_tokens_say_does_not_change() {
    let golden = "018b616141018203816175616e0102f4f6808080";
    assert_eq!(hex::encode(&session().to_bytes()), golden);
    let read = SessionRecord::from_bytes(&hex::decode(golden).unwrap());
    assert_eq!(read, Ok(session()));
    let full = SessionRecord {
        second_factor: Some(Millis(3)),
        role: Some(Entity {
            account: "123456789012".parse().unwrap(),
            name: "r".into(),
            path: "/".into(),
            id: "u".into(),
            created: Millis(4),
        }),
        ..session()
    };
    let golden = "018f616141018203816175616e0102f4f6808080f6f603\
                  856c3132333435363738393031326172612f617504";
    assert_eq!(hex::encode(&full.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&full.to_bytes()), Ok(full));
}

#[test]
fn the_lead_of_domain_time_keeps_its_encoding() {
    let record = SessionRecord {
        domain_lead_millis: Some(5),
        ..session()
    };
    let golden = "0192616141018203816175616e0102f4f6808080f6f6f6f6f6f605";
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&record.to_bytes()), Ok(record));
}

#[test]
fn the_count_of_root_resets_keeps_its_encoding() {
    let session = SessionRecord {
        root_resets: Some(2),
        ..session()
    };
    let golden = "0193616141018203816175616e0102f4f6808080f6f6f6f6f6f6f602";
    assert_eq!(hex::encode(&session.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&session.to_bytes()), Ok(session));
    for (root_resets, golden) in [
        (None, "01826c31323334353637383930313201"),
        (Some(2), "01856c31323334353637383930313201f6f602"),
    ] {
        let account = AccountRecord {
            id: "123456789012".parse().unwrap(),
            created: Millis(1),
            guardrail: None,
            strict_audit: None,
            root_resets,
        };
        assert_eq!(hex::encode(&account.to_bytes()), golden);
        assert_eq!(AccountRecord::from_bytes(&account.to_bytes()), Ok(account));
    }
}

#[test]
fn the_origin_keeps_its_encoding() {
    let record = SessionRecord {
        started_by: Some("o".into()),
        ..session()
    };
    let golden = "0194616141018203816175616e0102f4f6808080f6f6f6f6f6f6f6f6616f";
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&record.to_bytes()), Ok(record));
}

#[test]
fn the_sources_keep_their_encoding() {
    let record = SessionRecord {
        sources: Some(SessionSources {
            mark: Millis(3),
            list: vec![SessionSource {
                name: "s".into(),
                right: Some("r".into()),
            }],
        }),
        ..session()
    };
    let golden = "0196616141018203816175616e0102f4f6808080f6f6f6f6f6f6f6f6f6f68203818261736172";
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&record.to_bytes()), Ok(record));
}

#[test]
fn claims_and_padding_keep_their_encoding() {
    let record = SessionRecord {
        claims: Some(super::SessionClaimsRecord {
            key_prefix: "p".into(),
            audience: "a".into(),
            subject: "s".into(),
            methods: vec!["m".into()],
        }),
        padding: Some(" ".into()),
        ..session()
    };
    let golden = "0191616141018203816175616e0102f4f6808080f6f6f6f68461706161617381616d6120";
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(SessionRecord::from_bytes(&record.to_bytes()), Ok(record));
}
