//! What an HSM counts as a use of a key, and what it tells the service about its keys.

use strongroom_hsm::Origin;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::control::{DescribeKeys, StopServing, TakeUses};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::uses::{LABEL_BYTES_MAX, Total, UseQueue, announcement};

use crate::client::{Client, frame};
use crate::cluster::{Cluster, control};
use crate::fixture::{begin, forbid_encryption, quorum_key, token_key, update};
use crate::harness::Template;

const ALLOWED: &[UseQueue] = &[UseQueue::First, UseQueue::Allowed];
const DENIED: &[UseQueue] = &[UseQueue::Denied];

fn log_in(cluster: &mut Cluster, name: &str) -> Client {
    cluster.log_in_on(cluster.connect_to(0, &[]), name)
}

fn take(cluster: &Cluster, queues: &[UseQueue]) -> Vec<Total> {
    let limit = u8::MAX;
    let totals = |&queue| control(cluster.hsm(0), &TakeUses { queue, limit }).totals.0;
    queues.iter().flat_map(totals).collect()
}

/// Takes totals, and returns the user, label, kind and count of each, sorted.
fn summary(cluster: &Cluster, queues: &[UseQueue]) -> Vec<String> {
    let describe = |total: &Total| {
        let (label, kind) = (String::from_utf8_lossy(&total.label), total.kind.name());
        format!("{}/{label}/{kind}/{}", total.user, total.count)
    };
    let mut lines: Vec<_> = take(cluster, queues).iter().map(describe).collect();
    lines.sort();
    lines
}

fn labelled(label: &str) -> Template {
    token_key().bytes(cka::LABEL, label.as_bytes())
}

fn encrypt_with(mechanism: u32, key: u64) -> Vec<u8> {
    frame(&api::Encrypt {
        mechanism,
        parameter: Parameter::None,
        key,
        data: &[0; 16],
    })
}

fn encrypt(key: u64) -> Vec<u8> {
    encrypt_with(ckm::AES_ECB, key)
}

fn copy(object: u64, is_token: bool) -> Vec<u8> {
    let template = Template::new().flag(cka::TOKEN, is_token).encode();
    let template = Attributes::from_encoded(&template);
    frame(&api::CopyObject { object, template })
}

#[test]
fn each_call_counts_once_and_keeps_the_label_of_a_destroyed_key() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    let key = cluster.generate_key(&alice, labelled("pay"));
    cluster.request(&alice, &encrypt(key)).unwrap();
    for parts in [0, 1, 3] {
        let operation = cluster.call(&alice, &begin(key)).unwrap().operation;
        for _ in 0..parts {
            cluster.request(&alice, &update(operation)).unwrap();
        }
        cluster
            .call(&alice, &api::CancelOperation { operation })
            .unwrap();
    }
    cluster
        .call(&alice, &api::GetObject { object: key })
        .unwrap();
    cluster
        .call(&alice, &api::DestroyObject { object: key })
        .unwrap();
    assert_eq!(summary(&cluster, ALLOWED), ["alice/pay/encrypt/3"]);
    assert_eq!(take(&cluster, UseQueue::ALL).len(), 0);
}

#[test]
fn a_command_that_runs_again_after_a_conflict_counts_once() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    let key = cluster.generate_key(&alice, labelled("pay"));
    let elsewhere = cluster.connect_to(1, &alice.ticket);
    alice.send(&copy(key, true));
    elsewhere.send(&forbid_encryption(key));
    cluster.commit(1);
    cluster.wait(&alice).unwrap().unwrap();
    assert_eq!(summary(&cluster, UseQueue::ALL), ["alice/pay/copy/1"]);
}

#[test]
fn session_keys_are_summed_unless_they_are_copies_of_a_token_key() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    for _ in 0..3 {
        let key = cluster.generate_key(&alice, Template::new().bytes(cka::LABEL, b"brief"));
        cluster.request(&alice, &encrypt(key)).unwrap();
    }
    let mut object = cluster.generate_key(&alice, labelled("pay"));
    for label in [b"first", b"other"] {
        let template = Template::new().flag(cka::TOKEN, false).encode();
        let template = Attributes::from_encoded(&template);
        object = cluster
            .call(&alice, &api::CopyObject { object, template })
            .unwrap()
            .handle;
        let template = Template::new().bytes(cka::LABEL, label).encode();
        let template = Attributes::from_encoded(&template);
        cluster
            .call(&alice, &api::SetAttributes { object, template })
            .unwrap();
        cluster.request(&alice, &encrypt(object)).unwrap();
    }
    assert_eq!(
        summary(&cluster, ALLOWED),
        [
            "alice//encrypt/3",
            "alice/pay/copy/2",
            "alice/pay/encrypt/2"
        ]
    );
}

