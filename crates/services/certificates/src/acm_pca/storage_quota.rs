//! Limits the space that an account's CAs, certificates and ACME resources take in the store. The
//! leader adds each record that it commits, and each pass of the sweep counts a table again.

use std::collections::HashMap;
use std::sync::Mutex;

use strongroom_aws::error::CertificateException;
use strongroom_base::id::AccountId;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas;
use strongroom_store::Table;

use super::queries::Keyed;

/// The estimated size of a record's name, version and authentication tag.
const OVERHEAD_BYTES: usize = 100;

/// The space of one record.
pub(crate) struct Charge {
    account: AccountId,
    table: Table,
    bytes: usize,
    exception: CertificateException,
}

#[derive(Default)]
struct Usage(Mutex<HashMap<Table, Counts>>);

/// The bytes of each account in one table. Both counts include what was committed since their pass
/// began.
#[derive(Default)]
struct Counts {
    last_pass: HashMap<AccountId, usize>,
    current_pass: HashMap<AccountId, usize>,
}

impl Charge {
    /// Returns the charge for a new `record` of `account`.
    pub(crate) fn of<R: Keyed>(account: AccountId, record: &R) -> Self {
        Self {
            account,
            table: R::TABLE,
            bytes: OVERHEAD_BYTES + record.to_bytes().len(),
            exception: CertificateException::LimitExceeded,
        }
    }

    /// Returns the charge for the growth of a record that had the charge `earlier`.
    pub(crate) fn beyond(self, earlier: &Self) -> Self {
        let bytes = self.bytes.saturating_sub(earlier.bytes);
        Self { bytes, ..self }
    }

    /// Replaces LimitExceededException.
    pub(crate) fn refused_as(self, exception: CertificateException) -> Self {
        Self { exception, ..self }
    }

    /// Runs `commit` if the quota has room, and adds the charge if it succeeds. Concurrent calls can
    /// together exceed the quota.
    pub(crate) async fn commit<T>(
        self,
        core: &Core,
        commit: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let mebibytes = quotas::certificate_mib(core.quotas().as_deref());
        let usage = core.extensions.get::<Usage>();
        if self.bytes > 0 && usage.of(self.account) + self.bytes > mebibytes.saturating_mul(1 << 20)
        {
            let message = format!(
                "The CAs, certificates and ACME resources of this account fill its quota of \
                 {mebibytes} MiB. An operator can raise certificate_mib. Certificates are deleted \
                 30 days after they expire or with their CA, and count for another hour."
            );
            return Err(refuse_with(self.exception, message));
        }
        let output = commit.await?;
        usage.update(self.table, |counts| {
            *counts.last_pass.entry(self.account).or_default() += self.bytes;
        });
        self.count(core);
        Ok(output)
    }

    /// Adds the charge to the current pass over its table.
    pub(super) fn count(&self, core: &Core) {
        core.extensions.get::<Usage>().update(self.table, |counts| {
            *counts.current_pass.entry(self.account).or_default() += self.bytes;
        });
    }
}

pub(super) fn begin_pass(core: &Core, table: Table) {
    let usage = core.extensions.get::<Usage>();
    usage.update(table, |counts| counts.current_pass.clear());
}

pub(super) fn end_pass(core: &Core, table: Table) {
    let usage = core.extensions.get::<Usage>();
    usage.update(table, |counts| {
        counts.last_pass = std::mem::take(&mut counts.current_pass);
    });
}

impl Usage {
    fn of(&self, account: AccountId) -> usize {
        // During a leader's first pass, the current one is the larger.
        let in_table = |counts: &Counts| {
            let (last, current) = (&counts.last_pass, &counts.current_pass);
            last.get(&account).max(current.get(&account)).copied()
        };
        locked(&self.0).values().filter_map(in_table).sum()
    }

    fn update(&self, table: Table, change: impl FnOnce(&mut Counts)) {
        change(locked(&self.0).entry(table).or_default());
    }
}
