//! Creates the successor, gives it the access of the former key, and then moves the aliases.
//!
//! INVARIANT: no alias moves until all access is copied, so that a failure interrupts no caller.

use serde_json::{Value, json};
use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_aws::time::iso8601;
use strongroom_base::id::KeyId;
use strongroom_core::call::Call;
use strongroom_core::dependents::policies::extend_to_successor;
use strongroom_core::dependents::resolve_key;
use strongroom_core::dependents::succession::Succession;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request::direct::{Request, require_unchanged};
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_core::storage::records::PolicyKind;
use strongroom_core::threads::locks::LockClass;

use super::access::{self, Access, Grants};
use super::sweep::Sweep;
use super::{RETRY_PAUSE, Replacement, Stage, is_transient, keys};
use crate::team::key_mentions::Mention;

/// Serializes the handovers of a key, by its ARN.
const LOCK: LockClass = LockClass("strongroom:replacement");
const BY_ALIAS_REMEDY: &str =
    "Also name the former key's ARN in that statement, until its data has moved.";

/// One call that the successor still needs.
enum Change<'c> {
    /// Its subject, its operation of KMS and its input.
    Key(&'static str, &'static str, Value),
    Mention(&'c str, &'c Mention, String),
    Alias(&'c str),
}

/// Returns the next stage, or `None` if a failure ends the replacement before the aliases have moved.
pub(super) async fn advance(
    run: &mut Replacement<'_>,
    checked: usize,
    confirmed: Option<&str>,
) -> Result<Option<Stage>, Failure> {
    let (call, former) = (run.call, &*run.former.clone());
    let _guard = call.kms.locks.write(LOCK, &former.arn).await;
    run.successor = keys::successor(call, former)?;
    run.is_compromised |= run
        .successor
        .as_ref()
        .is_some_and(|(_, it)| it.is_compromised);
    let is_first = run.is_rehearsal && checked == 0;
    if let Some((key, record)) = run.successor.clone().filter(|_| is_first) {
        run.add(Type::Note, format!(
            "This continues the replacement of {} that began at {}. To replace its successor instead, name {}.",
            former.name.id, iso8601(record.began.into()), key.name.id
        ));
    }
    let finished = Some(Stage::Redirect(Sweep::default()));
    if run.is_handed_over() {
        return Ok(finished);
    }
    let name = run
        .successor
        .as_ref()
        .map_or_else(|| new_name(call, former), |(key, _)| key.name.clone());
    let access = Access::read(call, former, &name).await?;
    confirm(run, &access, &name, confirmed, is_first)?;
    if run
        .successor
        .as_ref()
        .is_some_and(|(_, record)| record.has_taken_over)
    {
        return record(run, &name, true).await.map(|()| finished);
    }
    if access.has_hidden_mentions {
        run.add_problem(
            "An IAM policy or tag that you may not read names the key. Ask an IAM administrator to replace it.",
        );
        return Ok(None);
    }
    if is_first {
        describe(run, &access, &name);
    }
    if run.successor.is_none() && checked == 0 {
        Box::pin(create(run, &access, &name)).await?;
    }
    if lacks_guardrail(run, &name)? {
        return Ok(None);
    }
    let changes = changes(run, &access, &name).await?;
    let skipped = if run.is_rehearsal { checked } else { 0 };
    let mut has_failed = false;
    for (index, change) in changes.iter().enumerate().skip(skipped) {
        if has_failed && !run.is_rehearsal && change.redirects_callers() {
            return Ok(None);
        }
        match Box::pin(change.apply(run)).await {
            Ok(()) => {}
            Err(failure) if is_transient(&failure) && !has_failed => {
                tokio::time::sleep(RETRY_PAUSE).await;
                return Ok(Some(Stage::Handover(index)));
            }
            Err(failure) => {
                has_failed = true;
                run.add_failure(change.subject(), failure)?;
            }
        }
        if !run.has_time() {
            return Ok((run.is_rehearsal || !has_failed).then_some(Stage::Handover(index + 1)));
        }
    }
    if !run.is_rehearsal && !changes.is_empty() {
        // Only a look that finds no difference ends the handover.
        return Ok((!has_failed).then_some(Stage::Handover(0)));
    }
    record(run, &name, true).await.map(|()| finished)
}

