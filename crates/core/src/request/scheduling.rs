//! Decides whose share a call spends, and in which queues it waits before it starts.

use crate::call::Call;
use crate::operation::{AuditClass, Op};
use crate::storage_priority::StoragePriority;
use crate::threads::queue::{Party, QueueTurn, Throttled};
use crate::threads::scope;

/// The first words of reads whose cost grows with the account's data.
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
    if call.is_nobodys() {
        Party::Anonymous
    } else if call.op.audit == AuditClass::Mutation
        && StoragePriority::of(call.op) != StoragePriority::Ordinary
    {
        Party::Revocations(call.caller.account)
    } else {
        Party::Account(call.caller.account)
    }
}

/// Waits until the call may start. Returns the turn, if any, to hold until it ends.
pub(super) async fn start(call: &Call<'_>, party: Party) -> Result<Option<QueueTurn>, Throttled> {
    let queues = &call.kms.queues;
    let turn = match call.op.audit {
        AuditClass::Mutation => Some(queues.changes.turn_of(party, None).await?),
        AuditClass::Read if is_long(call.op) => Some(queues.long_reads.turn_of(party, None).await?),
        AuditClass::Read | AuditClass::Cryptographic | AuditClass::Issue => None,
    };
    scope::hold(queues.workers.here().turn_of(party, None).await?);
    Ok(turn)
}

fn is_long(op: &Op) -> bool {
    LONG_READS.iter().any(|words| op.name.starts_with(words))
}
