use strongroom_key_protocol::control::Record;
use strongroom_key_protocol::wire::List;

use super::*;
use crate::records::HsmStage;

fn hsms(ids: &[&str]) -> Vec<HostedHsmRecord> {
    let hsm = |id: &&str| HostedHsmRecord {
        id: (*id).to_owned(),
        zone: String::new(),
        subnet: String::new(),
        interface: String::new(),
        address: String::new(),
        stage: HsmStage::Started,
        node: None,
    };
    ids.iter().map(hsm).collect()
}

/// Stores a transaction of `hsm` that writes one record and deletes others, and returns its digest.
fn store(head: &mut HsmHeadRecord, hsm: &str, id: u64, deleted: &[u64]) -> [u8; 32] {
    let changes = HsmChanges {
        sequence: head.sequence + 1,
        previous: head.sequence,
        records: List(vec![Record { id, value: vec![1] }]),
        deleted: List(deleted.to_vec()),
        events: List(Vec::new()),
        head: Vec::new(),
        is_zeroized: false,
        details: Default::default(),
    };
    head.journal = Some(append(Some(head), (&hsms(&["a", "b"]), hsm), &changes));
    head.sequence = changes.sequence;
    digest(&changes)
}

#[test]
fn the_journal_names_every_changed_record_or_none() {
    // A single machine stored the first ten transactions.
    let mut head = HsmHeadRecord {
        sequence: 10,
        ..HsmHeadRecord::default()
    };
    assert_eq!(changed_since(&head, 10), Some(Vec::new()));
    store(&mut head, "a", 1, &[2]);
    store(&mut head, "b", 3, &[]);
    assert_eq!(changed_since(&head, 11), Some(vec![3]));
    assert_eq!(changed_since(&head, 10), Some(vec![1, 2, 3]));
    assert_eq!(changed_since(&head, 9), None);
    assert_eq!(changed_since(&head, 13), None);
}

#[test]
fn an_hsm_finds_its_transaction_after_any_number_of_others() {
    let mut head = HsmHeadRecord::default();
    let removed = store(&mut head, "removed", 1, &[]);
    let (earlier, last) = (store(&mut head, "a", 1, &[]), store(&mut head, "a", 1, &[]));
    for id in 0..200 {
        store(&mut head, "b", id, &[]);
    }
    assert!(is_stored(&head, "a", &last));
    assert!(!is_stored(&head, "a", &earlier));
    assert!(!is_stored(&head, "b", &last));
    assert!(!is_stored(&head, "removed", &removed));
}

#[test]
fn the_journal_is_bounded() {
    let mut head = HsmHeadRecord::default();
    for id in 0..100 {
        store(&mut head, "a", id, &[]);
    }
    assert_eq!(changed_since(&head, 36).unwrap().len(), TRANSACTIONS_MAX);
    assert_eq!(changed_since(&head, 35), None);
    for _ in 0..10 {
        store(&mut head, "a", 1, &[2; 199]);
    }
    assert_eq!(changed_since(&head, 105).unwrap().len(), 1000);
    assert_eq!(changed_since(&head, 104), None);
}

#[test]
fn details_travel_apart_from_a_transaction_and_do_not_change_its_digest() {
    use strongroom_key_protocol::control::{Details, EventDetails};
    use strongroom_key_protocol::wire::{decode, encode};

    let transaction = |details| HsmChanges {
        sequence: 1,
        previous: 0,
        records: List(Vec::new()),
        deleted: List(Vec::new()),
        events: List(Vec::new()),
        head: Vec::new(),
        is_zeroized: false,
        details: Details(List(details)),
    };
    let details = vec![EventDetails {
        approvers: "ann,ben".to_owned(),
        ..EventDetails::default()
    }];
    let detailed = transaction(details.clone());
    assert_eq!(digest(&detailed), digest(&transaction(Vec::new())));
    // The encoding of version 0.7.0: two numbers, three empty lists, an empty head and a flag.
    let sent = detailed.encode_without_details();
    assert_eq!(sent, [&1_u64.to_be_bytes()[..], &[0; 14]].concat());
    let received: HsmChanges = decode(&[sent, encode(&detailed.details)].concat()).unwrap();
    assert_eq!(received.details.0.0, details);
}
