//! Roles of AWS's services: made and deleted for a service by whoever manages the account, and changed by nobody but the
//! service.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    CreateServiceLinkedRoleRequest, CreateServiceLinkedRoleResponse,
    DeleteServiceLinkedRoleRequest, DeleteServiceLinkedRoleResponse, DeletionTaskStatusType,
    GetServiceLinkedRoleDeletionStatusRequest, GetServiceLinkedRoleDeletionStatusResponse,
    PolicyDocumentType,
};
use strongroom_aws::text::iam::instance_profiles as text;
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::harm;
use strongroom_core::identity::service_linked_roles::{
    PATH_PREFIX, name_of, path_of, service_of, takes_suffix,
};
use strongroom_core::request::query;
use strongroom_core::storage::records::{PoliciesRecord, RoleRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::table;
use strongroom_policy::is_aws_service;
use strongroom_store::Expect;

use super::attachments::{Use, bounds, counted};
use super::queries::{SettingsQueries, SettingsWrites};
use super::subjects::Subject;
use super::{SERVICE, deleted, in_turn, new_entity, require_within_quota, roles};

/// IAM API, Role, RoleName.
const NAME_LENGTH_MAX: usize = 64;
/// How many deletions an account is told of. IAM API, DeleteServiceLinkedRole: AWS forgets them, too.
const DELETIONS_MAX: usize = 100;
/// What deletions begin with.
const TASK_PREFIX: &str = "task";
/// What may be done to these roles (IAM User Guide, "Edit a service-linked role"; IAM API, TagRole).
const OPEN: &[&str] = &[
    "DeleteServiceLinkedRole",
    "TagRole",
    "UntagRole",
    "UpdateRole",
    "UpdateRoleDescription",
];

table! {
    "CreateServiceLinkedRole" query::<CreateServiceLinkedRole>, Entity ["iam:CreateServiceLinkedRole"], Mutation, Noted => [crate::harms::PROMOTED];
    "DeleteServiceLinkedRole" query::<DeleteServiceLinkedRole>, Entity ["iam:DeleteServiceLinkedRole"], Mutation, Noted => [harm::ROUTINE_DELETION];
    "GetServiceLinkedRoleDeletionStatus" query::<GetDeletionStatus>, Entity ["iam:GetServiceLinkedRoleDeletionStatus"], Read;
}

/// Refuses a change of what belongs to a service. Errors: UnmodifiableEntity.
pub(super) fn require_changeable<O: Operation>(request: &Authorized<'_, O>) -> Result<(), Failure> {
    let call = request.call();
    if OPEN.contains(&call.op.name) {
        return Ok(());
    }
    for target in O::targets(request.input()) {
        if let Target::Entity(Entity::Role(name)) = target {
            require_own(call, name)?;
        }
    }
    Ok(())
}

fn require_own(call: &Call<'_>, name: &str) -> Result<(), Failure> {
    match RoleRecord::find(call, name)? {
        Some(role) if service_of(&role.record.entity).is_some() => {
            Err(roles::protected(&role.record))
        }
        Some(_) | None => Ok(()),
    }
}

/// IAM API, CreateServiceLinkedRole. Errors: InvalidInput, LimitExceeded.
struct CreateServiceLinkedRole;

/// What its input asks for: the service, and what the role's name ends with.
fn asked(input: &CreateServiceLinkedRoleRequest) -> (&str, Option<&str>) {
    let suffix = input.custom_suffix.as_ref().map(|suffix| suffix.as_str());
    (input.aws_service_name.as_str(), suffix)
}

impl Operation for CreateServiceLinkedRole {
    type Input = CreateServiceLinkedRoleRequest;
    type Output = CreateServiceLinkedRoleResponse;

    fn check(input: &CreateServiceLinkedRoleRequest) -> Result<(), Refusal> {
        let (service, suffix) = asked(input);
        let name = name_of(service, suffix);
        let text = if !is_aws_service(service) {
            text::no_such_service(service)
        } else if suffix.is_some() && !takes_suffix(service) {
            text::no_custom_suffix(service)
        } else if name.len() > NAME_LENGTH_MAX {
            text::service_role_name_too_long(&name)
        } else {
            return Ok(());
        };
        Err(Refusal::new(QueryException::InvalidInput, text))
    }

    fn targets(input: &CreateServiceLinkedRoleRequest) -> Vec<Target<'_>> {
        let (service, suffix) = asked(input);
        vec![Target::Entity(Entity::NewServiceLinkedRole(
            service, suffix,
        ))]
    }

    fn condition_keys<'i>(
        input: &'i CreateServiceLinkedRoleRequest,
        _: usize,
        keys: &mut Keys<'i>,
    ) {
        keys.one("iam:awsservicename", input.aws_service_name.as_str());
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<CreateServiceLinkedRoleResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let (service, suffix) = asked(input);
        let name = name_of(service, suffix);
        if RoleRecord::find(call, &name)?.is_some() {
            let text = text::service_role_exists(&name);
            return Err(refuse_with(QueryException::InvalidInput, text));
        }
        require_within_quota::<RoleRecord>(call).await?;
        let path = path_of(service).into();
        let role = RoleRecord {
            entity: new_entity::<RoleRecord>(call, &name, Some(&path)),
            tags: Vec::new(),
            policies: PoliciesRecord::default(),
            trust: roles::accept_trust(call, &trust_in(service))?,
            description: roles::text_of(input.description.as_ref()),
            session_seconds_max: roles::SESSION_SECONDS_DEFAULT,
            signin_seconds_max: None,
        };
        let answer = CreateServiceLinkedRoleResponse {
            role: Some(roles::shown_in_profile(call, &role)?),
        };
        call.note_response(recorded::output(&answer));
        request
            .commit(Changes::default().create_entity(&role))
            .await?;
        Ok(answer)
    }
}

