//! Finds everyone who can use or administer a key.
//!
//! Every possible caller belongs to one subject: a member of the account, a principal that the key
//! policy or a grant names, the rest of a named account, any service, or everyone else.

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};
use strongroom_base::id::AccountId;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::{iam_arn, root_arn};
use strongroom_core::operation::ResourceKind;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{IdentityKind, Principal};
use strongroom_service_kms::actions::Actions;

use super::directory::{Directory, role_of_session};
use super::evaluator::Evaluator;
use super::key_policy::{Classes, literal_account};
use super::level::Level;
use super::rules::Rules;
use super::subject::{Kind, Subject};

/// The subjects that are evaluated before other work gets its turn.
pub(crate) const SUBJECTS_AT_ONCE: usize = 8;

/// The permissions of one principal on one key.
#[derive(Serialize)]
pub(crate) struct Access {
    pub principal: String,
    #[serde(rename = "type")]
    pub kind: &'static str,
    #[serde(rename = "use", serialize_with = "operations")]
    pub uses: Actions,
    #[serde(serialize_with = "operations")]
    pub administer: Actions,
    /// The actions of both kinds that some requests may be denied.
    #[serde(serialize_with = "operations")]
    pub conditional: Actions,
    pub depends_on: BTreeSet<String>,
    /// The principals that can get the credentials of a role or a federated user.
    pub assumable_by: Vec<String>,
}

/// Returns the subjects that have access to a key, each with its permissions.
pub(crate) async fn list(
    evaluator: &mut Evaluator<'_>,
    directory: &Directory,
    rules: &Rules,
) -> Result<Vec<(Subject, Access)>, Failure> {
    let (classes, mut found, mut evaluated) = (&rules.classes, Vec::new(), 0_usize);
    for (arn, member) in &directory.members {
        let mut actions = match classes.names_anyone || classes.names.contains(arn) {
            true => Actions::ALL,
            false if member.delegable.is_empty() => continue,
            false => member.delegable,
        };
        if let Some(access) = access(evaluator, rules, &member.subject, actions).await? {
            actions = actions - access.uses - access.administer;
            found.push((member.subject.clone(), access));
        }
        // Its federated users are listed if they can do more than the member itself.
        if let Some(federated) = &member.federated
            && let Some(mut access) = access(evaluator, rules, federated, actions).await?
        {
            access.assumable_by.push(member.subject.name.clone());
            found.push((federated.clone(), access));
        }
        evaluated += 1;
        if evaluated.is_multiple_of(SUBJECTS_AT_ONCE) {
            aside().await;
        }
    }
    for subject in others(evaluator.call, directory, classes).await? {
        aside().await;
        let access = access(evaluator, rules, &subject, Actions::ALL).await?;
        found.extend(access.map(|access| (subject, access)));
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

/// Returns the subjects that are neither members nor `listed` as users of a resource, but whom its
/// policy or grants allow other operations, such as DescribeKey.
pub(crate) async fn unlisted(
    evaluator: &mut Evaluator<'_>,
    directory: &Directory,
    rules: &Rules,
    listed: BTreeSet<&String>,
) -> Result<Vec<(Subject, BTreeSet<String>)>, Failure> {
    let rows = evaluator.call.kms.catalog.rows().iter().map(|row| &row.op);
    let (names, actions): (Vec<_>, Vec<_>) = rows
        .filter(|op| {
            op.service.name == rules.resource.service() && op.resource != ResourceKind::Account
        })
        .filter_map(|op| Some((op.name, *op.actions.first()?)))
        .unzip();
    let mut found = Vec::new();
    for subject in others(evaluator.call, directory, &rules.classes).await? {
        if listed.contains(&subject.name) || !rules.has_policy() {
            continue;
        }
        aside().await;
        let levels = evaluator
            .permissions(&subject, rules, &actions, &|_| None)
            .await?;
        let allowed = names
            .iter()
            .zip(levels)
            .filter(|(_, level)| *level != Level::Never);
        let allowed = BTreeSet::from_iter(allowed.map(|(name, _)| (*name).to_owned()));
        found.extend((!allowed.is_empty()).then_some((subject, allowed)));
    }
    Ok(found)
}

/// Returns which of `actions` some request of `subject` could be allowed, if there are any.
async fn access(
    evaluator: &mut Evaluator<'_>,
    rules: &Rules,
    subject: &Subject,
    actions: Actions,
) -> Result<Option<Access>, Failure> {
    let (actions, names): (Vec<_>, Vec<_>) = (actions & rules.in_reach(subject)).iter().unzip();
    let levels = evaluator
        .permissions(subject, rules, &names, &|_| None)
        .await?;
    let (mut allowed, mut conditional) = (Actions::default(), Actions::default());
    let mut depends_on = BTreeSet::new();
    for (action, level) in actions.into_iter().zip(levels) {
        if level != Level::Never {
            allowed |= action;
        }
        if let Level::Conditional(open) = level {
            conditional |= action;
            depends_on.extend(open);
        }
    }
    Ok((!allowed.is_empty()).then(|| Access {
        principal: subject.name.clone(),
        kind: subject.kind.label(),
        uses: allowed & Actions::USE,
        administer: allowed - Actions::USE,
        conditional,
        depends_on,
        assumable_by: Vec::new(),
    }))
}

fn operations<S: Serializer>(actions: &Actions, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(actions.operations())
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
