//! The principals in stored policies and grants. They are stored as unique IDs, and shown as ARNs
//! while they exist. A principal that is deleted and recreated under the same name is a different
//! one.

use strongroom_base::id::AccountId;
use strongroom_policy::{Arn, IdentityKind, Policy, Principal, is_aws_service};

use crate::failure::{Cause, Failure};
use crate::state::State;
use crate::storage::records::{Entity, EntityKind};
use crate::storage::repository::{EntityName, Repository};

/// A principal of a policy or grant, after its look-up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bound {
    /// The principal exists, and is stored as written.
    AsWritten,
    /// The principal exists, and is stored by its unique ID. For a role session, `:` and the
    /// session name follow.
    ById(AccountId, String),
    /// There is no such principal.
    Absent,
}

/// A principal that does not exist, as a document names it.
pub struct AbsentPrincipal {
    /// The member of the Principal element that holds it: `AWS`, `Service`, …
    pub member: String,
    /// The principal, as written.
    pub value: String,
}

/// Returns the policy in its stored form, or `None` if it names a principal that does not exist.
pub fn bind(state: &State, policy: &Policy, partition: &str) -> Result<Option<Policy>, Failure> {
    Ok(bind_or_name(state, policy, partition)?.ok())
}

/// Returns the policy in its stored form, or else its first principal that does not exist.
pub fn bind_or_name(
    state: &State,
    policy: &Policy,
    partition: &str,
) -> Result<Result<Policy, AbsentPrincipal>, Failure> {
    let mut obstacle = None;
    let stored = policy.map_principals(|member, value| {
        if obstacle.is_some() {
            return None;
        }
        match bound(state, member, value, partition) {
            Ok(Bound::AsWritten) => return None,
            Ok(Bound::ById(_, id)) => return Some(id),
            Ok(Bound::Absent) => {
                let (member, value) = (member.to_owned(), value.to_owned());
                obstacle = Some(Ok(AbsentPrincipal { member, value }));
            }
            Err(failure) => obstacle = Some(Err(failure)),
        }
        None
    });
    match obstacle {
        None => Ok(Ok(stored.map_err(|_| {
            Cause::Invariant("a policy is invalid with the IDs of its principals")
        })?)),
        Some(Ok(absent)) => Ok(Err(absent)),
        Some(Err(failure)) => Err(failure),
    }
}

/// Looks up the principal that `value` means under `member` of a Principal element.
pub fn bound(state: &State, member: &str, value: &str, partition: &str) -> Result<Bound, Failure> {
    match Principal::parse(member, value) {
        Some(Principal::Anyone) => Ok(Bound::AsWritten),
        Some(Principal::Service(name)) => Ok(as_written(service_exists(state, &name))),
        Some(Principal::Account {
            account,
            partition: written,
        }) => {
            let is_here = written.is_none_or(|written| written == partition);
            Ok(as_written(is_here && state.account_exists(&account)?))
        }
        Some(Principal::Identity { kind, account, arn }) if arn.partition() == partition => {
            bound_identity(state, kind, account, arn.resource())
        }
        Some(Principal::UniqueId(id)) => bound_id(&state.records, &id),
        // Whether the provider exists is checked only when one of its tokens is verified.
        Some(Principal::Federated(name)) => Ok(as_written(is_provider(&name, partition))),
        Some(Principal::Identity { .. } | Principal::CanonicalUser(_)) | None => Ok(Bound::Absent),
    }
}

/// Returns whether `name` is an AWS service principal, or has its own socket on this server.
pub fn service_exists(state: &State, name: &str) -> bool {
    is_aws_service(name) || state.services.iter().any(|own| own == name)
}

/// IAM User Guide, "Principal": a provider is named by its host, or by its ARN in IAM.
fn is_provider(name: &str, partition: &str) -> bool {
    let Ok(arn) = name.parse::<Arn>() else {
        return true;
    };
    let is_of_account = arn.region().is_empty() && arn.account().parse::<AccountId>().is_ok();
    let kind = arn.resource().split_once('/').map(|(kind, _)| kind);
    arn.partition() == partition
        && is_of_account
        && matches!(kind, Some("oidc-provider" | "saml-provider"))
        && !name.contains(['*', '?'])
}

fn as_written(exists: bool) -> Bound {
    if exists {
        Bound::AsWritten
    } else {
        Bound::Absent
    }
}