/// The trust policy of a service's role.
fn trust_in(service: &str) -> PolicyDocumentType {
    let document = format!(
        r#"{{"Version":"2012-10-17","Statement":[{{"Action":["sts:AssumeRole"],"Effect":"Allow","Principal":{{"Service":["{service}"]}}}}]}}"#
    );
    document.into()
}

/// IAM API, DeleteServiceLinkedRole: nothing uses these roles here, so it is over when it answers. Errors: NoSuchEntity.
struct DeleteServiceLinkedRole;

impl Operation for DeleteServiceLinkedRole {
    type Input = DeleteServiceLinkedRoleRequest;
    type Output = DeleteServiceLinkedRoleResponse;

    fn targets(input: &DeleteServiceLinkedRoleRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::Role(input.role_name.as_str()))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<DeleteServiceLinkedRoleResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, name) = (request.call(), request.input().role_name.as_str());
        let role = RoleRecord::get(call, name)?;
        let entity = &role.record.entity;
        if service_of(entity).is_none() {
            let text = text::no_such_service_role(name);
            return Err(refuse_with(QueryException::NoSuchEntity, text));
        }
        let id = uuid(&*call.core.env.random);
        let id = format!("{TASK_PREFIX}{}{}/{id}", entity.path, entity.name);
        let answer = DeleteServiceLinkedRoleResponse {
            deletion_task_id: id.as_str().into(),
        };
        call.note_response(recorded::output(&answer));
        // Earlier versions let anybody make roles under this path, with policies.
        let policies = &role.record.policies;
        let mut lost = bounds(policies.boundary.as_ref());
        lost.extend(policies.attached.iter().map(Use::Attached));
        let changes = counted(call, remembering(call, id)?, &[], &lost)?;
        request.commit(deleted(call, changes, &role)?).await?;
        Ok(answer)
    }
}

/// The changes that remember a deletion.
fn remembering(call: &Call<'_>, id: String) -> Result<Changes, Failure> {
    let account = &call.caller.account;
    let known = call.core.records.account_settings(account)?;
    let (expect, mut settings) = match known {
        Some(known) => (Expect::At(known.version), known.record),
        None => (Expect::Absent, Default::default()),
    };
    settings.deletions.insert(0, id);
    settings.deletions.truncate(DELETIONS_MAX);
    Ok(Changes::default().put_account_settings(account, expect, &settings))
}

/// IAM API, GetServiceLinkedRoleDeletionStatus. Errors: InvalidInput, NoSuchEntity.
struct GetDeletionStatus;

/// Path and name of the role that a deletion is about.
fn path_and_name(task: &str) -> Option<(&str, &str)> {
    let role = task.strip_prefix(TASK_PREFIX)?;
    let (role, _) = role.rsplit_once('/')?;
    let at = role.rfind('/')?.checked_add(1)?;
    let (path, name) = role.split_at_checked(at)?;
    (path.starts_with(PATH_PREFIX) && !name.is_empty()).then_some((path, name))
}

impl Operation for GetDeletionStatus {
    type Input = GetServiceLinkedRoleDeletionStatusRequest;
    type Output = GetServiceLinkedRoleDeletionStatusResponse;

    fn check(input: &GetServiceLinkedRoleDeletionStatusRequest) -> Result<(), Refusal> {
        match path_and_name(input.deletion_task_id.as_str()) {
            Some(_) => Ok(()),
            None => {
                let text = text::INVALID_DELETION_TASK_ID;
                Err(Refusal::new(QueryException::InvalidInput, text))
            }
        }
    }

    fn targets(input: &GetServiceLinkedRoleDeletionStatusRequest) -> Vec<Target<'_>> {
        let role = path_and_name(input.deletion_task_id.as_str());
        let (path, name) = role.unwrap_or((PATH_PREFIX, ""));
        vec![Target::Entity(Entity::New("role", path, name))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetServiceLinkedRoleDeletionStatusResponse, Failure> {
        let (call, id) = (request.call(), request.input().deletion_task_id.as_str());
        let settings = call.core.records.account_settings(&call.caller.account)?;
        let is_known = settings.is_some_and(|settings| {
            let mut deletions = settings.record.deletions.iter();
            deletions.any(|known| known == id)
        });
        if !is_known {
            let text = text::no_such_deletion(id);
            return Err(refuse_with(QueryException::NoSuchEntity, text));
        }
        Ok(GetServiceLinkedRoleDeletionStatusResponse {
            status: DeletionTaskStatusType::Succeeded,
            reason: None,
        })
    }
}

#[cfg(test)]
mod tests;
