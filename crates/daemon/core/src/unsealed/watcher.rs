//! Lets the subscriptions of webhooks see each audit record as it is created.

use strongroom_audit::{Record, Value};
use strongroom_base::id::AccountId;

use crate::audit::log::Arrival;
use crate::catalog::Task;
use crate::failure::Failure;
use crate::storage::repository::Changes;
use crate::unsealed::Core;

/// Turns audit records into notifications. It runs in every call, and must never make a call fail.
pub trait AuditWatcher: Send + Sync {
    /// Adds the notifications of a call's encoded `record` to `changes`, the commit of the call's
    /// change. `parameters` are passed separately, because the record omits them if they are too
    /// large.
    fn stage<'w>(
        &'w self,
        core: &'w Core,
        record: &'w [u8],
        parameters: Option<&'w Value>,
        changes: Changes,
    ) -> Task<'w, Changes>;

    /// Adds the notifications of a change that was judged after its commit to `changes`. `record` is
    /// the audit record of that change.
    fn conclude(&self, core: &Core, record: Record, verdict: &Verdict, changes: Changes)
    -> Changes;

    /// Sees an encoded record on its way to the log, even while the server is sealed.
    fn observe(&self, record: &[u8], arrival: Arrival);

    /// Stores the notifications that [`Self::observe`] has collected.
    fn flush<'w>(&'w self, core: &'w Core, scope: Flush) -> Task<'w, Result<(), Failure>>;
}

/// The effect of a change on who can use the keys, secrets and parameters of one account.
pub struct Verdict {
    /// That account. No other may see the verdict.
    pub owner: AccountId,
    /// Describes the change itself, if it is reported whatever its outcome.
    pub sentence: Option<String>,
    /// Describes the outsiders who have gained access, or why that could not be checked.
    pub opening: Option<String>,
    /// Describes the recent callers who have lost access, or why that could not be checked.
    pub loss: Option<String>,
    /// The ARNs of the affected resources.
    pub resources: Vec<String>,
    /// A command that reverses the change.
    pub undo: Option<String>,
    pub next_step: Option<String>,
}

/// The collected notifications that a flush stores.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Flush {
    /// All except the notifications that summarize several events and can still take further ones.
    Due,
    /// All, because the server is stopping.
    All,
}
