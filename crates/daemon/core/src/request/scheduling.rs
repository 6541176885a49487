//! Selects the [`Party`] whose fair share of the server a call uses, and the queues in which it
//! waits before it starts.

use std::pin::{Pin, pin};

use crate::call::Call;
use crate::failure::Failure;
use crate::operation::{AuditClass, Op};
use crate::state::State;
use crate::storage_priority::StoragePriority;
use crate::threads::queue::{Party, Place, Throttled};
use crate::threads::scope;

/// The name prefixes of the read operations whose cost grows with the account's data.
const LONG_READS: &[&str] = &[
    "DescribeAlarm",
    "Explain",
    "GetAccountAuthorizationDetails",
    "GetCredentialReport",
    "GetKeyReport",
    "GetMetric",
    "GetResources",
    "GetTag",
    "List",
    "Search",
    "Simulate",
];

pub(super) fn party(call: &Call<'_>) -> Party {
    if call.is_unauthenticated() {
        Party::Anonymous
    } else if call.op.audit == AuditClass::Mutation
        && StoragePriority::of(call.op) != StoragePriority::Ordinary
    {
        Party::Revocations(call.caller.account)
    } else {
        Party::Account(call.caller.account)
    }
}

/// Waits until the call may start. If a queue limits how many calls of its kind run at once,
/// returns the call's place there, which must be held until the call ends.
pub(super) async fn start(call: &Call<'_>) -> Result<Option<Place>, Throttled> {
    let queues = &call.core.queues;
    let place = match call.op.audit {
        AuditClass::Mutation => Some(queues.changes.admit().await?),
        AuditClass::Read if is_long(call.op) => Some(queues.long_reads.admit().await?),
        AuditClass::Read | AuditClass::Cryptographic | AuditClass::Issue => None,
    };
    queues.workers.here().wait(None).await?;
    Ok(place)
}

/// Schedules `work` like a mutating call of `party`. Errors: ThrottlingException.
pub async fn run_change<F: Future>(
    state: &State,
    party: Party,
    work: Pin<&mut F>,
) -> Result<F::Output, Failure> {
    let scheduled = pin!(async {
        let place = state.queues.changes.admit().await?;
        state.queues.workers.here().wait(None).await?;
        let output = work.await;
        drop(place);
        if scope::take_revocation() {
            state.records.copy_revocation().await?;
        }
        Ok(output)
    });
    scope::run(party, scheduled).await
}

fn is_long(op: &Op) -> bool {
    op.is_long_read || LONG_READS.iter().any(|words| op.name.starts_with(words))
}
