//! Judges a change of permissions by the policies that its principal had, and will have.

use strongroom_audit::Value;
use strongroom_core::harm::{Description, Subject, inline_policy, quote};
use strongroom_core::identity::{Document, Holder, PolicyName, managed_with_arn, policy_with_arn};
use strongroom_core::storage::repository::Repository;

use super::Finding;
use super::administrators::Principal;

/// Describes a change of policies or groups that makes an administrator. A policy that administers
/// counts even behind a boundary or a Deny, because another principal's change can lift those.
pub(super) fn promotion(subject: &Subject<'_>, records: &Repository) -> Finding {
    let (kind, name) = holder(subject);
    let Some(before) = Principal::find(subject, records, kind, name)? else {
        return Ok(None);
    };
    let (operation, mut after) = (subject.operation(), before.clone());
    let parameter = |name: &str| subject.parameter(name).unwrap_or_default();
    let command = |words: &str, option: &str, value: &str| {
        subject.aws(words, &[(&format!("{kind}-name"), name), (option, value)])
    };
    let is_own = |document: &Document| kind != "user" || matches!(document.holder, Holder::User(_));
    let (group, arn, inline) = (
        parameter("groupName"),
        parameter("policyArn"),
        parameter("policyName"),
    );
    let is_attached = |document: &Document| {
        is_own(document)
            && matches!(&document.name, PolicyName::Managed(known) if known.eq_ignore_ascii_case(arn))
    };
    let (given, undo) = match operation {
        "AddUserToGroup" => {
            let members = Principal::find(subject, records, "group", group)?;
            let undo = command("iam remove-user-from-group", "group-name", group);
            (
                members.map(|members| members.identity).unwrap_or_default(),
                Some(undo),
            )
        }
        "RemoveUserFromGroup" => {
            after.identity.retain(
                |document| !matches!(&document.holder, Holder::Group(known) if known.eq_ignore_ascii_case(group)),
            );
            (
                Vec::new(),
                Some(command("iam add-user-to-group", "group-name", group)),
            )
        }
        _ if operation.starts_with("Attach") => {
            if before.identity.iter().any(is_attached) {
                return Ok(None);
            }
            let policy = managed_with_arn(records, &before.root, arn)?;
            let text = policy
                .as_ref()
                .map(|policy| policy.document())
                .transpose()?;
            let undo = command(&format!("iam detach-{kind}-policy"), "policy-arn", arn);
            (Vec::from_iter(text.map(unsaved)), Some(undo))
        }
        _ if operation.starts_with("Detach") => {
            after.identity.retain(|document| !is_attached(document));
            let undo = command(&format!("iam attach-{kind}-policy"), "policy-arn", arn);
            (Vec::new(), Some(undo))
        }
        _ => {
            let is_replaced = |document: &mut Document| {
                is_own(document)
                    && matches!(&document.name, PolicyName::Inline(known) if known.eq_ignore_ascii_case(inline))
            };
            let former = after.identity.extract_if(.., is_replaced).next();
            let line = inline_policy(parameter("policyDocument"));
            // Deployments save the same policy again and again.
            if line.is_some()
                && line
                    == former
                        .as_ref()
                        .and_then(|former| inline_policy(&former.text))
            {
                return Ok(None);
            }
            // Deleting a policy that existed would also remove what it allowed before.
            let undo = match former {
                Some(former) => inline_policy(&former.text).map(|document| {
                    let put = command(&format!("iam put-{kind}-policy"), "policy-name", inline);
                    format!("{put} --policy-document={}", quote(&document))
                }),
                None => Some(command(
                    &format!("iam delete-{kind}-policy"),
                    "policy-name",
                    inline,
                )),
            };
            let given = operation
                .starts_with("Put")
                .then(|| unsaved(parameter("policyDocument")));
            (Vec::from_iter(given), undo)
        }
    };
    after.identity.extend(given.iter().cloned());
    let is_promoted = before.holding(given).administers_directly()
        || after.administers(records)? && !before.administers(records)?;
    let sentence = format!("The {kind} {name} can now administer the account.");
    Ok(is_promoted.then(|| Description::new(sentence, undo)))
}