fn bound_identity(
    state: &State,
    kind: IdentityKind,
    account: AccountId,
    resource: &str,
) -> Result<Bound, Failure> {
    let records = &state.records;
    let name = |resource: &str| {
        let (_, name) = resource.rsplit_once('/').unwrap_or_default();
        EntityName::new(account, name)
    };
    let found = match kind {
        IdentityKind::User => {
            let user = records.user(&name(resource))?;
            let user = user.filter(|user| resource_part("user", &user.record.entity) == resource);
            user.map(|user| user.record.entity.id.clone())
        }
        IdentityKind::Role => {
            let role = records.role(&name(resource))?;
            let role = role.filter(|role| resource_part("role", &role.record.entity) == resource);
            role.map(|role| role.record.entity.id.clone())
        }
        IdentityKind::AssumedRoleSession => {
            let (role, session) = resource.rsplit_once('/').unwrap_or_default();
            let (_, written) = role.split_once('/').unwrap_or_default();
            let role = records.role(&EntityName::new(account, written))?;
            // The case must match, so that another spelling cannot bypass a policy that names the
            // session (kms:GranteePrincipal).
            let role = role.filter(|role| role.record.entity.name == written);
            role.map(|role| format!("{}:{session}", role.record.entity.id))
        }
        IdentityKind::FederatedUserSession => {
            return Ok(as_written(state.account_exists(&account)?));
        }
    };
    Ok(found.map_or(Bound::Absent, |id| Bound::ById(account, id)))
}

fn bound_id(records: &Repository, id: &str) -> Result<Bound, Failure> {
    let (entity, session) = entity_and_session(id);
    let found = records.entity_with_id(entity)?;
    let found = found.filter(|found| match found.kind {
        EntityKind::User => session.is_none(),
        EntityKind::Role => true,
        EntityKind::Group | EntityKind::ManagedPolicy | EntityKind::InstanceProfile => false,
    });
    Ok(found.map_or(Bound::Absent, |found| {
        Bound::ById(found.account, id.to_owned())
    }))
}

/// The unique id of the entity, and the session's name if the id is a session's.
fn entity_and_session(id: &str) -> (&str, Option<&str>) {
    match id.split_once(':') {
        Some((entity, session)) => (entity, Some(session)),
        None => (id, None),
    }
}

/// Returns a stored policy for display, with the unique IDs of existing principals replaced by
/// ARNs.
pub fn show(records: &Repository, policy: &Policy, partition: &str) -> Result<Policy, Failure> {
    let mut failed = None;
    let shown = policy.map_principals(|member, value| {
        if member != "AWS" {
            return None;
        }
        principal_with_id(records, value, partition).unwrap_or_else(|failure| {
            failed = Some(failure);
            None
        })
    });
    match failed {
        Some(failure) => Err(failure),
        None => Ok(shown.map_err(|_| {
            Cause::Invariant("a policy is invalid with the ARNs of its principals")
        })?),
    }
}

/// Returns the ARN of the user, role or role session with this unique ID, if it still exists.
pub fn principal_with_id(
    records: &Repository,
    id: &str,
    partition: &str,
) -> Result<Option<String>, Failure> {
    let (entity, session) = entity_and_session(id);
    if let Some(user) = records.user_with_id(entity)? {
        return Ok(Some(user_arn(partition, &user.record.entity)));
    }
    let role = records.role_with_id(entity)?;
    Ok(role.map(|role| match session {
        Some(session) => session_arn(partition, &role.record.entity, session),
        None => role_arn(partition, &role.record.entity),
    }))
}

/// Returns the ARN of an account's root.
pub fn root_arn(partition: &str, account: &AccountId) -> String {
    iam_arn(partition, account, "root")
}

/// Returns the ARN of a user.
pub fn user_arn(partition: &str, entity: &Entity) -> String {
    entity_arn(partition, "user", entity)
}

/// Returns the ARN of a group.
pub fn group_arn(partition: &str, entity: &Entity) -> String {
    entity_arn(partition, "group", entity)
}

/// Returns the ARN of a role.
pub fn role_arn(partition: &str, entity: &Entity) -> String {
    entity_arn(partition, "role", entity)
}

/// Returns the ARN of a customer managed policy.
pub fn policy_arn(partition: &str, entity: &Entity) -> String {
    entity_arn(partition, "policy", entity)
}

/// Returns the ARN of a role session, which omits the role's path.
pub fn session_arn(partition: &str, role: &Entity, session: &str) -> String {
    let (account, name) = (&role.account, &role.name);
    format!("arn:{partition}:sts::{account}:assumed-role/{name}/{session}")
}

/// Returns the ARN of a federated user.
pub fn federated_user_arn(partition: &str, account: &AccountId, name: &str) -> String {
    format!("arn:{partition}:sts::{account}:federated-user/{name}")
}

/// Returns the IAM ARN of `resource`, such as `user/path/name`, in `account`.
pub fn iam_arn(partition: &str, account: &AccountId, resource: &str) -> String {
    let account = account.as_str();
    ["arn:", partition, ":iam::", account, ":", resource].concat()
}

fn entity_arn(partition: &str, kind: &str, entity: &Entity) -> String {
    iam_arn(partition, &entity.account, &resource_part(kind, entity))
}

fn resource_part(kind: &str, entity: &Entity) -> String {
    [kind, &entity.path, &entity.name].concat()
}
