use proptest::prelude::{any, proptest};
use strongroom_base::{UnixMillis, hex};

use super::{
    ADDITIONAL_BYTES_MAX, DEPTH_MAX, Identity, IdentityKind, Issuer, MEMBERS_MAX, Outcome,
    PARAMETERS_BYTES_MAX, Record, RecordError, Resource, Session, TEXT_BYTES_MAX, Tls,
    USER_AGENT_BYTES_MAX, Value,
};

pub(crate) mod formats;

fn record() -> Record {
    Record {
        event_id: "00010203-0405-4607-8809-0a0b0c0d0e0f".into(),
        request_id: "10111213-1415-4617-9819-1a1b1c1d1e1f".into(),
        time: UnixMillis(1_763_772_000_123),
        service: "kms".into(),
        operation: "Encrypt".into(),
        region: "us-east-1".parse().unwrap(),
        account: "000000000000".parse().unwrap(),
        identity: Identity {
            kind: IdentityKind::Root,
            principal_id: "000000000000".into(),
            arn: "arn:aws:iam::000000000000:root".into(),
            access_key_id: "test".into(),
            session: None,
        },
        source_address: "127.0.0.1".into(),
        user_agent: "cli".into(),
        tls: None,
        resources: vec![Resource {
            arn: "arn:k".into(),
            material_id: Some([7; 32]),
        }],
        parameters: Some(Value::texts([("a", "b")])),
        response: None,
        additional: None,
        details: None,
        outcome: Outcome::Success,
        read_only: true,
    }
}

/// Changes a record through `change` and checks that its bytes hold all of it.
fn check(change: fn(&mut Record)) {
    let mut wanted = record();
    change(&mut wanted);
    assert_eq!(Record::decode(&wanted.encode().unwrap()), Ok(wanted));
}

fn check_refused(change: fn(&mut Record), wanted: &'static str) {
    let mut record = record();
    change(&mut record);
    assert_eq!(record.encode(), Err(RecordError::TooLarge(wanted)));
}

/// Changes a record through `change` and checks that its bytes lack what `left_out` takes away.
fn check_left_out(change: fn(&mut Record), left_out: fn(&mut Record)) {
    let mut record = record();
    change(&mut record);
    let stored = Record::decode(&record.encode().unwrap());
    left_out(&mut record);
    assert_eq!(stored, Ok(record));
}

fn deep(depth: usize) -> Value {
    (0..depth).fold(Value::Bool(true), |inner, _| Value::List(vec![inner]))
}

#[test]
fn the_stored_bytes_are_these() {
    let golden = "03 1023\
        000102030405460788090a0b0c0d0e0f\
        101112131415461798191a1b1c1d1e1f\
        c60000000000\
        0975732d656173742d31\
        c7f69d8790d566\
        40\
        41\
        c60000000000\
        1e61726e3a6177733a69616d3a3a3030303030303030303030303a726f6f74\
        0474657374\
        093132372e302e302e31\
        03636c69\
        0561726e3a6b c50707070707070707070707070707070707070707070707070707070707070707\
        e101610162";
    let golden = golden.replace(' ', "");
    assert_eq!(hex::encode(&record().encode().unwrap()), golden);
}

