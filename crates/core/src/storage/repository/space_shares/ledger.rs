//! Rations the last of etcd's space: an account may write as much as it leaves free for others.
//!
//! Writes count, not stored records, because old revisions take space too. Counting starts at
//! [`RATIONED_PERCENT`], and the counts are discarded when the usage falls below that.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use strongroom_base::id::AccountId;
use strongroom_store::{SharedUsage, StoreError};
use tokio::time::Instant;

use crate::failure::Cause;
use crate::nodes::upkeep::{RATIONED_PERCENT, USED_PERCENT_MAX};
use crate::storage::records::{SpaceShareRecord, SpaceSharesRecord};
use crate::storage_priority::Overdraft;

/// The most accounts whose counts are stored.
const STORED_ACCOUNTS_MAX: usize = 256;
/// Stored counts are rounded down to this, so that few changes cause a second commit.
const STORED_UNIT_BYTES: u64 = 16 << 10;
/// A write can take this many times its size, because etcd's pages are only partly filled.
const EXPANSION: u64 = 2;
/// The period in which throttled changes may write one percent of the quota.
const THROTTLING_PERIOD: Duration = Duration::from_secs(60);

/// All sizes are in bytes.
#[derive(Default)]
pub(super) struct Ledger {
    /// One percent of the quota.
    percent: u64,
    measured: u64,
    /// The estimated growth since the measurement. A burst could fill etcd before the next one.
    unmeasured: u64,
    accounts: BTreeMap<AccountId, Share>,
}

#[derive(Default)]
struct Share {
    written: u64,
    policies: u64,
    throttled: u64,
    throttled_until: Option<Instant>,
    is_logged: bool,
}

impl Ledger {
    pub(super) fn from_record(record: SpaceSharesRecord) -> Self {
        let accounts = record.accounts.into_iter().map(|stored| {
            let share = Share {
                written: stored.written,
                policies: stored.policies,
                ..Share::default()
            };
            (stored.account, share)
        });
        Self {
            accounts: accounts.collect(),
            ..Self::default()
        }
    }

    pub(super) fn to_record(&self) -> SpaceSharesRecord {
        let round = |bytes| bytes / STORED_UNIT_BYTES * STORED_UNIT_BYTES;
        let accounts = self
            .accounts
            .iter()
            .map(|(account, share)| SpaceShareRecord {
                account: *account,
                written: round(share.written),
                policies: round(share.policies),
            });
        let total = |share: &SpaceShareRecord| share.written + share.policies;
        let mut accounts: Vec<_> = accounts.filter(|share| total(share) > 0).collect();
        accounts.sort_by_key(|share| Reverse(total(share)));
        accounts.truncate(STORED_ACCOUNTS_MAX);
        SpaceSharesRecord { accounts }
    }

    /// Takes note of the latest measurement.
    pub(super) fn observe(&mut self, usage: SharedUsage) {
        self.percent = usage.quota_bytes / 100;
        if usage.used_bytes != self.measured {
            (self.measured, self.unmeasured) = (usage.used_bytes, 0);
        }
        if self.rationed_space().is_none() {
            self.accounts.clear();
        }
    }

    /// Counts a write, unless it is refused.
    pub(super) fn charge(
        &mut self,
        account: AccountId,
        bytes: u64,
        overdraft: Overdraft,
        now: Instant,
    ) -> Result<(), Cause> {
        if let Some(free) = self.rationed_space() {
            let share = self.accounts.entry(account).or_default();
            if share.written + bytes <= free {
                share.written += bytes;
            } else {
                if !std::mem::replace(&mut share.is_logged, true) {
                    tracing::warn!(%account, "an account has used its share of etcd; delete resources or raise etcd's quota");
                }
                share.overdraw(bytes, overdraft, self.percent, now)?;
            }
        }
        self.unmeasured += bytes * EXPANSION;
        Ok(())
    }

    /// Returns the space that is left for ordinary changes, if it is rationed.
    fn rationed_space(&self) -> Option<u64> {
        let used = self.measured.saturating_add(self.unmeasured);
        (used >= self.percent * RATIONED_PERCENT)
            .then(|| (self.percent * USED_PERCENT_MAX).saturating_sub(used))
    }
}

impl Share {
    fn overdraw(
        &mut self,
        bytes: u64,
        overdraft: Overdraft,
        allowance: u64,
        now: Instant,
    ) -> Result<(), Cause> {
        if self.throttled_until.is_none_or(|until| now >= until) {
            (self.throttled, self.throttled_until) = (0, Some(now + THROTTLING_PERIOD));
        }
        match overdraft {
            Overdraft::Allowed => self.written += bytes,
            Overdraft::Policy if self.policies < allowance => self.policies += bytes,
            Overdraft::Throttled if self.throttled < allowance => self.throttled += bytes,
            Overdraft::Throttled => return Err(Cause::Store(StoreError::Busy)),
            Overdraft::Refused | Overdraft::Policy => return Err(Cause::SpaceShare),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
