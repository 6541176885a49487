//! The limit, the expiry and the stored format of used requests.

use std::sync::Arc;

use strongroom_base::env::SystemRandom;
use strongroom_base::{Secret, hex};
use strongroom_key_protocol::application::Role;

use super::*;
use crate::authorization::{Caller, is_visible};
use crate::objects::Object;
use crate::records::Record;
use crate::sealing::SealingKey;

fn request(number: u128, expires_seconds: i64) -> Request {
    Request::compose(&[], at(expires_seconds), number.to_be_bytes()).unwrap()
}

fn at(seconds: i64) -> UnixMillis {
    UnixMillis(seconds * 1000)
}

#[test]
fn a_full_record_refuses_requests_until_an_entry_expires() {
    let mut used = UsedRequests::default();
    for number in (0..).take(ENTRIES_MAX) {
        used = used.with(&request(number, 10), at(0)).unwrap();
    }
    let next = request(u128::MAX, 20);
    assert_eq!(used.with(&next, at(9)), Err(Objection::TooManyUsed));
    assert_eq!(used.with(&next, at(10)).unwrap().entries.len(), 1);
}

#[test]
fn a_clock_that_goes_back_revives_no_request() {
    let first = request(1, 10);
    let used = UsedRequests::default().with(&first, at(0)).unwrap();
    assert_eq!(used.with(&first, at(0)), Err(Objection::Used));
    let used = used.with(&request(2, 30), at(20)).unwrap();
    assert_eq!(used.with(&first, at(0)), Err(Objection::Expired));
}

#[test]
fn the_record_has_a_fixed_encoding_and_is_an_invisible_object_to_older_programs() {
    let used = UsedRequests::default().with(&request(1, 1), at(0)).unwrap();
    let expected = concat!(
        "01",
        "0000000000000000",
        "00000000",
        "00000000000000000000000000000001",
        "00000000000003e8"
    );
    assert_eq!(hex::encode(&used.encode()), expected);

    let key = SealingKey::new(&Secret::zeroed());
    let record = Record::UsedRequests(Arc::new(used.clone()));
    let (id, sealed) = (record.id(), record.seal(&key, &SystemRandom));
    let opened = Record::open(&key, id, &sealed);
    assert!(matches!(opened, Ok(Record::UsedRequests(opened)) if *opened == used));

    let content = key.open(&id.to_be_bytes(), &sealed).unwrap();
    let object = Object::decode(id, content.expose()).unwrap();
    let users = [Role::Admin, Role::CryptoUser].map(|role| Caller::User { id: 1, role });
    for caller in users.into_iter().chain([Caller::Anonymous]) {
        assert!(!is_visible(caller, &object), "{caller:?}");
    }
}
