//! The last use and the callers of a key, for ListKeyDependents. A caller can have data under the
//! key that is no known dependent.
//!
//! INVARIANT: the answer has only what GetKeyLastUsage and SearchEvents would tell the same caller.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    CallFailed, EventMarker, EventOutcome, EventTime, KeyCaller, KeyCallerList, KeyLastUse, KeyUse,
    ResourceUse, SearchEventsRequest, Switch, TextList,
};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::call::Call;
use strongroom_core::dependents::Group;
use strongroom_core::failure::{Failure, log_failure, refuse_with};
use strongroom_core::gathering;
use strongroom_core::storage::key::Key;
use strongroom_service_cloudtrail::search;

use crate::permissions::{may, may_in_account};

const READ_LAST_USE: &str = "kms:GetKeyLastUsage";
pub(crate) const READ_EVENTS: &str = "cloudtrail:LookupEvents";
/// The period in which callers are found. It ends with the key's last use, because a volume calls
/// only when its machine boots.
pub(crate) const PERIOD_SECONDS: i64 = 90 * 24 * 60 * 60;
/// The beginnings of the operations that use a key, unlike those that manage it.
const USES: [&str; 10] = [
    "Decapsulate",
    "Decrypt",
    "Derive",
    "Encapsulate",
    "Encrypt",
    "Generate",
    "GetPublicKey",
    "ReEncrypt",
    "Sign",
    "Verify",
];
const SIGNS_WITHOUT_CALLS: &str = "A certificate authority signs without calling KMS, so neither \
    the last use nor the callers include its signatures.";

/// A place in the two searches of the log: first for successful calls, and then for failed ones.
struct Position {
    start_seconds: i64,
    outcome: EventOutcome,
    marker: Option<EventMarker>,
}

/// Returns the last use and the newest callers. `dependents` are those that the caller may see.
pub(crate) async fn first_page(
    call: &Call<'_>,
    key: &Key,
    dependents: &[Group],
) -> Result<KeyUse, Failure> {
    let mut page = empty_page();
    let is_authority = |group: &Group| group.kind.id == "certificate-authority";
    if dependents.iter().any(is_authority) {
        add_reason(&mut page, SIGNS_WITHOUT_CALLS.to_owned());
    } else if key.name.account != call.caller.account {
        let reason = "Only the key's own account can read its last use, and the callers of other \
                      accounts.";
        add_reason(&mut page, reason.to_owned());
    } else if !may(call, READ_LAST_USE, &ResourceRef::Key(key))? {
        let reason = format!("The last use is unknown without {READ_LAST_USE}.");
        add_reason(&mut page, reason);
    } else {
        match gathering::key_use(call.core, &key.name).await {
            Ok(used) => {
                page.last_use = Some(KeyLastUse {
                    time: used.as_ref().map(|used| EventTime(used.time.into())),
                    operation: used.map(|used| used.operation.into()),
                });
            }
            Err(failure) => note_failure(call, &mut page, "The last use is unknown.", failure)?,
        }
    }
    let now = call.core.env.clock.now();
    let last = page.last_use.as_ref().and_then(|used| used.time);
    let end = last.map_or(now, |EventTime(last)| last.min(now));
    let position = Position {
        start_seconds: (end.seconds() - PERIOD_SECONDS).max(0),
        outcome: EventOutcome::Success,
        marker: None,
    };
    if let Err(failure) = add_callers(call, key, position, &mut page).await {
        note_failure(call, &mut page, "Callers can be missing.", failure)?;
    }
    Ok(page)
}

/// Returns the callers in the next part of the log, which can repeat those of earlier pages.
pub(crate) async fn next_page(call: &Call<'_>, key: &Key, marker: &str) -> Result<KeyUse, Failure> {
    let position = Position::parse(marker).ok_or_else(|| {
        let message = "Marker is not a NextMarker of ListKeyDependents.";
        refuse_with(KmsException::Validation, message)
    })?;
    let mut page = empty_page();
    add_callers(call, key, position, &mut page).await?;
    Ok(page)
}

impl Position {
    fn parse(text: &str) -> Option<Self> {
        let (seconds, rest) = text.split_once('.')?;
        let (outcome, marker) = rest.split_once('.')?;
        let outcomes = [EventOutcome::Success, EventOutcome::Failed];
        Some(Self {
            start_seconds: i64::from(seconds.parse::<u32>().ok()?),
            outcome: outcomes
                .into_iter()
                .find(|known| known.as_str() == outcome)?,
            marker: Some(marker.into()),
        })
    }

    /// Returns the marker of ListKeyDependents that continues its search at `next`.
    fn marker_at(&self, next: &EventMarker) -> EventMarker {
        let (outcome, next) = (self.outcome.as_str(), next.as_str());
        format!("{}.{outcome}.{next}", self.start_seconds).into()
    }
}

