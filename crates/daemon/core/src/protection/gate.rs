//! The one place that demands an approval. It judges the records that a call writes, and not its
//! operation, so no operation or port can forget it.

use serde_json::json;
use strongroom_audit::Value;
use strongroom_base::id::Region;
use strongroom_crypto::digest::sha256;
use strongroom_store::Table;

use super::guard::{Effect, Guard, Write};
use super::proposal::Proposal;
use super::requests::{self, Approval};
use super::{PROTECTIONS, Protection, approvers};
use crate::failure::{Cause, Failure};
use crate::identity::Caller;
use crate::operation::Op;
use crate::storage::records::Millis;
use crate::storage::repository::Changes;
use crate::unsealed::Core;

/// The guards of the tables that this module owns.
const OWN_GUARDS: [(Table, Guard); 2] = [
    (PROTECTIONS, ended_protection),
    (approvers::APPROVERS, approvers::guard),
];

/// The call that wants to commit.
pub(crate) struct Attempt<'a> {
    pub core: &'a Core,
    pub op: &'a Op,
    pub caller: &'a Caller,
    pub region: &'a Region,
    /// The recordable part of its input, which holds no secret.
    pub parameters: Option<&'a Value>,
}

/// What a commit does to protected resources.
#[derive(Default)]
pub(crate) struct Findings {
    /// Each effect, with the time at which the protection of its resource began.
    effects: Vec<(Effect, Option<Millis>)>,
    /// Whether a record has changed since the call read it, which makes its effects meaningless.
    is_outdated: bool,
}

/// Finds the effects of `changes` that need approval. The returned changes conflict if a resource
/// becomes protected before they are committed.
pub(crate) fn examine(
    core: &Core,
    changes: Changes,
) -> Result<(Changes, Option<Findings>), Failure> {
    let (mut findings, mut unprotected) = (Findings::default(), Vec::new());
    for (name, expect, bytes) in changes.writes() {
        let guards = OWN_GUARDS.into_iter().chain(core.catalog.guards());
        for (_, guard) in guards.filter(|(table, _)| *table == name.table()) {
            let Some(effect) = guard(&Write { core, name, bytes })? else {
                continue;
            };
            let id = effect.protected_id.as_deref();
            let protection = id.map(|id| Protection::of(&core.records, effect.account, id));
            match protection.transpose()? {
                Some(protection) if !protection.is_on() => unprotected.push(protection),
                protection => {
                    findings.is_outdated |= !core.records.is_as_expected(name, expect)?;
                    let since = protection.and_then(|on| on.record).map(|on| on.since);
                    findings.effects.push((effect, since));
                }
            }
        }
    }
    unprotected.dedup_by(|one, other| one.row == other.row);
    let changes = unprotected
        .iter()
        .fold(changes, |changes, absent| absent.relied_on_by(changes));
    Ok((changes, Some(findings).filter(|it| !it.effects.is_empty())))
}

/// Returns the approval of `attempt`, complete or not. If there is none, it files a request first.
pub(crate) async fn approval(
    attempt: Attempt<'_>,
    findings: Findings,
) -> Result<Approval, Failure> {
    let core = attempt.core;
    if findings.is_outdated {
        // The retry must not read the same record from a cache.
        core.records.wait_for_commits().await;
        return Err(Failure::Conflict);
    }
    requests::find_or_file(core, &proposal(&attempt, &findings.effects)?).await
}

fn proposal(
    attempt: &Attempt<'_>,
    effects: &[(Effect, Option<Millis>)],
) -> Result<Proposal, Failure> {
    let all = || effects.iter().map(|(effect, _)| effect);
    let first = all().next();
    let first = first.filter(|first| all().all(|effect| effect.account == first.account));
    let first = first.ok_or(Cause::Invariant("a change needs two accounts' approval"))?;

    let arguments = attempt.parameters.map(serde_json::to_value).transpose();
    let arguments = arguments.map_err(|_| Cause::Encoding("the arguments of a call"))?;
    let mut arguments = arguments.unwrap_or_else(|| json!({}));
    // Some SDKs send the entries of a map in a random order.
    arguments.sort_all_objects();

    // Terraform and the SDKs invent a session name for each run, and a caller can choose any. An
    // approval therefore belongs to the role, by its unique ID.
    let caller = attempt.caller.principal_arn();
    let caller_id = attempt.caller.user_id.split(':').next();
    let operation = format!("{}:{}", attempt.op.service.action_prefix, attempt.op.name);
    let states = effects.iter().map(|(effect, since)| {
        let since = since.map(|since| since.0);
        json!([effect.arn, effect.version, effect.words, since])
    });
    let binding = json!([
        operation,
        attempt.region.as_str(),
        arguments,
        caller,
        caller_id,
        Vec::from_iter(states),
    ]);
    Ok(Proposal {
        account: first.account,
        region: attempt.region.clone(),
        binding: sha256(&[binding.to_string().as_bytes()]),
        caller: caller.to_owned(),
        operation,
        resource: first.arn.clone(),
        version: first.version.clone(),
        summary: Vec::from_iter(all().map(|effect| effect.words.as_str())).join(" "),
        arguments,
    })
}

fn ended_protection(write: &Write<'_>) -> Result<Option<Effect>, Failure> {
    if write.bytes.is_some() {
        return Ok(None);
    }
    let (account, id): (_, String) = (write.component(0)?, write.component(1)?);
    let record = Protection::of(&write.core.records, account, &id)?.record;
    let arn = record.as_ref().map_or(&id, |record| &record.arn).clone();
    Ok(Some(Effect {
        account,
        words: format!(
            "End the protection of {arn}. One person can then destroy it, with every key in it \
             and everything that is encrypted under it."
        ),
        version: record.map_or(0, |record| record.since.0).to_string(),
        protected_id: Some(id),
        arn,
    }))
}
