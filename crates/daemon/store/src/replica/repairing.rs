//! Repairs rows that something other than a node has written to the shared store. No copy applies
//! such a write, but a node that reloads all rows would find a wrong root and fail. The leader
//! therefore restores the rows from its copy.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::{Fault, Replica, layout, locked};
use crate::engine::StoreError;
use crate::shared::{SHARED_BYTES_MAX, SHARED_WRITES_MAX, SharedTransaction, SharedWrite};

/// The most altered rows that are remembered.
const ALTERED_MAX: usize = 1 << 20;

/// The keys, as the shared store has them, of the rows that differ from the copy's.
#[derive(Default)]
pub(super) struct Altered {
    keys: BTreeSet<Vec<u8>>,
    /// Whether there were too many to remember.
    has_overflowed: bool,
    /// When a row was last found to differ.
    last_found: Option<Instant>,
}

impl Altered {
    /// Notes that `writes` have given these rows their right values.
    pub(super) fn forget(&mut self, writes: &[SharedWrite]) {
        for (key, _) in writes {
            self.keys.remove(key);
        }
    }
}

impl Replica {
    /// Returns whether rows of the shared store are known to differ from those of the copy.
    pub fn is_altered(&self) -> bool {
        let altered = locked(&self.altered);
        altered.has_overflowed || !altered.keys.is_empty()
    }

    /// Returns whether rows differ now, or a row was found to differ within the last `age`, even if
    /// it has been restored since.
    pub fn was_altered_within(&self, age: Duration) -> bool {
        let last_found = locked(&self.altered).last_found;
        self.is_altered() || last_found.is_some_and(|found| found.elapsed() < age)
    }

    /// On the leader, restores as many altered rows as one transaction holds.
    pub async fn repair(&self) -> Result<(), Fault> {
        let keys: Vec<_> = (locked(&self.altered)
            .keys
            .iter()
            .take(SHARED_WRITES_MAX)
            .cloned())
        .collect();
        if keys.is_empty() {
            return Ok(());
        }
        let _writing = self.writing.lock().await;
        let Some((_, guard_revision)) = self.last_commit().filter(|_| self.progress().is_leading)
        else {
            return Ok(());
        };
        let (mut writes, mut bytes) = (Vec::new(), 0);
        for key in keys {
            let value = self.expected(&key)?;
            bytes += key.len() + value.as_ref().map_or(0, Vec::len);
            if bytes > SHARED_BYTES_MAX && !writes.is_empty() {
                break;
            }
            writes.push((key, value));
        }
        let transaction = SharedTransaction {
            guard: layout::HEAD.to_vec(),
            guard_revision,
            writes,
        };
        if self.shared.commit(&transaction).await?.is_some() {
            locked(&self.altered).forget(&transaction.writes);
        }
        Ok(())
    }

    /// Handles a transaction that wrote no head, and so is not a commit of the cluster. Marks each
    /// row of `writes` that differs from the copy as altered. A row that equals the copy's, as
    /// after a repair, loses that mark.
    pub(super) fn note_foreign(&self, writes: Vec<SharedWrite>) -> Result<(), StoreError> {
        for (key, value) in writes {
            let is_right = self.expected(&key)? == value;
            let mut altered = locked(&self.altered);
            if is_right {
                altered.keys.remove(&key);
                continue;
            }
            altered.last_found = Some(Instant::now());
            if altered.keys.len() < ALTERED_MAX {
                altered.keys.insert(key);
            } else {
                altered.has_overflowed = true;
            }
        }
        Ok(())
    }

    /// Returns what the shared store should have under `key`.
    fn expected(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let Some((key, _)) = layout::decode(&(key.to_vec(), None)) else {
            return Ok(None);
        };
        let entry = self.copy.get(&key)?;
        Ok(layout::encode(&key, entry.as_ref().map(|it| (it.version, &*it.value))).1)
    }
}