/// Reads at most one page of each search, so that a busy key does not prolong a call.
async fn add_callers(
    call: &Call<'_>,
    key: &Key,
    mut position: Position,
    page: &mut KeyUse,
) -> Result<(), Failure> {
    // A marker proves nothing, so each page is authorized.
    if !may_in_account(call, READ_EVENTS)? {
        let reason = format!("The callers are unknown without {READ_EVENTS}.");
        add_reason(page, reason);
        return Ok(());
    }
    // SearchEvents refuses these sessions.
    if call.caller.is_user_session() {
        let reason = "The callers are unknown to a session from GetSessionToken or \
                      GetFederationToken without MFA. Use an access key, a role or MFA.";
        add_reason(page, reason.to_owned());
        return Ok(());
    }
    let start = UnixMillis(position.start_seconds * 1000);
    loop {
        let filter = SearchEventsRequest {
            resource: Some(key.arn.as_str().into()),
            summarize: Some(Switch(true)),
            outcome: Some(position.outcome),
            start_time: Some(EventTime(start)),
            marker: position.marker.clone(),
            ..SearchEventsRequest::default()
        };
        let found = search::page(call, &filter, |_, _| Box::pin(async { Ok(Vec::new()) })).await?;
        page.start_time = Some(EventTime(start));
        let uses = found.uses.map(|uses| uses.0).unwrap_or_default();
        let callers = latest_calls(&key.arn, position.outcome, uses);
        page.callers.0.extend(callers);
        for reason in found.incomplete_reasons.into_iter().flat_map(|list| list.0) {
            add_reason(page, reason.into_string());
        }
        // Only the first page covers the logs of all nodes.
        if let (None, Some(EventTime(oldest))) = (&position.marker, found.history_start)
            && oldest.seconds() > start.max(key.record.created.into()).seconds()
        {
            let reason = format!("The audit log reaches back only to {}.", iso8601(oldest));
            add_reason(page, reason);
        }
        page.next_marker = found.next_marker.map(|next| position.marker_at(&next));
        if page.next_marker.is_some() || position.outcome == EventOutcome::Failed {
            return Ok(());
        }
        (position.outcome, position.marker) = (EventOutcome::Failed, None);
    }
}

/// Returns the last call of each caller, newest first. One principal is a separate caller for each
/// person behind it, and for each service that has called for it.
fn latest_calls(
    key_arn: &str,
    outcome: EventOutcome,
    mut uses: Vec<ResourceUse>,
) -> Vec<KeyCaller> {
    uses.sort_by_key(|used| Reverse(used.time));
    let (mut callers, mut seen) = (Vec::new(), BTreeSet::new());
    for used in uses {
        let operation = used.action.as_str().trim_start_matches("kms:");
        if used.resource.as_str() == key_arn
            && USES.iter().any(|verb| operation.starts_with(verb))
            && seen.insert((
                used.principal.clone(),
                used.person.clone(),
                used.service.clone(),
            ))
        {
            callers.push(KeyCaller {
                operation: operation.into(),
                principal: used.principal,
                person: used.person,
                service: used.service,
                time: used.time,
                failed: CallFailed(outcome == EventOutcome::Failed),
            });
        }
    }
    callers
}

/// Turns a failure into a reason, so that it does not hide the dependents too.
fn note_failure(
    call: &Call<'_>,
    page: &mut KeyUse,
    consequence: &str,
    failure: Failure,
) -> Result<(), Failure> {
    if needs_another_attempt(&failure) {
        return Err(failure);
    }
    log_failure(&failure, call.request_id, call.op.name);
    let cause = failure.refusal().message.unwrap_or_default();
    add_reason(page, format!("{consequence} {cause}"));
    Ok(())
}

/// Returns whether the server, or a throttled client, repeats the whole call after `failure`.
fn needs_another_attempt(failure: &Failure) -> bool {
    // Each service has its own exception of this name.
    !matches!(failure, Failure::Refused(_) | Failure::Internal(_))
        || failure.refusal().exception.name() == KmsException::Throttling.name()
}

fn add_reason(page: &mut KeyUse, reason: String) {
    let reasons = &mut page.incomplete_reasons.0;
    if reasons.iter().all(|known| known.as_str() != reason) {
        reasons.push(reason.into());
    }
}

fn empty_page() -> KeyUse {
    KeyUse {
        last_use: None,
        start_time: None,
        callers: KeyCallerList(Vec::new()),
        incomplete_reasons: TextList(Vec::new()),
        next_marker: None,
    }
}

#[cfg(test)]
mod tests;
