//! Creates the successor, and gives it the access of the former key.

use serde_json::{Value, json};
use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_aws::time::iso8601;
use strongroom_base::id::KeyId;
use strongroom_core::dependents::policies::extend_to_successor;
use strongroom_core::dependents::succession::Succession;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::protection::Protection;
use strongroom_core::request::direct::Request;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_core::storage::records::{KeyState, PolicyKind};

use super::access::{self, Access, Grants};
use super::changes::{self, Change, Outcome};
use super::{Replacement, alias_conditions, callers, keys};

/// Does a part of the handover. A dry run has already `checked` that many changes.
pub(super) async fn advance(
    run: &mut Replacement<'_>,
    checked: usize,
    confirmed: Option<&str>,
) -> Result<Outcome, Failure> {
    let _guard = run.lock().await?;
    let (call, former) = (run.call, &*run.former.clone());
    let is_first = run.is_rehearsal && checked == 0;
    if is_first {
        note_relatives(run)?;
        // Moved values count as new key material, which a hold can refuse.
        if let Err(restriction) = call.core.records.check(Activity::AddMaterial) {
            run.add_failure(
                "the server, which may be on hold until an operator resumes it",
                restriction.into(),
            )?;
        }
    }
    let is_checked = run.is_rehearsal || run.has(|record| record.has_aliases);
    if !is_checked && callers::report_unreadable_log(run)? {
        return Ok(Outcome::Failed);
    }
    if run.is_handed_over() {
        return Ok(protect(run, checked).await?.unwrap_or(Outcome::Finished));
    }
    let name = successor_name(run);
    let access = Access::read(call, former, &name).await?;
    confirm(run, &access, &name, confirmed, is_first)?;
    if !run.has(|record| record.has_access) {
        if access.has_hidden_mentions {
            run.add_problem(
                "An IAM policy or tag that you may not read names the key. Ask an IAM \
                 administrator to replace the key.",
            );
            return Ok(Outcome::Failed);
        }
        if checked == 0 && alias_conditions::report(run, &access)? && !run.is_rehearsal {
            return Ok(Outcome::Failed);
        }
        if is_first {
            describe(run, &access, &name);
        }
        if run.successor.is_none() && checked == 0 {
            Box::pin(create(run, &access, &name)).await?;
        }
        let was_protected = is_protected(run, &name)?;
        if is_replicated(run, &name)? || lacks_guardrail(run, &name)? {
            return Ok(Outcome::Failed);
        }
        let differences = differences(run, &access, &name).await?;
        let outcome = changes::apply(run, &differences, checked).await?;
        if outcome != Outcome::Finished {
            return Ok(outcome);
        }
        if let Some(outcome) = protect(run, checked).await? {
            return Ok(outcome);
        }
        // Somebody else can have changed the successor since the comparison, and then protected it.
        if !was_protected && is_protected(run, &name)? {
            return Ok(Outcome::Unfinished(checked));
        }
    }
    run.update(|record| record.has_access = true).await?;
    Ok(Outcome::Finished)
}

/// Protects the successor of a protected key, and returns the outcome unless the handover can go on.
///
/// It follows the copying of the access, which would otherwise need approval, and precedes the
/// move of any data. The next round compares the keys again, and so finds any change that somebody
/// made to the successor while it was unprotected.
async fn protect(run: &mut Replacement<'_>, checked: usize) -> Result<Option<Outcome>, Failure> {
    let successor = run.successor.as_ref().map(|(key, _)| key.clone());
    let has_protection = |key: &Key| is_protected(run, &key.name);
    if !has_protection(&run.former)? || successor.as_deref().map_or(Ok(false), has_protection)? {
        return Ok(None);
    }
    let Some(successor) = successor.filter(|_| !run.is_rehearsal) else {
        run.add(Type::Step, "Protect the new key, like the former one.");
        return Ok(None);
    };
    let request = Request::new(
        "strongroom",
        "ProtectKey",
        json!({ "KeyId": successor.arn }),
    );
    Ok(Some(match request.send(run.call, false).await {
        Ok(_) => Outcome::Unfinished(checked),
        Err(failure) => {
            run.add_failure("the protection of the new key", failure)?;
            Outcome::Failed
        }
    }))
}

fn is_protected(run: &Replacement<'_>, key: &KeyName) -> Result<bool, Failure> {
    Ok(Protection::of_key(&run.call.core.records, key)?.is_on())
}

