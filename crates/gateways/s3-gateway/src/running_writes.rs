//! Tracks the SSE-KMS writes that have their data key, but that the store does not list yet. A count
//! includes those of its own gateway as unfinished uploads.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_aws::s3::admission::Bucket;

use crate::object::{Envelope, Wrapped};

/// The ID of a bucket, and the ARN of a key.
type Name = (String, String);

/// The number of running writes by bucket and key. The limit on concurrent requests bounds it.
#[derive(Default)]
pub(crate) struct RunningWrites(Mutex<BTreeMap<Name, u64>>);

/// A write that is counted until this is dropped.
pub(crate) struct RunningWrite<'w> {
    writes: &'w RunningWrites,
    name: Name,
}

impl RunningWrites {
    /// Begins to count a write, if it is under a KMS key.
    pub(crate) fn begin(&self, bucket: &Bucket, envelope: &Envelope) -> Option<RunningWrite<'_>> {
        let Wrapped::Kms { key, .. } = &envelope.wrapped else {
            return None;
        };
        let name = (bucket.id.clone(), key.clone());
        *self.numbers().entry(name.clone()).or_default() += 1;
        Some(RunningWrite { writes: self, name })
    }

    /// Returns the number of running writes to `bucket`, by the ARN of their key.
    pub(crate) fn count(&self, bucket: &Bucket) -> BTreeMap<String, u64> {
        let numbers = self.numbers();
        let own = numbers.iter().filter(|((id, _), _)| *id == bucket.id);
        own.map(|((_, key_arn), number)| (key_arn.clone(), *number))
            .collect()
    }

    fn numbers(&self) -> MutexGuard<'_, BTreeMap<Name, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for RunningWrite<'_> {
    fn drop(&mut self) {
        let mut numbers = self.writes.numbers();
        match numbers.get_mut(&self.name) {
            Some(number) if *number > 1 => *number -= 1,
            _ => drop(numbers.remove(&self.name)),
        }
    }
}
