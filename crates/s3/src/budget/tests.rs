//! The rule of the reserve, and the owners of requests.

use std::iter::from_fn;

use super::{Budget, Owner, lock};

fn key(id: &str) -> Owner {
    Owner::AccessKey(id.to_owned())
}

#[test]
fn each_owner_leaves_half_of_the_reserve() {
    let budget = Budget::new(512, 128);
    let held = ["a", "b", "c"].map(|id| Vec::from_iter(from_fn(|| budget.take(key(id), 1).ok())));
    assert_eq!(held.each_ref().map(Vec::len), [512, 64, 32]);
    drop(held);
    let usage = lock(&budget.usage);
    assert_eq!((usage.total, usage.by_owner.len()), (0, 0));
}

#[test]
fn the_authorized_requests_of_many_keys_have_one_share() {
    let budget = Budget::new(512, 128);
    let mut held = Vec::new();
    for number in 0..1000 {
        let place = budget.take(key(&number.to_string()), 1).unwrap();
        // A copy is authorized twice.
        for _ in 0..2 {
            let moved = place.set(Owner::Account("a".to_owned()), 1);
            assert_eq!(moved.is_ok(), number < 512);
        }
        held.push(place);
    }
    assert_eq!(lock(&budget.usage).total, 512);
}

#[test]
fn a_place_is_released_once() {
    let budget = Budget::new(512, 128);
    let [_kept, refused] = ["a", "a"].map(|id| budget.take(key(id), 1).unwrap());
    refused.release();
    assert_eq!(lock(&budget.usage).total, 1);
    drop(refused);
    assert_eq!(lock(&budget.usage).total, 1);
}

#[test]
fn a_request_belongs_to_its_access_key_or_else_its_bucket() {
    let bucket = |name: &str| Owner::Bucket(name.to_owned());
    for (target, header, expected) in [
        ("/", Some("AWS4-HMAC-SHA256 Credential=K1/2026"), key("K1")),
        ("/?Credential=other", Some("AWS K2:c2ln"), key("K2")),
        ("/?a=b&X-Amz-Credential=K3%2F2026", None, key("K3")),
        ("/?AWSAccessKeyId=K4&Expires=1", None, key("K4")),
        ("/orders/key?acl", None, bucket("s3/orders")),
        ("/", Some("Bearer token"), bucket("s3/")),
    ] {
        let mut request = http::Request::get(target).header("host", "s3");
        if let Some(header) = header {
            request = request.header("authorization", header);
        }
        assert_eq!(Owner::claimed_by(&request.body(()).unwrap()), expected);
    }
}