/// As [`lost_boundary`], for a principal whose policies administer the account.
pub(super) fn unbound_administrator(subject: &Subject<'_>, records: &Repository) -> Finding {
    let (kind, name) = holder(subject);
    match Principal::find(subject, records, kind, name)? {
        Some(principal) if principal.could_administer(records)? => lost_boundary(subject, records),
        _ => Ok(None),
    }
}

/// Describes the removal or replacement of a permissions boundary.
pub(super) fn lost_boundary(subject: &Subject<'_>, records: &Repository) -> Finding {
    let (kind, name) = holder(subject);
    let boundary = Principal::find(subject, records, kind, name)?.and_then(|found| found.boundary);
    let Some(PolicyName::Managed(former)) = boundary.map(|document| document.name) else {
        return Ok(None);
    };
    let event = match subject.parameter("permissionsBoundary") {
        Some(new) if new.eq_ignore_ascii_case(&former) => return Ok(None),
        Some(_) => "replaced",
        None => "removed",
    };
    Ok(Some(Description::new(
        format!("The permissions boundary of the {kind} {name} was {event}."),
        subject.aws(
            &format!("iam put-{kind}-permissions-boundary"),
            &[
                (&format!("{kind}-name"), name),
                ("permissions-boundary", &former),
            ],
        ),
    )))
}

/// Describes a new default version of a managed policy that makes its holders administrators, or
/// that no longer keeps them from it as their boundary.
pub(super) fn new_version(subject: &Subject<'_>, records: &Repository) -> Finding {
    let arn = subject.parameter("policyArn").unwrap_or_default();
    let anybody = Principal::anybody(subject);
    let Some(policy) = policy_with_arn(records, &anybody.root, arn)? else {
        return Ok(None);
    };
    let policy = &policy.record;
    let version = |id: &str| {
        let mut versions = policy.versions.iter();
        let found = versions.find(|version| id == format!("v{}", version.number));
        found.map(|version| version.document.as_str())
    };
    let former = format!("v{}", policy.default_version);
    let document = match subject.parameter("versionId") {
        Some(id) => version(id),
        None => subject
            .parameter("policyDocument")
            .filter(|_| subject.value("setAsDefault") == Some(&Value::Bool(true))),
    };
    let Some(document) = document.filter(|_| policy.attachments > 0 || policy.boundaries > 0)
    else {
        return Ok(None);
    };
    let (new, old) = (
        anybody.holding(vec![unsaved(document)]),
        anybody.holding(Vec::from_iter(version(&former).map(unsaved))),
    );
    let is_widened =
        new.administers_directly() || new.administers(records)? && !old.administers(records)?;
    let name = &policy.entity.name;
    let sentence = match policy.attachments {
        0 => format!(
            "The boundary {name} no longer keeps its holders from administering the account."
        ),
        _ => format!("The holders of the policy {name} can now administer the account."),
    };
    let options = [("policy-arn", arn), ("version-id", former.as_str())];
    Ok(is_widened.then(|| {
        Description::new(
            sentence,
            subject.aws("iam set-default-policy-version", &options),
        )
    }))
}

/// Returns the kind and name of the user, group or role whose permissions change.
fn holder<'s>(subject: &'s Subject<'_>) -> (&'static str, &'s str) {
    let mut kinds = ["user", "group", "role"].into_iter();
    let found = kinds.find_map(|kind| Some((kind, subject.parameter(&format!("{kind}Name"))?)));
    found.unwrap_or_default()
}

/// Only the text of a document decides, so its name and holder are arbitrary.
fn unsaved(text: &str) -> Document {
    Document {
        name: PolicyName::Session,
        holder: Holder::Session,
        text: text.to_owned(),
    }
}
