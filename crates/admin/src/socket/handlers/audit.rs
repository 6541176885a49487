//! The upkeep of the audit log.

use strongroom_base::UnixMillis;
use strongroom_core::access::strictness;
use strongroom_server::server::retention::Pruned;

use super::{Context, Outcome};
use crate::nodes;
use crate::socket::reply::AuditGapsAccepted;
use crate::socket::{Refusal, request};

pub(in crate::socket) async fn set_strict(
    context: &Context<'_>,
    request: request::SetStrictAudit,
) -> Outcome<()> {
    let kms = context.kms()?;
    strictness::change(&kms, &request.account, request.strict.into())
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn accept_gaps(
    context: &Context<'_>,
    _: request::AcceptAuditGaps,
) -> Outcome<AuditGapsAccepted> {
    let gaps = context
        .server
        .accept_audit_gaps()
        .await
        .map_err(Refusal::Refused)?;
    Ok(AuditGapsAccepted { gaps })
}

pub(in crate::socket) async fn accept_silent_standby(
    context: &Context<'_>,
    request: request::AcceptSilentStandby,
) -> Outcome<AuditGapsAccepted> {
    let gaps = context
        .server
        .accept_silent_standby(&request.name)
        .await
        .map_err(Refusal::Refused)?;
    let (kms, details) = (context.kms()?, [("standby", request.name.as_str())]);
    let recorded = nodes::audit(&kms, "AcceptSilentStandby", details).await;
    recorded.map_err(Refusal::Refused)?;
    Ok(AuditGapsAccepted { gaps })
}

pub(in crate::socket) async fn prune(
    context: &Context<'_>,
    request: request::PruneAudit,
) -> Outcome<Pruned> {
    context
        .server
        .prune_audit_log(UnixMillis(request.before), request.faults)
        .await
        .map_err(Refusal::Refused)
}
