//! The one place that demands an approval. It examines the records that a call writes, and not the
//! call's operation, so no operation or API can forget the check.

use serde_json::json;
use strongroom_approval::Field;
use strongroom_audit::Value;
use strongroom_base::id::Region;
use strongroom_crypto::digest::sha256;
use strongroom_store::{Name, Table};

use super::guard::{Guard, Impact, Write};
use super::proposal::Proposal;
use super::requests::{self, Approval};
use super::{PROTECTIONS, Protection, approvers};
use crate::failure::{Cause, Failure};
use crate::identity::Caller;
use crate::operation::Op;
use crate::storage::key::KeyName;
use crate::storage::records::{ProtectionRecord, RowStateRecord};
use crate::storage::repository::{Changes, Repository};
use crate::unsealed::Core;
use crate::usage::quotas::ALIASES_PER_KEY_MAX;

/// The guards of the tables of protections and approvers. Services declare the guards of their own
/// tables.
const OWN_GUARDS: [(Table, Guard); 2] = [
    (
        PROTECTIONS,
        Guard {
            impact: ended_protection,
            version: protection_version,
        },
    ),
    (approvers::APPROVERS, Guard::new(approvers::guard)),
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
    impacts: Vec<Impact>,
    /// For each impact, the state of its resource's row, followed by the state of the row that
    /// protects the resource, if there is one.
    basis: Vec<RowStateRecord>,
    /// Whether a record has changed since the call read it, which makes its impacts meaningless.
    is_outdated: bool,
}

/// Finds the impacts of `changes` that need approval. The returned changes conflict if a resource
/// becomes protected before they are committed.
pub(crate) fn examine(
    core: &Core,
    changes: Changes,
) -> Result<(Changes, Option<Findings>), Failure> {
    let (mut findings, mut unprotected) = (Findings::default(), Vec::new());
    for (name, expect, bytes) in changes.writes() {
        for (_, guard) in guards(core).filter(|(table, _)| *table == name.table()) {
            let Some(impact) = (guard.impact)(&Write { core, name, bytes })? else {
                continue;
            };
            let id = impact.protected_id.as_deref();
            let protection = id.map(|id| Protection::of(&core.records, impact.account, id));
            match protection.transpose()? {
                Some(protection) if !protection.is_on() => unprotected.push(protection),
                protection => {
                    findings.basis.push(state_of(core, &impact.row)?);
                    if let Some(protection) = protection {
                        findings.basis.push(state_of(core, &protection.row)?);
                    }
                    findings.is_outdated |= !core.records.is_as_expected(name, expect)?;
                    findings.impacts.push(impact);
                }
            }
        }
    }
    unprotected.dedup_by(|one, other| one.row == other.row);
    let changes = unprotected
        .iter()
        .fold(changes, |changes, absent| absent.relied_on_by(changes));
    Ok((changes, Some(findings).filter(|it| !it.impacts.is_empty())))
}

/// Returns the pending approval request for `attempt`, whether or not it has enough signatures.
/// Files a new request if there is none.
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
    requests::find_or_file(core, &proposal(&attempt, &findings)?).await
}

/// Returns whether a row has changed since `state` was recorded for an approval request. Returns
/// `false` if the row cannot be read.
pub(super) fn has_changed(core: &Core, state: &RowStateRecord) -> bool {
    let components = Vec::from_iter(state.components.iter().map(|one| one.as_slice()));
    let found = guards(core).find(|(table, _)| table.number() == state.table);
    found.is_some_and(|(table, guard)| {
        let version = (guard.version)(&core.records, &Name::new(table, &components));
        version.is_ok_and(|version| version != state.version)
    })
}

/// Returns the guards of all tables. The first guard of a table decides the versions of its rows.
fn guards(core: &Core) -> impl Iterator<Item = (Table, Guard)> {
    OWN_GUARDS.into_iter().chain(core.catalog.guards())
}

fn state_of(core: &Core, row: &Name) -> Result<RowStateRecord, Failure> {
    let found = guards(core).find(|(table, _)| *table == row.table());
    let (table, guard) = found.ok_or(Cause::Invariant("a protected row has no guard"))?;
    Ok(RowStateRecord {
        table: table.number(),
        components: row.components().iter().cloned().map(Into::into).collect(),
        version: (guard.version)(&core.records, row)?,
    })
}

fn proposal(attempt: &Attempt<'_>, findings: &Findings) -> Result<Proposal, Failure> {
    let all = || findings.impacts.iter();
    let first = all().next();
    let first = first.filter(|first| all().all(|impact| impact.account == first.account));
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
    let changes = all().map(|impact| json!([impact.arn, impact.words]));
    let versions = findings.basis.iter().map(|state| &state.version);
    let mut details = labels(attempt, first)?;
    details.extend(all().flat_map(|impact| impact.details.iter().cloned()));
    let binding = json!([
        operation,
        attempt.region.as_str(),
        arguments,
        caller,
        caller_id,
        Vec::from_iter(changes),
        Vec::from_iter(versions),
    ]);
    Ok(Proposal {
        account: first.account,
        region: attempt.region.clone(),
        binding: sha256(&[binding.to_string().as_bytes()]),
        caller: caller.to_owned(),
        operation,
        resource: first.arn.clone(),
        basis: findings.basis.clone(),
        details,
        summary: Vec::from_iter(all().map(|impact| impact.words.as_str())).join(" "),
        arguments,
    })
}

/// Returns the aliases and the description of the resource of `impact`, by which approvers
/// recognize it. Returns nothing unless the resource is a KMS key.
///
/// They are not part of the request's `binding` hash. A change of either still ends the request,
/// because it rewrites the key's record, whose version is part of that hash.
fn labels(attempt: &Attempt<'_>, impact: &Impact) -> Result<Vec<Field>, Failure> {
    let Some(id) = impact.protected_id.as_ref().and_then(|id| id.parse().ok()) else {
        return Ok(Vec::new());
    };
    let records = &attempt.core.records;
    let name = KeyName {
        account: impact.account,
        region: attempt.region.clone(),
        id,
    };
    let Some(key) = records.key_record(&name)? else {
        return Ok(Vec::new());
    };
    let aliases = records.list_key_aliases(&name, None, ALIASES_PER_KEY_MAX)?;
    let mut aliases = Vec::from_iter(aliases.records.into_iter().map(|alias| alias.name));
    aliases.sort();
    Ok(vec![
        ("Aliases", aliases.join(", ")),
        ("Description", key.description),
    ])
}

/// Uses the start time of a protection as its version. The row's own version would not do, because
/// `Protection::renewed_by` rewrites the row without changing the protection.
fn protection_version(records: &Repository, row: &Name) -> Result<String, Failure> {
    let (_, record) = records.read_replaceable::<ProtectionRecord>(row)?;
    Ok(record.map_or(0, |record| record.since.0).to_string())
}

fn ended_protection(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    if !write.is_deletion() {
        return Ok(None);
    }
    let (account, id): (_, String) = (write.component(0)?, write.component(1)?);
    let record = Protection::of(&write.core.records, account, &id)?.record;
    let arn = record.as_ref().map_or(&id, |record| &record.arn).clone();
    Ok(Some(Impact {
        account,
        words: format!(
            "End the protection of {arn}. One person can then destroy it, with every key in it \
             and everything that is encrypted under it."
        ),
        row: write.name.clone(),
        details: Vec::new(),
        protected_id: Some(id),
        arn,
    }))
}
