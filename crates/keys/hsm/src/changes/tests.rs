//! The limits on objects and transactions, which the simulator's clusters are too small to reach.

use strongroom_base::Secret;
use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_key_process::arena::{Arena, Heap};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet};
use strongroom_key_protocol::frame::{FRAME_LENGTH_MAX, append_reply_with_status};
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::wire::Field;

use super::*;
use crate::records::OBJECTS_MAX;

fn object(handle: usize) -> Record {
    let object = Object::new(
        handle.try_into().unwrap(),
        7,
        &AttributeSet::default(),
        Vec::new(),
    );
    Record::Object(Arc::new(object.unwrap()))
}

#[test]
fn concurrent_creations_cannot_exceed_the_object_limit() {
    let mut records = Records::default();
    (1..OBJECTS_MAX).for_each(|handle| records.put(object(handle), [1; IDENTITY_LENGTH]));
    let records = RwLock::new(records);
    let keys = ClusterKeys::derive(Mode::Unrestricted, [0; 16], &Secret::zeroed()).unwrap();
    let changes = CommitQueue::new(Head::default());
    let (report, outcomes) = std::sync::mpsc::channel();
    for handle in [OBJECTS_MAX, OBJECTS_MAX + 1] {
        let report = report.clone();
        changes.submit(Change {
            edits: vec![Edit::create(object(handle))],
            reads: ReadSet::default(),
            event: None,
            done: Box::new(move |outcome| report.send(outcome).unwrap()),
        });
    }
    while let Ok(Some(taken)) = changes.take(&records, &keys, &SystemClock, &SystemRandom) {
        changes.confirm(taken.sequence, &records).unwrap();
    }
    let outcomes: Vec<_> = outcomes.try_iter().collect();
    assert_eq!(outcomes, [Ok(()), Err(CommitError::Conflict)]);
    assert_eq!(records.read().unwrap().object_count(), OBJECTS_MAX);
}

#[test]
fn a_transaction_fits_into_a_frame_with_its_audit_events() {
    let records = RwLock::new(Records::default());
    let keys = ClusterKeys::derive(Mode::Unrestricted, [0; 16], &Secret::zeroed()).unwrap();
    let changes = CommitQueue::new(Head::default());
    let mut set = AttributeSet::default();
    set.set(cka::LABEL, vec![0_u8; 700]);
    for handle in 1..=100 {
        let object = Object::new(handle, 7, &set, Vec::new()).unwrap();
        changes.submit(Change {
            edits: vec![Edit::create(Record::Object(Arc::new(object)))],
            reads: ReadSet::default(),
            event: Some(AuditEvent {
                operation: "CN_CREATE_OBJECT",
                outcome: 0,
                user: "a".repeat(31),
                subject: String::new(),
                object: handle,
                details: api::EventDetails {
                    label: vec![0; 256],
                    ..Default::default()
                },
            }),
            done: Box::new(|outcome| assert_eq!(outcome, Ok(()))),
        });
    }
    while let Ok(Some(taken)) = changes.take(&records, &keys, &SystemClock, &SystemRandom) {
        let mut frame = Vec::new();
        append_reply_with_status(&mut frame, 1, 0, |out| taken.write(out));
        assert!(frame.len() <= FRAME_LENGTH_MAX);
        changes.confirm(taken.sequence, &records).unwrap();
    }
    assert_eq!(records.read().unwrap().object_count(), 100);
}

#[test]
fn queued_changes_cannot_use_the_memory_reserve() {
    static FULL: Heap = Heap::new();
    let ordinary = Arena::ordinary(32 << 20).unwrap();
    FULL.add_ordinary(ordinary).unwrap();
    let records = RwLock::new(Records::new(Some(&FULL)));
    let keys = ClusterKeys::derive(Mode::Unrestricted, [0; 16], &Secret::zeroed()).unwrap();
    let changes = CommitQueue::new(Head::default());
    let object = Object::new(1, 7, &AttributeSet::default(), vec![0; 100]).unwrap();
    changes.submit(Change {
        edits: vec![Edit::create(Record::Object(Arc::new(object)))],
        reads: ReadSet::default(),
        event: None,
        done: Box::new(|outcome| assert_eq!(outcome, Err(CommitError::Conflict))),
    });
    let taken = changes.take(&records, &keys, &SystemClock, &SystemRandom);
    assert!(matches!(taken, Ok(None)));
    assert_eq!(changes.backlog(), 0);
}

#[test]
fn a_refused_creation_fails_no_other_kind_of_change() {
    let records = RwLock::new(Records::default());
    let keys = ClusterKeys::derive(Mode::Unrestricted, [0; 16], &Secret::zeroed()).unwrap();
    let changes = CommitQueue::new(Head::default());
    let (report, outcomes) = std::sync::mpsc::channel();
    for handle in [None, Some(1), Some(2), None] {
        let report = report.clone();
        changes.submit(Change {
            edits: handle.into_iter().map(object).map(Edit::create).collect(),
            reads: ReadSet::default(),
            event: None,
            done: Box::new(move |outcome| report.send(outcome.is_ok()).unwrap()),
        });
    }
    while let Ok(Some(taken)) = changes.take(&records, &keys, &SystemClock, &SystemRandom) {
        match taken.records.0.is_empty() {
            true => changes.confirm(taken.sequence, &records).unwrap(),
            false => changes.abandon(taken.sequence).unwrap(),
        }
    }
    let outcomes: Vec<_> = outcomes.try_iter().collect();
    assert_eq!(outcomes, [true, false, false, true]);
}
