//! Any record that can be stored, and that its bytes hold all of it.

use proptest::option;
use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid_text;

use super::super::{
    Identity, IdentityKind, Issuer, Outcome, Record, Resource, Session, Tls, Value,
};

/// Texts of all kinds that have a form of their own, and others.
fn text() -> impl Strategy<Value = String> {
    prop_oneof![
        Just("kms".to_owned()),
        Just("encryptionContext".to_owned()),
        Just("111122223333".to_owned()),
        Just("arn:aws:iam::111122223333:user/ann".to_owned()),
        Just("arn:aws:kms:eu-west-1:111122223333:alias/a".to_owned()),
        Just(String::new()),
        any::<[u8; 16]>().prop_map(|id| uuid_text(&id)),
        any::<[u8; 16]>().prop_map(|id| format!("mrk-{}", uuid_text(&id).replace('-', ""))),
        any::<[u8; 16]>().prop_map(|id| {
            format!("arn:aws:kms:eu-west-1:111122223333:key/{}", uuid_text(&id))
        }),
        any::<[u8; 16]>().prop_map(|id| {
            format!(
                "arn:aws-cn:kms:cn-north-1:444455556666:key/{}",
                uuid_text(&id)
            )
        }),
        "[a-zA-Z0-9:/_-]{1,70}",
        ".{0,20}",
        Just("x".repeat(300)),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::Bool),
        any::<i64>().prop_map(Value::Integer),
        text().prop_map(Value::Text),
    ];
    leaf.prop_recursive(3, 24, 6, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..6).prop_map(Value::List),
            prop::collection::vec((text(), inner), 0..6).prop_map(Value::Object),
        ]
    })
}

fn object() -> impl Strategy<Value = Value> {
    prop::collection::vec((text(), value()), 0..4).prop_map(Value::Object)
}

fn session() -> impl Strategy<Value = Session> {
    let issuer = (text(), text()).prop_map(|(principal_id, arn)| Issuer { principal_id, arn });
    let texts = (option::of(text()), option::of(text()), option::of(text()));
    let rest = (any::<bool>(), option::of(issuer));
    let times = -100_000_000_000_000_i64..100_000_000_000_000;
    (times, texts, rest).prop_map(
        |(created, (role, source_identity, provider), (mfa, federated_by))| Session {
            created: UnixMillis(created),
            mfa,
            role,
            federated_by,
            source_identity,
            provider,
        },
    )
}

fn identity() -> impl Strategy<Value = Identity> {
    let kind = prop_oneof![
        Just(IdentityKind::Root),
        Just(IdentityKind::IamUser),
        Just(IdentityKind::AssumedRole),
        Just(IdentityKind::FederatedUser),
        Just(IdentityKind::WebIdentityUser),
        Just(IdentityKind::AwsService),
        Just(IdentityKind::Internal),
        Just(IdentityKind::Anonymous),
    ];
    (kind, text(), text(), text(), option::of(session())).prop_map(
        |(kind, principal_id, arn, access_key_id, session)| Identity {
            kind,
            principal_id,
            arn,
            access_key_id,
            session,
        },
    )
}

fn tls() -> impl Strategy<Value = Tls> {
    (text(), text(), text(), text()).prop_map(|(version, cipher_suite, key_exchange, host)| Tls {
        version,
        cipher_suite,
        key_exchange,
        host,
    })
}

fn resources() -> impl Strategy<Value = Vec<Resource>> {
    let resource = (text(), option::of(any::<[u8; 32]>()))
        .prop_map(|(arn, material_id)| Resource { arn, material_id });
    prop::collection::vec(resource, 0..=4)
}

fn outcome() -> impl Strategy<Value = Outcome> {
    prop_oneof![
        Just(Outcome::Success),
        (text(), text()).prop_map(|(code, message)| Outcome::Exception { code, message }),
    ]
}

/// Any record that can be stored.
pub(crate) fn records() -> impl Strategy<Value = Record> {
    let ids = (any::<[u8; 16]>(), option::of(any::<[u8; 16]>()));
    let times = -100_000_000_000_000_i64..100_000_000_000_000;
    let texts = (text(), text(), text(), text());
    let who = (identity(), option::of(tls()), resources(), outcome());
    let values = (
        option::of(object()),
        option::of(object()),
        option::of(object()),
        option::of(object()),
    );
    (ids, times, texts, who, values, any::<bool>()).prop_map(
        |((event_id, request_id), time, texts, who, values, read_only)| Record {
            event_id: uuid_text(&event_id),
            request_id: request_id.as_ref().map(uuid_text).unwrap_or_default(),
            time: UnixMillis(time),
            service: texts.0,
            operation: texts.1,
            region: "eu-west-1".parse().unwrap(),
            account: "111122223333".parse().unwrap(),
            identity: who.0,
            source_address: texts.2,
            user_agent: texts.3,
            tls: who.1,
            resources: who.2,
            parameters: values.0,
            response: values.1,
            additional: values.2,
            details: values.3,
            outcome: who.3,
            read_only,
        },
    )
}

proptest! {
    #[test]
    fn what_is_written_is_read(record in records()) {
        let bytes = record.encode().unwrap();
        assert_eq!(Record::decode(&bytes), Ok(record));
    }
}
