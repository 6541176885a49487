use strongroom_base::hex;

use super::{EndedSessionsRecord, EndedSourceRecord, MarksRecord, Source, sources};
use crate::storage::records::{Entity, Millis, Record, SessionOf, SessionRecord};

#[test]
fn the_mark_has_fixed_bytes() {
    let bytes = b"\x01\x80";
    assert_eq!(EndedSessionsRecord {}.to_bytes(), bytes);
    assert_eq!(
        EndedSessionsRecord::from_bytes(bytes),
        Ok(EndedSessionsRecord {})
    );
}

#[test]
fn an_ended_source_has_fixed_bytes() {
    let record = EndedSourceRecord {
        name: "n".into(),
        mark: Millis(3),
        ended: Millis(2),
        expires: Millis(4),
        kept: [("r".into(), Millis(1))].into(),
    };
    assert_eq!(hex::encode(&record.to_bytes()), "0185616e030204a1617201");
    assert_eq!(
        EndedSourceRecord::from_bytes(&record.to_bytes()),
        Ok(record)
    );
}

#[test]
fn the_range_of_marks_has_fixed_bytes() {
    let record = MarksRecord {
        latest: Millis(3),
        forgotten: Millis(2),
    };
    assert_eq!(hex::encode(&record.to_bytes()), "01820302");
    assert_eq!(MarksRecord::from_bytes(&record.to_bytes()), Ok(record));
}

#[test]
fn a_role_session_of_an_earlier_version_has_every_source_that_it_may_have() {
    let account = "123456789012".parse().unwrap();
    let provider = "arn:aws:iam::123456789012:oidc-provider/idp.example/a";
    let (person, signed_in) = (
        Source::Person(account, "Ann@example.com"),
        "sso/123456789012/ann@example.com/2",
    );
    let user = [Source::UnnamedAccessKey("AIDA1"), Source::User("AIDA1")];
    for (started_by, provider, expected) in [
        (Some("AIDA1"), None, user.as_slice()),
        (Some("ASIA0"), None, &[Source::EarlierSession("ASIA0")]),
        (Some(signed_in), None, &[Source::UnnamedProvider, person]),
        (
            Some(signed_in),
            Some(provider),
            &[person, Source::Provider("idp.example/a")],
        ),
        (None, Some(provider), &[Source::Provider("idp.example/a")]),
    ] {
        let of = SessionOf::Role("AROA1".into());
        let session = SessionRecord {
            access_key_id: "ASIA1".into(),
            started_by: started_by.map(Into::into),
            provider: provider.map(Into::into),
            role: Some(Entity {
                account,
                name: "reader".into(),
                path: "/".into(),
                id: "AROA1".into(),
                created: Millis(0),
            }),
            sources: None,
            ..SessionRecord::unlimited(of, "n", Millis(1), Millis(2))
        };
        let own = [
            Source::Role(account, "AROA1"),
            Source::EarlierSession("ASIA1"),
        ];
        assert_eq!(
            Vec::from_iter(sources::of(&session).list.iter().map(|it| it.name.clone())),
            Vec::from_iter(expected.iter().chain(&own).map(|it| it.name()))
        );
    }
}
