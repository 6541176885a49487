//! Rations the last of etcd's space. An account may write only if the total of its counted writes,
//! including the new one, is no greater than the space that would remain free for others. The most
//! that it may write in this way is the account's *share*.
//!
//! The ledger counts writes instead of stored records, because old revisions take space too.
//! Counting starts when etcd's usage reaches [`RATIONED_PERCENT`] of its quota, and the counts are
//! discarded when the usage falls below that.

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
/// Stored counts are rounded down to a multiple of this, so that most writes do not change the
/// stored counts, which would take another commit.
const STORED_UNIT_BYTES: u64 = 16 << 10;
/// In each period of this length, an account that has used up its share may write one percent of
/// etcd's quota with changes of the kind `Overdraft::Throttled`.
const THROTTLING_PERIOD: Duration = Duration::from_secs(60);

/// The usage of etcd, and the counted writes of each account. All sizes are in bytes.
#[derive(Default)]
pub(super) struct Ledger {
    /// One percent of etcd's quota.
    percent: u64,
    measured: u64,
    /// The estimated growth since the last measurement. Without this estimate, a burst of writes
    /// could fill etcd before the next measurement.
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
    /// The number of charges whose writes have not ended. Measurements may lack those writes, so
    /// the share is kept even if the measured usage is low.
    unsettled: usize,
}

#[derive(Clone, Copy, Debug)]
enum Counter {
    Written,
    Policies,
    Throttled,
}

/// The amounts that one write has added to a ledger.
#[derive(Debug)]
pub(super) struct Charge {
    measured: u64,
    growth: u64,
    rationed: Option<(AccountId, Counter, u64)>,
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

    /// Takes note of the latest measurement of etcd's usage.
    pub(super) fn observe(&mut self, usage: SharedUsage) {
        self.percent = usage.quota_bytes / 100;
        if usage.used_bytes != self.measured {
            (self.measured, self.unmeasured) = (usage.used_bytes, 0);
        }
        if self.used() < self.percent * RATIONED_PERCENT {
            self.accounts.retain(|_, share| share.unsettled > 0);
        }
    }

    /// Counts a write, unless it is refused. Pass the result to [`Self::settle`].
    pub(super) fn charge(
        &mut self,
        account: AccountId,
        bytes: u64,
        overdraft: Overdraft,
        now: Instant,
    ) -> Result<Charge, Cause> {
        let end = self.used().saturating_add(bytes);
        let counted = bytes.min(end.saturating_sub(self.percent * RATIONED_PERCENT));
        let mut rationed = None;
        if counted > 0 {
            let free = (self.percent * USED_PERCENT_MAX).saturating_sub(end);
            let share = self.accounts.entry(account).or_default();
            let counter = if share.written + counted <= free {
                Counter::Written
            } else {
                if !std::mem::replace(&mut share.is_logged, true) {
                    tracing::warn!(%account, "an account has used its share of etcd; delete resources or raise etcd's quota");
                }
                share.overdraw(overdraft, self.percent, now)?
            };
            *share.count(counter) += counted;
            share.unsettled += 1;
            rationed = Some((account, counter, counted));
        }
        // A small write can take twice its size, because etcd's pages are only partly filled.
        let growth = bytes + bytes.min(self.percent);
        self.unmeasured += growth;
        Ok(Charge {
            measured: self.measured,
            growth,
            rationed,
        })
    }

    /// Makes a charge final if its write has happened, and otherwise refunds it.
    pub(super) fn settle(&mut self, charge: &Charge, is_written: bool) {
        if !is_written && charge.measured == self.measured {
            self.unmeasured = self.unmeasured.saturating_sub(charge.growth);
        }
        if let Some((account, counter, bytes)) = charge.rationed
            && let Some(share) = self.accounts.get_mut(&account)
        {
            share.unsettled = share.unsettled.saturating_sub(1);
            if !is_written {
                let count = share.count(counter);
                *count = count.saturating_sub(bytes);
            }
        }
    }

    fn used(&self) -> u64 {
        self.measured.saturating_add(self.unmeasured)
    }
}

impl Share {
    /// Returns the counter for a write that exceeds the share, unless it is refused.
    fn overdraw(
        &mut self,
        overdraft: Overdraft,
        allowance: u64,
        now: Instant,
    ) -> Result<Counter, Cause> {
        if self.throttled_until.is_none_or(|until| now >= until) {
            (self.throttled, self.throttled_until) = (0, Some(now + THROTTLING_PERIOD));
        }
        match overdraft {
            Overdraft::Allowed => Ok(Counter::Written),
            Overdraft::Policy if self.policies < allowance => Ok(Counter::Policies),
            Overdraft::Throttled if self.throttled < allowance => Ok(Counter::Throttled),
            Overdraft::Throttled => Err(Cause::Store(StoreError::Busy)),
            Overdraft::Refused | Overdraft::Policy => Err(Cause::SpaceShare),
        }
    }

    fn count(&mut self, counter: Counter) -> &mut u64 {
        match counter {
            Counter::Written => &mut self.written,
            Counter::Policies => &mut self.policies,
            Counter::Throttled => &mut self.throttled,
        }
    }
}

#[cfg(test)]
mod tests;
