//! Keeps one account from taking the last of etcd's space, by limiting it to a *share* (see
//! `ledger`). The leader counts each account's writes in memory, and stores the counts for the next
//! leader.
//!
//! INVARIANT: work for an account reserves all its space before its first commit, including the
//! space that its later commits need (see `Changes::causing_copies`). The work is therefore refused
//! as a whole or not at all. If it fails, the reservation is refunded.

mod ledger;

use std::sync::{Arc, Mutex, MutexGuard};

use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};
use tokio::time::Instant;

use super::{Changes, Repository};
use crate::failure::Failure;
use crate::storage::records::SpaceSharesRecord;
use crate::storage_priority::Overdraft;
use crate::threads::sharded::locked;
use ledger::{Charge, Ledger};

/// The space of a row besides its record: its key, its encryption and etcd's metadata.
pub const ROW_BYTES: usize = 256;

/// The leader's term in which the ledger was loaded, and the ledger.
#[derive(Clone, Default)]
pub(super) struct SpaceShares(Arc<Mutex<(Option<u64>, Ledger)>>);

/// A part of an account's share. Dropping it without [`Self::spend`] gives it back.
#[derive(Default)]
#[must_use]
pub struct Reservation(Option<Box<(SpaceShares, Option<u64>, Charge)>>);

impl Reservation {
    /// Records that the space was written, or may have been.
    pub fn spend(mut self) {
        self.settle(true);
    }

    fn settle(&mut self, is_written: bool) {
        let Some(reserved) = self.0.take() else {
            return;
        };
        let (shares, charged_term, charge) = *reserved;
        let (term, ledger) = &mut *locked(&shares.0);
        if *term == charged_term {
            ledger.settle(&charge, is_written);
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.settle(false);
    }
}

impl Changes {
    /// Makes [`Repository::charge`] include the `bytes` that later commits write because of this
    /// one.
    pub fn causing_copies(mut self, bytes: usize) -> Self {
        self.copied_bytes += bytes;
        self
    }
}

impl Repository {
    /// Reserves the space of `changes` in the share of `account`. Committing the returned changes
    /// spends the reservation. `overdraft` decides what happens if the share is used up.
    pub fn charge(
        &self,
        account: AccountId,
        mut changes: Changes,
        overdraft: Overdraft,
    ) -> Result<Changes, Failure> {
        let sizes = || changes.transaction.sizes();
        if overdraft == Overdraft::Throttled && sizes().any(|size| size.is_none()) {
            return Ok(changes);
        }
        let events = changes.outbox.iter().map(|(_, event)| event.len());
        let bytes: usize = sizes()
            .flatten()
            .chain(events)
            .map(|bytes| bytes + ROW_BYTES)
            .sum();
        changes.reservation = self.reserve(account, bytes + changes.copied_bytes, overdraft)?;
        Ok(changes)
    }

    /// Commits work that `account` has scheduled. It counts towards the share, but is not refused.
    pub async fn commit_scheduled(
        &self,
        account: AccountId,
        changes: Changes,
    ) -> Result<(), Failure> {
        self.commit(self.charge(account, changes, Overdraft::Allowed)?)
            .await
    }

    /// Reserves `bytes` in the share of `account`, for work that takes several commits.
    pub fn reserve(
        &self,
        account: AccountId,
        bytes: usize,
        overdraft: Overdraft,
    ) -> Result<Reservation, Failure> {
        let Some(mut guard) = self.current_ledger() else {
            return Ok(Reservation::default());
        };
        let (term, ledger) = &mut *guard;
        let charge = ledger
            .charge(account, bytes as u64, overdraft, Instant::now())
            .inspect_err(|_| self.metrics.note_space_refusal())?;
        let shares = self.space_shares.clone();
        Ok(Reservation(Some(Box::new((shares, *term, charge)))))
    }

    /// Stores how many bytes each account has written, if this node leads and those counts have
    /// changed. Does nothing if etcd's reserve is used up.
    pub(crate) async fn store_space_shares(&self) -> Result<(), Failure> {
        let Some(record) = self.current_ledger().map(|guard| guard.1.to_record()) else {
            return Ok(());
        };
        let (expect, stored) = self.read_replaceable::<SpaceSharesRecord>(&store_name())?;
        let is_full = self
            .nodes()
            .is_some_and(|nodes| nodes.check_reserve().is_err());
        let is_damaged = stored.is_none() && expect != Expect::Absent;
        if is_full || (stored.unwrap_or_default() == record && !is_damaged) {
            return Ok(());
        }
        self.commit(
            Changes::default()
                .using_reserve()
                .put(store_name(), expect, &record),
        )
        .await
    }

    /// Returns `None` unless this node leads a cluster and knows etcd's usage.
    fn current_ledger(&self) -> Option<MutexGuard<'_, (Option<u64>, Ledger)>> {
        let nodes = self.nodes()?;
        let progress = nodes.replica().progress();
        let mut guard = locked(&self.space_shares.0);
        let usage = nodes.usage().filter(|_| progress.is_leading)?;
        let (term, ledger) = &mut *guard;
        if *term != Some(progress.position.term) {
            // Unreadable counts must not stop revocations, so start from zero. The next run of
            // `store_space_shares` reports or replaces the record.
            let stored = self
                .read::<SpaceSharesRecord>(&store_name())
                .unwrap_or_default();
            *ledger = Ledger::from_record(stored.map(|stored| stored.record).unwrap_or_default());
            *term = Some(progress.position.term);
        }
        ledger.observe(usage);
        Some(guard)
    }
}

fn store_name() -> Name {
    Name::new(Table::SpaceShares, &[])
}
