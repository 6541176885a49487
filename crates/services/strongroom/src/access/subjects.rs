//! Finds everyone who can use or administer a key.
//!
//! Every possible caller belongs to one subject: a member of the account, a principal that the key
//! policy or a grant names, the rest of a named account, any service, or everyone else.

use std::collections::BTreeSet;

use strongroom_base::id::AccountId;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::{iam_arn, root_arn};
use strongroom_core::operation::ResourceKind;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{IdentityKind, Principal};

use super::actions::Actions;
use super::directory::{Directory, Member, role_of_session};
use super::evaluation::{Access, Evaluation};
use super::key_policy::{Classes, literal_account};
use super::subject::{Kind, Subject};

/// The subjects that are evaluated before other work gets its turn.
pub(crate) const SUBJECTS_AT_ONCE: usize = 8;

/// Returns the subjects that have access, each with its permissions.
pub(crate) async fn list(
    call: &Call<'_>,
    directory: &Directory,
    evaluation: &Evaluation<'_>,
) -> Result<Vec<(Subject, Access)>, Failure> {
    let classes = &evaluation.rules.classes;
    let (mut found, mut evaluated) = (Vec::new(), 0_usize);
    for (arn, member) in &directory.members {
        let actions = match classes.names_anyone || classes.names.contains(arn) {
            true => Actions::ALL,
            false if member.delegable.is_empty() => continue,
            false => member.delegable,
        };
        add_member(evaluation, member, actions, &mut found)?;
        evaluated += 1;
        if evaluated.is_multiple_of(SUBJECTS_AT_ONCE) {
            aside().await;
        }
    }
    for subject in others(call, directory, classes).await? {
        aside().await;
        found.extend(
            evaluation
                .access(&subject, Actions::ALL)?
                .map(|access| (subject, access)),
        );
    }
    Ok(found)
}

/// Returns the subjects that are no members of `directory`.
pub(crate) async fn others(
    call: &Call<'_>,
    directory: &Directory,
    classes: &Classes,
) -> Result<Vec<Subject>, Failure> {
    let own_root = root_arn(call.region.partition(), &call.caller.account);
    let mut others = Vec::new();
    if !directory.denied.is_empty() {
        others.push(named(call, directory, classes, &own_root)?);
    }
    for name in &classes.names {
        if *name != own_root && !directory.members.contains_key(name) {
            aside().await;
            others.push(named(call, directory, classes, name)?);
        }
    }
    if classes.names_anyone {
        others.extend(unnamed(call, classes)?);
    }
    Ok(others)
}

/// Returns the subjects that are neither members nor on the access `list` of a key, but have other
/// operations on it, such as DescribeKey.
pub(crate) async fn unlisted(
    call: &Call<'_>,
    directory: &Directory,
    evaluation: &Evaluation<'_>,
    list: &[(Subject, Access)],
) -> Result<Vec<(Subject, BTreeSet<String>)>, Failure> {
    let mut others = others(call, directory, &evaluation.rules.classes).await?;
    let listed: BTreeSet<&String> = list.iter().map(|(subject, _)| &subject.name).collect();
    others.retain(|other| !listed.contains(&other.name));
    with_operations(call, "kms", others, |subject, action| {
        evaluation.policy_allows(subject, action)
    })
    .await
}

/// Returns those of `subjects` whom a resource `allows` operations of `service`, with these.
pub(crate) async fn with_operations(
    call: &Call<'_>,
    service: &str,
    subjects: Vec<Subject>,
    allows: impl Fn(&Subject, &'static str) -> Result<bool, Failure>,
) -> Result<Vec<(Subject, BTreeSet<String>)>, Failure> {
    let mut found = Vec::new();
    for subject in subjects {
        aside().await;
        let mut allowed = BTreeSet::new();
        for op in call.kms.catalog.rows().iter().map(|row| &row.op) {
            if op.service.name == service
                && op.resource != ResourceKind::Account
                && let Some(action) = op.actions.first()
                && allows(&subject, action)?
            {
                allowed.insert(op.name.to_owned());
            }
        }
        if !allowed.is_empty() {
            found.push((subject, allowed));
        }
    }
    Ok(found)
}

/// Adds a member, and its federated users if they can do more than the member itself.
fn add_member(
    evaluation: &Evaluation<'_>,
    member: &Member,
    mut actions: Actions,
    found: &mut Vec<(Subject, Access)>,
) -> Result<(), Failure> {
    if let Some(access) = evaluation.access(&member.subject, actions)? {
        actions = actions - access.uses - access.administer;
        found.push((member.subject.clone(), access));
    }
    if let Some(federated) = &member.federated
        && let Some(mut access) = evaluation.access(federated, actions)?
    {
        access.assumable_by.push(member.subject.name.clone());
        found.push((federated.clone(), access));
    }
    Ok(())
}

/// Returns the subject for a name in the key policy or a grant.
fn named(
    call: &Call<'_>,
    directory: &Directory,
    classes: &Classes,
    name: &str,
) -> Result<Subject, Failure> {
    let partition = call.region.partition();
    let (kind, account) = match Principal::parse("AWS", name) {
        Some(Principal::Account { account, .. }) => {
            return Ok(Subject {
                principal_arn: representative_arn(call, classes, &account),
                ..Subject::new(Kind::Account, iam_arn(partition, &account, "*"), account)
            });
        }
        Some(Principal::Identity { kind, account, .. }) => match kind {
            IdentityKind::User => (Kind::User, account),
            IdentityKind::Role => (Kind::Role, account),
            IdentityKind::AssumedRoleSession => (Kind::Session, account),
            IdentityKind::FederatedUserSession => (Kind::FederatedUser, account),
        },
        // A grant can name a user or role by its ID, although its path has a wildcard character.
        _ => literal_account(name).map_or((Kind::Service, call.caller.account), |account| {
            (
                if name.contains(":role/") {
                    Kind::Role
                } else {
                    Kind::User
                },
                account,
            )
        }),
    };
    let mut subject = Subject::new(kind, name.to_owned(), account);
    if kind == Kind::Session
        && let Some(role) = role_of_session(call, name)?
    {
        subject.policies = directory
            .members
            .get(&role)
            .and_then(|member| member.subject.policies.clone());
        subject.principal_arn = Some(role);
    }
    Ok(subject)
}

/// Returns the subjects for the services and the accounts that `classes` does not name.
pub(crate) fn unnamed(call: &Call<'_>, classes: &Classes) -> Result<[Subject; 2], Failure> {
    let account = (0..=classes.names.len() + 1)
        .filter_map(|number| format!("{number:012}").parse().ok())
        .find(|account| {
            *account != call.caller.account
                && !classes
                    .names
                    .contains(&root_arn(call.region.partition(), account))
        })
        .ok_or(Cause::Invariant(
            "more accounts are named than there are names",
        ))?;
    let principal_arn = representative_arn(call, classes, &account);
    Ok([
        Subject {
            principal_arn: principal_arn.clone(),
            ..Subject::new(Kind::Service, "service:*".to_owned(), call.caller.account)
        },
        Subject {
            principal_arn,
            has_known_account: classes.has_literal_accounts,
            ..Subject::new(Kind::Everyone, "*".to_owned(), account)
        },
    ])
}

/// Returns an ARN that the conditions of `classes` treat like every ARN of `account`.
fn representative_arn(call: &Call<'_>, classes: &Classes, account: &AccountId) -> Option<String> {
    classes
        .ignores_arns_of(account)
        .then(|| root_arn(call.region.partition(), account))
}
