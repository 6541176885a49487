//! The memory of all summaries. One account may take it all, until others need their shares.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use strongroom_base::id::AccountId;
use strongroom_base::memory;
use strongroom_core::threads::sharded::locked;

/// Summaries take this fraction of the memory limit. A key that does not fit is read again by each
/// search.
const LIMIT_DIVISOR: usize = 8;
/// The memory that one account takes from another at a time.
pub(super) const STEP_BYTES: usize = 256 << 10;

/// Estimated sizes in bytes.
#[derive(Default)]
pub(super) struct Budget {
    total: AtomicUsize,
    accounts: Mutex<BTreeMap<AccountId, usize>>,
}

impl Budget {
    pub(super) fn capacity() -> usize {
        memory::limit() / LIMIT_DIVISOR
    }

    pub(super) fn add(&self, account: AccountId, bytes: usize) {
        self.total.fetch_add(bytes, Ordering::Relaxed);
        *locked(&self.accounts).entry(account).or_default() += bytes;
    }

    pub(super) fn remove(&self, account: AccountId, bytes: usize) {
        self.total.fetch_sub(bytes, Ordering::Relaxed);
        *locked(&self.accounts).entry(account).or_default() -= bytes;
    }

    pub(super) fn used_by(&self, account: AccountId) -> usize {
        locked(&self.accounts).get(&account).copied().unwrap_or(0)
    }

    pub(super) fn is_exceeded(&self) -> bool {
        self.total.load(Ordering::Relaxed) > Self::capacity()
    }

    /// Returns the account that has the most, if it would still have more after giving up a step.
    pub(super) fn donor_for(&self, account: AccountId) -> Option<AccountId> {
        let own = self.used_by(account);
        let accounts = locked(&self.accounts);
        let (donor, bytes) = accounts.iter().max_by_key(|(_, bytes)| **bytes)?;
        (*bytes > own + 2 * STEP_BYTES).then_some(*donor)
    }
}