impl Change<'_> {
    fn subject(&self) -> &str {
        match self {
            Self::Key(subject, ..) => subject,
            Self::Mention(subject, ..) | Self::Alias(subject) => subject,
        }
    }

    fn redirects_callers(&self) -> bool {
        match self {
            Self::Key(..) => false,
            Self::Mention(_, mention, _) => mention.is_setting(),
            Self::Alias(_) => true,
        }
    }

    async fn apply(&self, run: &Replacement<'_>) -> Result<(), Failure> {
        let (call, former) = (run.call, &run.former);
        match self {
            Self::Key(_, operation, input) => {
                let request = Request::new("kms", operation, input.clone());
                request.send(call, run.is_rehearsal).await.map(drop)
            }
            Self::Mention(_, mention, text) => mention.save(call, text, run.is_rehearsal).await,
            Self::Alias(alias) => {
                let names_former = || {
                    let key =
                        resolve_key(call.kms, former.name.account, &former.name.region, alias)?;
                    require_unchanged(key.is_some_and(|key| key.name == former.name))
                };
                let input = json!({ "AliasName": alias, "TargetKeyId": run.destination().arn });
                let request = Request {
                    precondition: Some(&names_former),
                    ..Request::new("kms", "UpdateAlias", input)
                };
                request.send(call, run.is_rehearsal).await.map(drop)
            }
        }
    }
}

/// Shows the access to a compromised key in a dry run, and otherwise requires that it was shown.
fn confirm(
    run: &mut Replacement<'_>,
    access: &Access,
    successor: &KeyName,
    confirmed: Option<&str>,
    is_first: bool,
) -> Result<(), Failure> {
    if !run.is_compromised {
        return Ok(());
    }
    let lines = access.describe(&run.former.name, successor);
    let digest = access::digest(&lines);
    if is_first {
        lines
            .into_iter()
            .for_each(|line| run.add(Type::Access, line));
        run.access_digest = Some(digest);
    } else if !run.is_rehearsal && confirmed != Some(&digest) {
        let message = "The access to the key is not the one that was confirmed. Review the plan again, \
                       and pass its AccessDigest.";
        return Err(refuse_with(KmsException::Validation, message));
    }
    Ok(())
}

fn describe(run: &mut Replacement<'_>, access: &Access, successor: &KeyName) {
    if run.successor.is_none() {
        run.add(
            Type::Step,
            "Create a key with the same key policy, tags and rotation.",
        );
    }
    for (label, mention) in &access.mentions {
        if mention.updated(&run.former.name, successor).is_some() {
            run.add(Type::Step, format!("Name the new key in {label}."));
        }
    }
    if !access.grants.is_empty() {
        run.add(
            Type::Step,
            format!("Copy its grants ({}).", access.grants.len()),
        );
    }
    for alias in &access.aliases {
        run.add(Type::Step, format!("Move {alias} to the new key."));
    }
    for label in access.by_alias() {
        let text = format!(
            "The callers of {label}: it selects keys with kms:ResourceAliases, so it stops applying \
             to the former key when the alias moves."
        );
        run.add_with(Type::FailingCaller, text, Some(BY_ALIAS_REMEDY));
    }
}

fn new_name(call: &Call<'_>, former: &Key) -> KeyName {
    let random = &*call.kms.env.random;
    let id = match former.record.multi_region {
        Some(_) => KeyId::generate_multi_region(random),
        None => KeyId::generate(random),
    };
    KeyName {
        id,
        ..former.name.clone()
    }
}

async fn create(run: &mut Replacement<'_>, access: &Access, name: &KeyName) -> Result<(), Failure> {
    let (call, former) = (run.call, &*run.former.clone());
    let tags = access::list(call, "ListResourceTags", "Tags", former).await?;
    let input = json!({
        "Description": former.record.description,
        "MultiRegion": former.record.multi_region.is_some(),
        "Policy": (former.record.policy != PolicyKind::Default).then(|| policy_for(access, former, name)),
        "Tags": (!tags.is_empty()).then_some(tags),
    });
    let request = || Request {
        key_id: Some(name.id.clone()),
        ..Request::new("kms", "CreateKey", input.clone())
    };
    match request().send(call, true).await {
        Err(failure) if run.is_rehearsal => return run.add_failure("the new key", failure),
        result => drop(result?),
    }
    if !run.is_rehearsal {
        record(run, name, false).await?;
        request().send(call, false).await?;
        run.successor = keys::successor(call, former)?;
        run.successor
            .as_ref()
            .ok_or(Cause::Inconsistent("a new key is missing"))?;
    }
    Ok(())
}

