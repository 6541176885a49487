//! The limit on objects, which the simulator's clusters are too small to reach.

use strongroom_base::Secret;
use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_hsm_api::attribute::AttributeSet;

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
    let keys = ClusterKeys::derive([0; 16], &Secret::zeroed()).unwrap();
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