#[test]
fn records_survive_storage() {
    check(|_| ());
    check(|record| {
        record.outcome = Outcome::Exception {
            code: "DisabledException".into(),
            message: "arn:k is disabled.".into(),
        }
    });
    check(|record| {
        record.outcome = Outcome::Exception {
            code: "InvalidCiphertextException".into(),
            message: String::new(),
        }
    });
    check(|record| record.read_only = false);
    check(|record| record.time = UnixMillis(-1));
    check(|record| record.resources.clear());
    check(|record| record.resources.push(Resource::new("arn:l")));
    check(|record| record.request_id.clear());
    check(|record| record.identity = Identity::internal());
    check(|record| {
        record.identity.session = Some(Session {
            created: UnixMillis(5),
            mfa: true,
            role: Some("arn:r".into()),
            source_identity: Some("s".into()),
            provider: None,
            federated_by: None,
        })
    });
    check(|record| {
        record.identity.session = Some(Session {
            created: UnixMillis(5),
            mfa: false,
            role: None,
            source_identity: None,
            provider: None,
            federated_by: Some(Issuer {
                principal_id: "AIDA".into(),
                arn: "arn:u".into(),
            }),
        })
    });
    check(|record| {
        record.tls = Some(Tls {
            version: "TLSv1.3".into(),
            cipher_suite: "c".into(),
            key_exchange: String::new(),
            host: "h".into(),
        })
    });
    check(|record| {
        record.parameters = Some(Value::Object(vec![
            ("é".into(), Value::Integer(-7)),
            ("b".into(), Value::List(vec![false.into(), "x".into()])),
            ("a".into(), Value::Object(vec![])),
        ]))
    });
    check(|record| record.response = Some(deep(DEPTH_MAX)));
    check(|record| record.additional = Some(Value::texts([("grantId", "g")])));
    check(|record| record.details = Some(Value::texts([("keyId", "k")])));
}

#[test]
fn every_kind_of_identity_survives_storage() {
    for number in 0..=u8::MAX {
        let Some(kind) = IdentityKind::of_number(number) else {
            continue;
        };
        assert_eq!(kind.number(), number);
        let mut record = record();
        record.identity.kind = kind;
        assert_eq!(Record::decode(&record.encode().unwrap()), Ok(record));
    }
}

#[test]
fn every_member_is_bounded() {
    check_refused(
        |record| record.operation = "x".repeat(TEXT_BYTES_MAX + 1),
        "operation",
    );
    check_refused(
        |record| {
            record.outcome = Outcome::Exception {
                code: "x".repeat(TEXT_BYTES_MAX + 1),
                message: String::new(),
            }
        },
        "exception",
    );
    check_refused(
        |record| record.resources = vec![Resource::new("a"); 5],
        "list of resources",
    );
    check_refused(
        |record| record.resources = vec![Resource::new("x".repeat(TEXT_BYTES_MAX + 1))],
        "resource",
    );
}

#[test]
fn what_is_too_large_is_left_out() {
    let without_parameters = |record: &mut Record| record.parameters = None;
    check_left_out(
        |record| record.parameters = Some("x".repeat(PARAMETERS_BYTES_MAX).into()),
        without_parameters,
    );
    check_left_out(
        |record| record.parameters = Some(deep(DEPTH_MAX + 1)),
        without_parameters,
    );
    check_left_out(
        |record| record.parameters = Some(Value::List(vec![true.into(); MEMBERS_MAX])),
        without_parameters,
    );
    check_left_out(
        |record| record.additional = Some("x".repeat(ADDITIONAL_BYTES_MAX).into()),
        |record| record.additional = None,
    );
}

#[test]
fn long_user_agents_are_cut_at_a_character() {
    let mut record = record();
    record.user_agent = format!("x{}", "é".repeat(USER_AGENT_BYTES_MAX));
    let stored = Record::decode(&record.encode().unwrap()).unwrap();
    assert_eq!(stored.user_agent.len(), USER_AGENT_BYTES_MAX - 1);
    assert!(record.user_agent.starts_with(&stored.user_agent));
}

#[test]
fn other_bytes_are_refused() {
    let bytes = record().encode().unwrap();
    assert_eq!(Record::decode(&[]), Err(RecordError::Malformed));
    assert_eq!(Record::decode(&[4]), Err(RecordError::UnknownFormat(4)));
    for length in 1..bytes.len() {
        assert_eq!(
            Record::decode(&bytes[..length]),
            Err(RecordError::Malformed),
            "{length}"
        );
    }
    let longer = [bytes, vec![0]].concat();
    assert_eq!(Record::decode(&longer), Err(RecordError::Malformed));
}

