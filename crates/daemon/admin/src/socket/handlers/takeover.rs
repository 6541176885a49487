//! Backups, and the steps by which a restored server or a standby takes over.

use strongroom_backup::journal::Lag;
use strongroom_backup::takeover::Side;
use strongroom_core::held_work::Intent;
use strongroom_service_cloudhsm::registry::HsmRegistry;

use super::status::anchor_answer;
use super::{Context, Outcome};
use crate::socket::reply::{HeldWork, HsmBackup, Recovery, WentBack};
use crate::socket::{AnchorAnswer, Refusal, request};
use crate::{go_back, recovery, resume};

pub(in crate::socket) async fn back_up_hsms(
    context: &Context<'_>,
    request: request::BackUpHsms,
) -> Outcome<HsmBackup> {
    let core = context.core()?;
    let cluster = &request.cluster;
    let id = HsmRegistry::of(&core).back_up(cluster).await;
    let id =
        id.map_err(|cause| Refusal::Refused(format!("there is no backup of {cluster}: {cause}")))?;
    Ok(HsmBackup { id })
}

pub(in crate::socket) async fn show_anchor(
    context: &Context<'_>,
    _: request::ShowAnchor,
) -> Outcome<AnchorAnswer> {
    let found = context
        .server
        .show_anchor()
        .await
        .map_err(Refusal::because)?;
    Ok(anchor_answer(&found))
}

pub(in crate::socket) async fn accept_rollback(
    context: &Context<'_>,
    request: request::AcceptRollback,
) -> Outcome<()> {
    let reason = recovery::parse_reason(&request.reason).map_err(Refusal::Refused)?;
    let accepted = context.server.accept_rollback(request.store, reason).await;
    accepted.map(drop).map_err(Refusal::because)
}

pub(in crate::socket) async fn go_back(
    context: &Context<'_>,
    request: request::GoBack,
) -> Outcome<WentBack> {
    let changes = go_back::go_back(context.server, &request.backup)
        .await
        .map_err(Refusal::Refused)?;
    Ok(WentBack { changes })
}

pub(in crate::socket) async fn list_held_work(
    context: &Context<'_>,
    _: request::ListHeldWork,
) -> Outcome<HeldWork> {
    review(context, Intent::List, None, None).await
}

pub(in crate::socket) async fn resume(
    context: &Context<'_>,
    _: request::Resume,
) -> Outcome<HeldWork> {
    review(context, Intent::Resume, None, None).await
}

pub(in crate::socket) async fn resume_keeping(
    context: &Context<'_>,
    request: request::ResumeKeeping,
) -> Outcome<HeldWork> {
    let intent = if request.is_dry_run {
        Intent::List
    } else {
        Intent::Resume
    };
    review(context, intent, Some(request.side), request.listed_keys).await
}

pub(in crate::socket) async fn catch_up(
    context: &Context<'_>,
    _: request::CatchUp,
) -> Outcome<Lag> {
    context
        .server
        .backups
        .update_standby()
        .await
        .map_err(Refusal::Refused)
}

pub(in crate::socket) async fn promote(
    context: &Context<'_>,
    request: request::Promote,
) -> Outcome<Lag> {
    context
        .server
        .backups
        .promote(request.force)
        .await
        .map_err(Refusal::Refused)
}

pub(in crate::socket) async fn recover(
    context: &Context<'_>,
    request: request::Recover,
) -> Outcome<Recovery> {
    let reply = recovery::run(context.server, &request.request, request.proof.as_deref()).await?;
    Ok(Recovery { reply })
}

async fn review(
    context: &Context<'_>,
    intent: Intent,
    keep: Option<Side>,
    listed_keys: Option<usize>,
) -> Outcome<HeldWork> {
    let reviewed = resume::review(context.server, intent, keep, listed_keys).await;
    let (groups, comparison) = reviewed.map_err(Refusal::unchanged)?;
    Ok(HeldWork { groups, comparison })
}
