//! Finds the callers in the audit log whose calls a replacement would break, and those that keep
//! their own data under the former key.

use minicbor::{Decode, Encode};
use strongroom_aws::strongroom::{
    EventOutcome, EventTime, KeyNaming, ReplacementFindingType as Type, ResourceUse,
    SearchEventsRequest, Switch,
};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::Requester;
use strongroom_core::dependents;
use strongroom_core::failure::Failure;
use strongroom_policy::is_aws_service;
use strongroom_service_cloudtrail::search;

use super::keys::TRANSIT_REMEDY;
use super::{RETRY_PAUSE, Replacement, is_transient};
use crate::clients::CLIENTS;
use crate::key_use::{PERIOD_SECONDS, READ_EVENTS};
use crate::permissions::may_in_account;

/// A place in the search of the log.
#[derive(Encode, Decode)]
pub(super) struct Position {
    #[n(0)]
    start_millis: i64,
    #[n(1)]
    marker: Option<String>,
}

/// Names the clients whose last call can be older than the log, and returns the start of the search.
pub(super) async fn begin(run: &mut Replacement<'_>) -> Result<Position, Failure> {
    let (core, requester) = (run.call.core, Requester::of_call(run.call)?);
    let start = dependents::Position::default();
    let clients = dependents::page(core, &requester, &run.former, &CLIENTS, start).await?;
    for client in &clients.resources {
        let text = format!(
            "Not moved: the {}. Wherever that client names the key by an alias in order to \
             decrypt, give it the former key's ARN first.",
            client.name
        );
        run.add(Type::Note, text);
    }
    let now = core.env.clock.now();
    let last = core.records.key_usage(&run.former.name)?;
    let end = last.map_or(now, |used| now.min(used.record.time.into()));
    Ok(Position {
        start_millis: (end.0 - PERIOD_SECONDS * 1000).max(0),
        marker: None,
    })
}

/// Reads one page of the log, and returns where the next begins.
pub(super) async fn advance(
    run: &mut Replacement<'_>,
    position: Position,
) -> Result<Option<Position>, Failure> {
    if report_unreadable_log(run)? {
        return Ok(None);
    }
    let start = UnixMillis(position.start_millis);
    let filter = SearchEventsRequest {
        resource: Some(run.former.arn.as_str().into()),
        summarize: Some(Switch(true)),
        outcome: Some(EventOutcome::Success),
        start_time: Some(EventTime(start)),
        marker: position.marker.as_deref().map(Into::into),
        ..SearchEventsRequest::default()
    };
    let page =
        match search::page(run.call, &filter, |_, _| Box::pin(async { Ok(Vec::new()) })).await {
            Err(failure) if is_transient(&failure) => {
                tokio::time::sleep(RETRY_PAUSE).await;
                return Ok(Some(position));
            }
            page => page?,
        };
    for used in page.uses.iter().flat_map(|uses| &uses.0) {
        if used.resource.as_str() == run.former.arn {
            judge(run, used);
        }
    }
    for reason in page
        .incomplete_reasons
        .iter()
        .flat_map(|reasons| &reasons.0)
    {
        run.add(
            Type::FailingCaller,
            format!("Some can be missing. {}", reason.as_str()),
        );
    }
    // Only the first page covers the logs of all nodes.
    if let (None, Some(EventTime(oldest))) = (&position.marker, page.history_start)
        && oldest.seconds() > start.max(run.former.record.created.into()).seconds()
    {
        let text = format!(
            "Some can be missing. The audit log reaches back only to {}.",
            iso8601(oldest)
        );
        run.add(Type::FailingCaller, text);
    }
    Ok(page.next_marker.map(|marker| Position {
        marker: Some(marker.into_string()),
        ..position
    }))
}

/// Returns whether the caller may not read the log, which alone shows whether Vault clients use the
/// key. That is a problem until the aliases have moved.
pub(super) fn report_unreadable_log(run: &mut Replacement<'_>) -> Result<bool, Failure> {
    if may_in_account(run.call, READ_EVENTS)? {
        return Ok(false);
    }
    let text = format!("The callers are unknown without {READ_EVENTS}.");
    match run.has(|record| record.has_aliases) {
        true => run.add(Type::FailingCaller, text),
        false => run.add_problem(text),
    }
    Ok(true)
}

fn judge(run: &mut Replacement<'_>, used: &ResourceUse) {
    let (caller, operation) = (
        used.principal.as_str(),
        used.action.as_str().trim_start_matches("kms:"),
    );
    let decrypts = matches!(operation, "Decrypt" | "ReEncryptFrom");
    let encrypts =
        matches!(operation, "Encrypt" | "ReEncryptTo") || operation.starts_with("GenerateDataKey");
    if !encrypts && !decrypts {
        return;
    }
    // A service's own calls, such as those for a trail, have its name as their principal.
    if !caller.contains(run.former.name.account.as_str()) && !is_aws_service(caller) {
        let text = format!(
            "{caller} belongs to another account, whose IAM policies and resources may name only \
             the former key."
        );
        let next_step = "Ask that account to allow and use the new key.";
        return run.add_with(Type::FailingCaller, text, Some(next_step));
    }
    if let Some(service) = used.service.as_ref().filter(|_| encrypts) {
        let consequence = if run.is_compromised {
            "they fail"
        } else {
            "it keeps using that key"
        };
        let text = format!(
            "{caller} writes through {}. If its requests name the former key's ID or ARN, which \
             this plan cannot see, {consequence}.",
            service.as_str()
        );
        run.add(Type::Note, text);
    }
    if used.service.is_some() || is_aws_service(caller) {
        return;
    }
    let has_moved = run.has(|record| record.has_aliases);
    let is_compromised = run.is_compromised;
    let mut add = |kind, finding: &str, next_step: &str| {
        run.add_with(kind, format!("{caller} {finding}."), Some(next_step));
    };
    match used.key_naming {
        Some(KeyNaming::Transit) if !has_moved => {
            add(Type::Obstacle, "uses it as a transit key", TRANSIT_REMEDY)
        }
        Some(KeyNaming::Alias) if decrypts => add(
            Type::FailingCaller,
            "gives Decrypt an alias, which then no longer names the key of its existing data",
            "Omit the key, or give the ARN that Encrypt returned.",
        ),
        Some(KeyNaming::Id) if encrypts => add(
            if is_compromised {
                Type::FailingCaller
            } else {
                Type::Remaining
            },
            "encrypts by the former key's ID or ARN",
            "Make it use the alias, or the ARN of the new key.",
        ),
        _ => {}
    }
    let next_step = match is_compromised {
        true => "Have it decrypt that data, and encrypt it again under new data keys.",
        false => "Have it call ReEncrypt on each of its ciphertexts and data keys.",
    };
    add(
        Type::Remaining,
        "calls KMS itself, so it can have data under the former key",
        next_step,
    );
}