fn policy_for(access: &Access, former: &Key, successor: &KeyName) -> String {
    let document = access.policy.to_string();
    extend_to_successor(&document, &former.name, successor).unwrap_or(document)
}

/// Only an operator can change a guardrail, and only once the successor has an ID.
fn lacks_guardrail(run: &mut Replacement<'_>, successor: &KeyName) -> Result<bool, Failure> {
    let account = run.call.kms.records.account(&successor.account)?;
    let guardrail = account.and_then(|stored| stored.record.guardrail);
    if guardrail
        .and_then(|text| extend_to_successor(&text, &run.former.name, successor))
        .is_none()
    {
        return Ok(false);
    }
    if run.successor.is_none() {
        let text = "The account's guardrail names the key, so the replacement pauses after it has \
                    created the new key, until an operator has added that to the guardrail.";
        run.add(Type::Note, text);
        return Ok(false);
    }
    run.add_problem(format!(
        "The account's guardrail names the former key. Ask an operator to add {} beside it with \
         `strongroom account guardrail set`.",
        successor.arn()
    ));
    Ok(true)
}

/// Returns the differences between the two keys, with those that redirect callers last.
///
/// While IAM's policies differ, it returns only those, because the caller's own access to the
/// successor can depend on them. A dry run then imagines the rest.
async fn changes<'c>(
    run: &Replacement<'_>,
    access: &'c Access,
    successor: &KeyName,
) -> Result<Vec<Change<'c>>, Failure> {
    let (call, former, key) = (run.call, &*run.former, run.destination());
    let mut all = Vec::from_iter(access.mentions.iter().filter_map(|(label, mention)| {
        Some(Change::Mention(
            label,
            mention,
            mention.updated(&former.name, successor)?,
        ))
    }));
    let lacks_policies = !all.iter().all(Change::redirects_callers);
    if lacks_policies && !run.is_rehearsal {
        all.retain(|change| !change.redirects_callers());
        return Ok(all);
    }
    let status = access::read(call, "GetKeyRotationStatus", former).await?;
    let has_rotation = run.successor.is_some() && key.record.rotation.is_some();
    if let Some(days) = status.get("RotationPeriodInDays").filter(|_| !has_rotation) {
        let input = json!({ "KeyId": key.arn, "RotationPeriodInDays": days });
        all.push(Change::Key("the rotation", "EnableKeyRotation", input));
    }
    let mut copies = Grants::new();
    if run.successor.is_some() && !lacks_policies {
        copies = access::grants(call, &key).await?;
        // The former key can have changed while the replacement was interrupted.
        let policy = policy_for(access, former, successor);
        if policy.parse().ok() != Some(access::policy(call, &key).await?) {
            let input = json!({ "KeyId": key.arn, "Policy": policy });
            all.push(Change::Key("the key policy", "PutKeyPolicy", input));
        }
    }
    for (_, ids) in copies
        .iter()
        .filter(|(terms, _)| !access.grants.contains_key(*terms))
    {
        let revocation = |id| {
            Change::Key(
                "a grant",
                "RevokeGrant",
                json!({ "KeyId": key.arn, "GrantId": id }),
            )
        };
        all.extend(ids.iter().map(revocation));
    }
    for terms in access
        .grants
        .keys()
        .filter(|terms| !copies.contains_key(*terms))
    {
        let mut input: serde_json::Map<_, _> = serde_json::from_str(terms).unwrap_or_default();
        input.insert("KeyId".to_owned(), key.arn.as_str().into());
        all.push(Change::Key("a grant", "CreateGrant", input.into()));
    }
    all.extend(access.aliases.iter().map(|alias| Change::Alias(alias)));
    all.sort_by_key(Change::redirects_callers);
    Ok(all)
}

async fn record(
    run: &mut Replacement<'_>,
    successor: &KeyName,
    has_taken_over: bool,
) -> Result<(), Failure> {
    if run.is_rehearsal {
        return Ok(());
    }
    let kms = run.call.kms;
    let began = run.successor.as_ref().map(|(_, record)| record.began);
    let new = Succession {
        former: run.former.name.clone(),
        successor: successor.clone(),
        began: began.unwrap_or_else(|| kms.env.clock.now().into()),
        is_compromised: run.is_compromised,
        has_taken_over,
    };
    kms.records.commit(new.changes(&kms.records)?).await?;
    if let Some((_, record)) = &mut run.successor {
        *record = new;
    }
    Ok(())
}
