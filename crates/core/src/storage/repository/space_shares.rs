//! Keeps one account from taking the last of etcd's space. The leader counts in memory, and stores
//! the counts for its successor.

mod ledger;

use std::sync::{Mutex, MutexGuard};

use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};
use tokio::time::Instant;

use super::{Changes, Repository};
use crate::failure::Failure;
use crate::storage::records::SpaceSharesRecord;
use crate::storage_priority::Overdraft;
use crate::threads::sharded::locked;
use ledger::Ledger;

/// The space of a row besides its record: its key, its encryption and etcd's metadata.
const ROW_BYTES: usize = 256;

/// The ledger, and the term in which it was loaded.
#[derive(Default)]
pub(super) struct SpaceShares(Mutex<(Option<u64>, Ledger)>);

impl Repository {
    /// Counts `changes` towards the share of `account`. Fails if they must not be committed.
    pub fn charge(
        &self,
        account: AccountId,
        changes: &Changes,
        overdraft: Overdraft,
    ) -> Result<(), Failure> {
        let sizes = || changes.transaction.sizes();
        if overdraft == Overdraft::Throttled && sizes().any(|size| size.is_none()) {
            return Ok(());
        }
        let events = changes.outbox.iter().map(|(_, event)| event.len());
        let rows = sizes().flatten().chain(events);
        self.charge_bytes(
            account,
            rows.map(|bytes| bytes + ROW_BYTES).sum(),
            overdraft,
        )
    }

    /// As [`Self::charge`], for changes of about this size.
    pub fn charge_bytes(
        &self,
        account: AccountId,
        bytes: usize,
        overdraft: Overdraft,
    ) -> Result<(), Failure> {
        let Some(mut guard) = self.current_ledger() else {
            return Ok(());
        };
        let (_, ledger) = &mut *guard;
        let charged = ledger.charge(account, bytes as u64, overdraft, Instant::now());
        Ok(charged.inspect_err(|_| self.metrics.note_space_refusal())?)
    }

    /// Stores the counts if this node leads and they have changed.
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
            // Unreadable counts must not stop revocations. The next tick reports or replaces them.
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