#[test]
fn unknown_flags_are_refused() {
    let mut bytes = record().encode().unwrap();
    bytes[1] |= 0x80;
    assert_eq!(Record::decode(&bytes), Err(RecordError::Malformed));
}

#[test]
fn the_event_id_is_found_in_what_cannot_be_read() {
    let mut bytes = record().encode().unwrap();
    bytes.truncate(40);
    assert_eq!(Record::decode(&bytes), Err(RecordError::Malformed));
    assert_eq!(Record::event_id_in(&bytes), Some(record().event_id));
    assert_eq!(Record::event_id_in(&bytes[..20]), None);
    assert_eq!(Record::event_id_in(&[2, 0xa0]), None);
}

#[test]
fn the_time_is_read_without_the_rest_of_the_record() {
    let mut bytes = record().encode().unwrap();
    bytes.pop();
    assert_eq!(Record::time_in(&bytes), Some(record().time));
    assert_eq!(Record::time_in(&bytes[..20]), None);
}

/// Texts that look as if they had a shorter form.
#[test]
fn texts_come_back_letter_by_letter() {
    let id = "1234abcd-12ab-34cd-56ef-1234567890ab";
    let mrk = "mrk-1234abcd12ab34cd56ef1234567890ab";
    let arn = |partition: &str, region: &str, account: &str, id: &str| {
        format!("arn:{partition}:kms:{region}:{account}:key/{id}")
    };
    let (account, region) = ("000000000000", "us-east-1");
    let short = [
        "kms".to_owned(),
        "999999999999".to_owned(),
        id.to_owned(),
        mrk.to_owned(),
        arn("aws", region, account, id),
        arn("aws", region, account, mrk),
    ];
    let long = [
        String::new(),
        "Kms".to_owned(),
        "00000000000".to_owned(),
        "0000000000000".to_owned(),
        "+00000000000".to_owned(),
        id.to_uppercase(),
        id.replace("-12ab", "12ab-"),
        format!("{{{id}}}"),
        mrk.to_uppercase(),
        mrk.replace('b', "B"),
        mrk.replace("mrk-1", "mrk-+"),
        arn("aws-cn", region, account, id),
        arn("aws", "us-east-2", account, id),
        arn("aws", region, "000000000001", id),
        arn("aws", region, account, &id.to_uppercase()),
        arn("aws", region, account, "alias/a"),
        arn("aws", region, account, id) + "/",
        "é".repeat(18),
    ];
    for (texts, is_short) in [(&short[..], true), (&long[..], false)] {
        for text in texts {
            let mut record = record();
            record.parameters = Some(Value::texts([(text.as_str(), text.as_str())]));
            let bytes = record.encode().unwrap();
            assert_eq!(Record::decode(&bytes).as_ref(), Ok(&record));
            let stands = |window: &[u8]| window == text.as_bytes();
            let is_there = !text.is_empty() && bytes.windows(text.len()).any(stands);
            assert_eq!(is_there, !is_short && !text.is_empty(), "{text}");
        }
    }
}

#[test]
fn a_record_is_shown_on_one_line() {
    let mut record = record();
    record.source_address = "127.0.0.1\n".into();
    record.operation = "Enc\u{1b}[2Jrypt\u{9b}".into();
    assert_eq!(
        record.to_string(),
        "2025-11-22T00:40:00.123Z kms:Enc\\u{1b}[2Jrypt\\u{9b} us-east-1 arn:aws:iam::000000000000:root 127.0.0.1\\n \
         Success arn:k"
    );
}

proptest! {
    #[test]
    fn no_bytes_panic(bytes in any::<Vec<u8>>()) {
        let _ = Record::decode(&[&[super::FORMAT], &bytes[..]].concat());
    }

    #[test]
    fn no_change_of_one_byte_panics(at in 0_usize..250, byte in any::<u8>()) {
        let mut bytes = record().encode().unwrap();
        if let Some(place) = bytes.get_mut(at) {
            *place = byte;
        }
        if let Ok(record) = Record::decode(&bytes) {
            let _ = record.to_string();
        }
    }
}
