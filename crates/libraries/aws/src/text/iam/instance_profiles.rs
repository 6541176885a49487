//! Texts of IAM on instance profiles and on the roles of AWS's services. Sources as in the parent.

/// OBS: NoSuchEntity.
pub fn no_such_instance_profile(name: &str) -> String {
    format!("Instance Profile {name} cannot be found.")
}

/// OBS: EntityAlreadyExists.
pub fn instance_profile_exists(name: &str) -> String {
    format!("Instance Profile {name} already exists.")
}

/// OBS: DeleteConflict, of the role and of the instance profile.
pub const HAS_ROLE_IN_PROFILE: &str =
    "Cannot delete entity, must remove roles from instance profile first.";

/// OBS: UnmodifiableEntity.
pub fn protected_role(name: &str) -> String {
    format!(
        "Cannot perform the operation on the protected role '{name}' - this role is only modifiable by AWS"
    )
}

/// OBS: InvalidInput, CreateServiceLinkedRole.
pub fn service_role_exists(name: &str) -> String {
    format!(
        "Service role name {name} has been taken in this account, please try a different suffix."
    )
}

/// OBS: InvalidInput, CreateServiceLinkedRole.
pub fn no_custom_suffix(service: &str) -> String {
    format!("Custom suffix is not allowed for {service}")
}

/// OWN: InvalidInput, CreateServiceLinkedRole.
pub fn no_such_service(service: &str) -> String {
    format!("{service} is not the name of an AWS service.")
}

/// OWN: InvalidInput, CreateServiceLinkedRole.
pub fn service_role_name_too_long(name: &str) -> String {
    format!("Service role name {name} has more than 64 characters.")
}

/// OWN: NoSuchEntity, DeleteServiceLinkedRole.
pub fn no_such_service_role(name: &str) -> String {
    format!("The service-linked role with name {name} cannot be found.")
}

/// OWN: InvalidInput, GetServiceLinkedRoleDeletionStatus.
pub const INVALID_DELETION_TASK_ID: &str = "Invalid DeletionTaskId.";

/// OWN: NoSuchEntity, GetServiceLinkedRoleDeletionStatus.
pub fn no_such_deletion(id: &str) -> String {
    format!("The deletion task with id {id} cannot be found.")
}