#[test]
fn refusals_count_as_denied_and_guessed_handles_do_not_count() {
    let mut cluster = Cluster::with_users(1);
    let (alice, bob) = (log_in(&mut cluster, "alice"), log_in(&mut cluster, "bob"));
    let stranger = cluster.connect_to(0, &[]);
    let key = cluster.generate_key(&alice, labelled("pay"));
    let unusable = cluster.generate_key(&alice, labelled("off").flag(cka::ENCRYPT, false));
    let guarded = cluster.generate_key(&alice, quorum_key(b"bob").bytes(cka::LABEL, b"two"));
    for (client, request, expected) in [
        (&bob, encrypt(key), Some("bob/pay/encrypt/1")),
        (
            &bob,
            frame(&api::GetObject { object: key }),
            Some("bob/pay/read/1"),
        ),
        (&stranger, encrypt(key), Some("/pay/encrypt/1")),
        (&alice, encrypt(unusable), Some("alice/off/encrypt/1")),
        (&alice, frame(&begin(unusable)), Some("alice/off/encrypt/1")),
        (&alice, encrypt(guarded), Some("alice/two/encrypt/1")),
        (
            &alice,
            encrypt_with(ckm::RSA_PKCS, key),
            Some("alice/pay/encrypt/1"),
        ),
        (
            &alice,
            encrypt_with(0x9999, key),
            Some("alice/pay/encrypt/1"),
        ),
        (
            &alice,
            frame(&api::RevealKey { key }),
            Some("alice/pay/export/1"),
        ),
        (&alice, encrypt(key ^ 1), None),
    ] {
        cluster.request(client, &request).unwrap_err();
        assert_eq!(summary(&cluster, DENIED), Vec::from_iter(expected));
        assert_eq!(take(&cluster, ALLOWED).len(), 0);
    }
}

#[test]
fn only_the_first_message_of_the_service_names_a_source() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    let key = cluster.generate_key(&alice, token_key());
    let open = |cluster: &Cluster, origin| Client::open_from(cluster.hsm(0), None, origin);
    let (genuine, forged) = (announcement("192.0.2.1"), announcement("192.0.2.66"));

    let relayed = open(&cluster, Origin::Service);
    assert!(relayed.send_plain(&genuine));
    for (client, source) in [
        (relayed, "192.0.2.1"),
        (open(&cluster, Origin::LocalUser(7)), "uid:7"),
    ] {
        let client = client.greet(&alice.ticket);
        cluster.request(&client, &encrypt(key)).unwrap();
        assert_eq!(take(&cluster, ALLOWED)[0].source, source);
    }

    assert!(!open(&cluster, Origin::LocalUser(7)).send_plain(&forged));
    let relayed = open(&cluster, Origin::Service);
    assert!(relayed.send_plain(&genuine) && !relayed.send_plain(&forged));
}

#[test]
fn a_stopped_hsm_uses_no_key() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    let key = cluster.generate_key(&alice, token_key());
    control(cluster.hsm(0), &StopServing {});
    alice.send(&encrypt(key));
    assert_eq!(cluster.wait(&alice), None);
    let (queue, limit) = (UseQueue::First, 1);
    let uses = control(cluster.hsm(0), &TakeUses { queue, limit });
    assert!(uses.is_drained && uses.totals.0.is_empty());
}

#[test]
fn the_service_reads_token_keys_in_pages() {
    let mut cluster = Cluster::with_users(1);
    let alice = log_in(&mut cluster, "alice");
    cluster.generate_key(&alice, Template::new());
    let template = |letter: u8| quorum_key(b"bob").bytes(cka::LABEL, &[letter; 1000]);
    let mut handles = b"xyz".map(|letter| cluster.generate_key(&alice, template(letter)));
    handles.sort_unstable();
    let page = |after| control(cluster.hsm(1), &DescribeKeys { after, limit: 2 });
    let (first, second) = (page(0), page(handles[1]));
    assert!(first.has_more && !second.has_more);
    assert!(first.can_admins_approve);
    let keys: Vec<_> = first.keys.0.iter().chain(&second.keys.0).collect();
    assert_eq!(Vec::from_iter(keys.iter().map(|key| key.handle)), handles);
    let key = keys[0];
    assert_eq!(
        (key.owner.as_str(), &key.sharers.0),
        ("alice", &vec!["bob".to_owned()])
    );
    assert_eq!((key.use_quorum, key.management_quorum), (2, 2));
    assert_eq!(key.label.len(), LABEL_BYTES_MAX);
}
