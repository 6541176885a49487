//! The commands that reverse a change of a user, group, role or policy.

use strongroom_core::harm::reach::Account;
use strongroom_core::harm::{Subject, inline_policy};
use strongroom_core::identity::{PolicyName, Uncommitted};
use strongroom_core::storage::records::{EntityKind, PoliciesRecord, TagRecord};
use strongroom_core::storage::repository::EntityName;
use strongroom_policy::Grammar;

/// A trust policy that admits nobody.
const CLOSED_TRUST: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}"#;

/// Returns the command that reverses the call.
pub(super) fn of_change(subject: &Subject<'_>) -> Option<String> {
    let (kind, name) = holder(subject);
    let command = |words: &str, options: &[(&str, &str)]| {
        let holder = format!("{kind}-name");
        let all = [&[(holder.as_str(), name)][..], options].concat();
        Some(subject.aws(&format!("iam {words}"), &all))
    };
    let given =
        |option: &'static str, parameter: &str| Some([(option, subject.parameter(parameter)?)]);
    match subject.operation() {
        "AddUserToGroup" => command("remove-user-from-group", &given("group-name", "groupName")?),
        "RemoveUserFromGroup" => command("add-user-to-group", &given("group-name", "groupName")?),
        "CreateUser" => command("delete-user", &[]),
        "CreateRole" | "UpdateAssumeRolePolicy" => former_trust(subject),
        "CreatePolicyVersion" | "SetDefaultPolicyVersion" => former_version(subject),
        "UpdateUser" => former_name(subject),
        "TagUser" | "TagRole" | "UntagUser" | "UntagRole" => former_tags(subject),
        other if other.ends_with("PermissionsBoundary") => match former_boundary(subject)? {
            Some(PolicyName::Managed(former)) => command(
                &format!("put-{kind}-permissions-boundary"),
                &[("permissions-boundary", &former)],
            ),
            _ => command(&format!("delete-{kind}-permissions-boundary"), &[]),
        },
        other if other.starts_with("Attach") => command(
            &format!("detach-{kind}-policy"),
            &given("policy-arn", "policyArn")?,
        ),
        other if other.starts_with("Detach") => command(
            &format!("attach-{kind}-policy"),
            &given("policy-arn", "policyArn")?,
        ),
        _ => {
            let (inline, (policies, _)) = (subject.parameter("policyName")?, stored(subject)?);
            let option = ("policy-name", inline);
            // Deleting a policy that existed would also remove what it allowed before.
            match policies
                .inline
                .iter()
                .find(|one| one.name.eq_ignore_ascii_case(inline))
            {
                Some(former) => command(
                    &format!("put-{kind}-policy"),
                    &[
                        option,
                        ("policy-document", &inline_policy(&former.document)?),
                    ],
                ),
                None => command(&format!("delete-{kind}-policy"), &[option]),
            }
        }
    }
}

/// Returns the command that gives a role its former trust policy, or closes a new one.
fn former_trust(subject: &Subject<'_>) -> Option<String> {
    let name = subject.parameter("roleName")?;
    let entity = EntityName::new(subject.record.account, name);
    let policy = match subject.core?.records.role(&entity).ok()? {
        Some(role) => subject.shown_policy(&role.record.trust, Grammar::Trust)?,
        None => CLOSED_TRUST.to_owned(),
    };
    Some(subject.aws(
        "iam update-assume-role-policy",
        &[("role-name", name), ("policy-document", &policy)],
    ))
}

/// Returns the kind and name of the user, group or role whose permissions change.
pub(super) fn holder<'s>(subject: &'s Subject<'_>) -> (&'static str, &'s str) {
    let mut kinds = ["user", "group", "role"].into_iter();
    let found = kinds.find_map(|kind| Some((kind, subject.parameter(&format!("{kind}Name"))?)));
    found.unwrap_or_default()
}

/// Returns the boundary of the [`holder`] before the change, or `None` if that is unreadable.
fn former_boundary(subject: &Subject<'_>) -> Option<Option<PolicyName>> {
    let (account, (kind, name)) = (Account::of(subject)?, holder(subject));
    let kind = match kind {
        "user" => EntityKind::User,
        _ => EntityKind::Role,
    };
    let holder = account.member(kind, &EntityName::new(account.id, name));
    Some(holder.ok()??.policies.boundary.map(|named| named.name))
}

fn former_version(subject: &Subject<'_>) -> Option<String> {
    let arn = subject.parameter("policyArn")?;
    let name = EntityName::new(subject.record.account, arn.rsplit('/').next()?);
    let policy = subject.core?.records.managed_policy(&name).ok()??;
    let version = format!("v{}", policy.record.default_version);
    let options = [("policy-arn", arn), ("version-id", version.as_str())];
    Some(subject.aws("iam set-default-policy-version", &options))
}

fn former_name(subject: &Subject<'_>) -> Option<String> {
    let name = subject.parameter("userName")?;
    let entity = EntityName::new(subject.record.account, name);
    let user = subject.core?.records.user(&entity).ok()??;
    let options = [
        (
            "user-name",
            subject.parameter("newUserName").unwrap_or(name),
        ),
        ("new-user-name", user.record.entity.name.as_str()),
        ("new-path", user.record.entity.path.as_str()),
    ];
    Some(subject.aws("iam update-user", &options))
}

fn former_tags(subject: &Subject<'_>) -> Option<String> {
    let ((kind, name), (_, old)) = (holder(subject), stored(subject)?);
    let written = Uncommitted::of(subject.changes?).ok()?;
    let of_user = written.users.first().map(|user| &user.record.tags);
    let new = of_user.or(written.roles.first().map(|role| &role.record.tags))?;
    subject.former_tags(
        [&old, new],
        [&format!("iam untag-{kind}"), &format!("iam tag-{kind}")],
        &[(&format!("{kind}-name"), name)],
        ["Key", "Value"],
    )
}

/// Returns the policies and tags of the [`holder`] before the change.
fn stored(subject: &Subject<'_>) -> Option<(PoliciesRecord, Vec<TagRecord>)> {
    let (account, (kind, name)) = (Account::of(subject)?, holder(subject));
    let (records, name) = (account.records, EntityName::new(account.id, name));
    Some(match kind {
        "user" => {
            let user = records.user(&name).ok()??;
            (user.record.policies.clone(), user.record.tags.clone())
        }
        "role" => {
            let role = records.role(&name).ok()??;
            (role.record.policies.clone(), role.record.tags.clone())
        }
        _ => (
            records.group(&name).ok()??.record.policies.clone(),
            Vec::new(),
        ),
    })
}
