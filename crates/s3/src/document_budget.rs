//! Shares the memory for buffered documents by the rule of [`crate::permits`]. A document arrives
//! before its account is known, so it is counted for the access key that its request names.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_aws::s3::{Code, Error};

/// The memory that any access key may use.
const COMMON_BYTES: usize = 64 << 20;
/// Further memory, for access keys that use less than is left.
const RESERVE_BYTES: usize = 16 << 20;

/// The bytes in use, by access key ID.
#[derive(Default)]
pub(crate) struct DocumentBudget(Mutex<HashMap<Option<String>, usize>>);

/// The memory of one document, until it is dropped.
pub(crate) struct Reservation {
    budget: Arc<DocumentBudget>,
    access_key: Option<String>,
    bytes: usize,
}

impl DocumentBudget {
    /// Returns an empty reservation.
    pub(crate) fn reservation(self: &Arc<Self>, access_key: Option<String>) -> Reservation {
        Reservation {
            budget: Arc::clone(self),
            access_key,
            bytes: 0,
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Option<String>, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reservation {
    /// Fails with SlowDown if the access key's share is exhausted.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Error> {
        let more = bytes.saturating_sub(self.bytes);
        if more == 0 {
            return Ok(());
        }
        let mut used = self.budget.lock();
        let total = used.values().sum::<usize>() + more;
        let own = used.get(&self.access_key).copied().unwrap_or(0) + more;
        if total > COMMON_BYTES && total + own > COMMON_BYTES + RESERVE_BYTES {
            return Err(Code::SlowDown.into());
        }
        used.insert(self.access_key.clone(), own);
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut used = self.budget.lock();
        if let Some((access_key, own)) = used.remove_entry(&self.access_key)
            && own > self.bytes
        {
            used.insert(access_key, own - self.bytes);
        }
    }
}