/// Says which replacement this is, because the two keys of one are easily confused.
fn note_relatives(run: &mut Replacement<'_>) -> Result<(), Failure> {
    let (records, id) = (&run.call.core.records, &run.former.name.id);
    let text = if let Some((key, record)) = &run.successor {
        format!(
            "This continues the replacement of {id} that began at {}. To replace its successor \
             instead, name {}.",
            iso8601(record.began.into()),
            key.name.id
        )
    } else if let Some(earlier) = Succession::to_key(records, &run.former.arn)?
        && let Some(key) = records.key(&earlier.record.former)?
        && key.state() == KeyState::Enabled
    {
        format!(
            "{id} has itself replaced {}, which is still enabled. To continue that replacement \
             instead, name that key.",
            key.name.id
        )
    } else {
        return Ok(());
    };
    run.add(Type::Note, text);
    Ok(())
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
}

/// Returns the name of the successor, or a new one if that does not exist yet.
pub(super) fn successor_name(run: &Replacement<'_>) -> KeyName {
    if let Some((key, _)) = &run.successor {
        return key.name.clone();
    }
    let (former, random) = (&run.former, &*run.call.core.env.random);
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
    let input = json!({
        "Description": former.record.description,
        "MultiRegion": former.record.multi_region.is_some(),
        "Policy": (former.record.policy != PolicyKind::Default).then(|| policy_for(access, former, name)),
        "Tags": (!access.tags.is_empty()).then_some(&access.tags),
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
        let record = Succession {
            former: former.name.clone(),
            successor: name.clone(),
            began: call.core.env.clock.now().into(),
            is_compromised: run.is_compromised,
            has_access: false,
            has_aliases: false,
        };
        let records = &call.core.records;
        records.commit(record.changes(records)?).await?;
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

/// A replica has its own policy and grants, which nobody has compared, confirmed or approved.
fn is_replicated(run: &mut Replacement<'_>, successor: &KeyName) -> Result<bool, Failure> {
    let key = run.call.core.records.key(successor)?;
    if !key.is_some_and(|key| key.has_replicas() || key.is_replica()) {
        return Ok(false);
    }
    let text = format!(
        "Somebody has replicated the new key, and a replica could decrypt the moved data under its \
         own policy. Run `strongroom key disable {}`, and repeat the replacement, which then creates \
         another key.",
        successor.id
    );
    run.add_problem(text);
    Ok(true)
}

/// Only an operator can change a guardrail, and only once the successor has an ID.
fn lacks_guardrail(run: &mut Replacement<'_>, successor: &KeyName) -> Result<bool, Failure> {
    let guardrail = access::guardrail(run.call)?;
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

/// Returns what the successor still lacks, or has in excess. A dry run returns everything.
///
/// While IAM's policies differ, it returns only those, because the caller's own access to the
/// successor can depend on them.
async fn differences<'c>(
    run: &Replacement<'_>,
    access: &'c Access,
    successor: &KeyName,
) -> Result<Vec<Change<'c>>, Failure> {
    let (call, former, key) = (run.call, &*run.former, run.destination());
    let policies = access
        .mentions
        .iter()
        .filter(|(_, mention)| !mention.is_setting());
    let mut all = changes::of_mentions(policies, &former.name, successor);
    if !all.is_empty() && !run.is_rehearsal {
        return Ok(all);
    }
    let status = access::read(call, "GetKeyRotationStatus", former).await?;
    let has_rotation = !run.is_rehearsal && key.record.rotation.is_some();
    if let Some(days) = status.get("RotationPeriodInDays").filter(|_| !has_rotation) {
        let input = json!({ "KeyId": key.arn, "RotationPeriodInDays": days });
        all.push(Change::Key("the rotation", "EnableKeyRotation", input));
    }
    let mut copies = Grants::new();
    if !run.is_rehearsal {
        copies = access::grants(call, &key).await?;
        // The former key can have changed while the replacement was interrupted.
        all.extend(tag_differences(
            &access.tags,
            &access::tags(call, &key).await?,
            &key,
        ));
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
    Ok(all)
}

fn tag_differences(wanted: &[Value], present: &[Value], key: &Key) -> Vec<Change<'static>> {
    let is_wanted = |name: &&Value| wanted.iter().any(|tag| tag.get("TagKey") == Some(name));
    let names = present.iter().filter_map(|tag| tag.get("TagKey"));
    let removed = Vec::from_iter(names.filter(|name| !is_wanted(name)));
    let added = Vec::from_iter(wanted.iter().filter(|tag| !present.contains(tag)));
    let lists = [
        ("UntagResource", "TagKeys", removed),
        ("TagResource", "Tags", added),
    ];
    let needed = lists.into_iter().filter(|(.., list)| !list.is_empty());
    let change = |(operation, member, list): (_, &str, Vec<&Value>)| {
        Change::Key(
            "the tags",
            operation,
            json!({ "KeyId": key.arn, member: list }),
        )
    };
    needed.map(change).collect()
}
