//! The shapes of Identity and Access Management, version 2010-05-08, named and limited as in botocore's
//! model. They carry no meaning of ours.

use strongroom_base::join::{count, join};

use crate::error::{QueryException, Refusal};
use crate::shape::{Constraint, NoOutput, NotShape, OperationModel, Violation, Violations};
use crate::text;

mod access_keys;
mod account;
mod account_settings;
mod common;
mod credential_report;
mod credentials;
mod groups;
mod instance_profiles;
mod mfa_devices;
mod oidc_providers;
mod policies;
mod roles;
mod service_linked_roles;
mod simulation;
mod tags;
mod users;

pub use access_keys::*;
pub use account::*;
pub use account_settings::*;
pub use common::*;
pub use credential_report::*;
pub use credentials::*;
pub use groups::*;
pub use instance_profiles::*;
pub use mfa_devices::*;
pub use oidc_providers::*;
pub use policies::*;
pub use roles::*;
pub use service_linked_roles::*;
pub use simulation::*;
pub use tags::*;
pub use users::*;

/// Every operation of the API that is served.
pub const OPERATIONS: &[OperationModel] = &join::<_, { count(PARTS) }>(PARTS);

const PARTS: &[&[OperationModel]] = &[
    PRINCIPALS_AND_POLICIES,
    account_settings::OPERATIONS,
    credential_report::OPERATIONS,
    credentials::OPERATIONS,
    instance_profiles::OPERATIONS,
    mfa_devices::OPERATIONS,
    oidc_providers::OPERATIONS,
    service_linked_roles::OPERATIONS,
];

const PRINCIPALS_AND_POLICIES: &[OperationModel] = &[
    OperationModel::new::<AddUserToGroupRequest, NoOutput>("AddUserToGroup"),
    OperationModel::new::<AttachGroupPolicyRequest, NoOutput>("AttachGroupPolicy"),
    OperationModel::new::<AttachRolePolicyRequest, NoOutput>("AttachRolePolicy"),
    OperationModel::new::<AttachUserPolicyRequest, NoOutput>("AttachUserPolicy"),
    OperationModel::new::<CreateAccessKeyRequest, CreateAccessKeyResponse>("CreateAccessKey"),
    OperationModel::new::<CreateGroupRequest, CreateGroupResponse>("CreateGroup"),
    OperationModel::new::<CreatePolicyRequest, CreatePolicyResponse>("CreatePolicy"),
    OperationModel::new::<CreatePolicyVersionRequest, CreatePolicyVersionResponse>(
        "CreatePolicyVersion",
    ),
    OperationModel::new::<CreateRoleRequest, CreateRoleResponse>("CreateRole"),
    OperationModel::new::<CreateUserRequest, CreateUserResponse>("CreateUser"),
    OperationModel::new::<DeleteAccessKeyRequest, NoOutput>("DeleteAccessKey"),
    OperationModel::new::<DeleteGroupRequest, NoOutput>("DeleteGroup"),
    OperationModel::new::<DeleteGroupPolicyRequest, NoOutput>("DeleteGroupPolicy"),
    OperationModel::new::<DeletePolicyRequest, NoOutput>("DeletePolicy"),
    OperationModel::new::<DeletePolicyVersionRequest, NoOutput>("DeletePolicyVersion"),
    OperationModel::new::<DeleteRoleRequest, NoOutput>("DeleteRole"),
    OperationModel::new::<DeleteRolePermissionsBoundaryRequest, NoOutput>(
        "DeleteRolePermissionsBoundary",
    ),
    OperationModel::new::<DeleteRolePolicyRequest, NoOutput>("DeleteRolePolicy"),
    OperationModel::new::<DeleteUserRequest, NoOutput>("DeleteUser"),
    OperationModel::new::<DeleteUserPermissionsBoundaryRequest, NoOutput>(
        "DeleteUserPermissionsBoundary",
    ),
    OperationModel::new::<DeleteUserPolicyRequest, NoOutput>("DeleteUserPolicy"),
    OperationModel::new::<DetachGroupPolicyRequest, NoOutput>("DetachGroupPolicy"),
    OperationModel::new::<DetachRolePolicyRequest, NoOutput>("DetachRolePolicy"),
    OperationModel::new::<DetachUserPolicyRequest, NoOutput>("DetachUserPolicy"),
    OperationModel::new::<GetAccessKeyLastUsedRequest, GetAccessKeyLastUsedResponse>(
        "GetAccessKeyLastUsed",
    ),
    OperationModel::new::<
        GetAccountAuthorizationDetailsRequest,
        GetAccountAuthorizationDetailsResponse,
    >("GetAccountAuthorizationDetails"),
    OperationModel::new::<NoOutput, GetAccountSummaryResponse>("GetAccountSummary"),
    OperationModel::new::<GetContextKeysForCustomPolicyRequest, GetContextKeysForPolicyResponse>(
        "GetContextKeysForCustomPolicy",
    ),
    OperationModel::new::<GetContextKeysForPrincipalPolicyRequest, GetContextKeysForPolicyResponse>(
        "GetContextKeysForPrincipalPolicy",
    ),
    OperationModel::new::<GetGroupRequest, GetGroupResponse>("GetGroup"),
    OperationModel::new::<GetGroupPolicyRequest, GetGroupPolicyResponse>("GetGroupPolicy"),
    OperationModel::new::<GetPolicyRequest, GetPolicyResponse>("GetPolicy"),
    OperationModel::new::<GetPolicyVersionRequest, GetPolicyVersionResponse>("GetPolicyVersion"),
    OperationModel::new::<GetRoleRequest, GetRoleResponse>("GetRole"),
    OperationModel::new::<GetRolePolicyRequest, GetRolePolicyResponse>("GetRolePolicy"),
    OperationModel::new::<GetUserRequest, GetUserResponse>("GetUser"),
    OperationModel::new::<GetUserPolicyRequest, GetUserPolicyResponse>("GetUserPolicy"),
    OperationModel::new::<ListAccessKeysRequest, ListAccessKeysResponse>("ListAccessKeys"),
    OperationModel::new::<ListAttachedGroupPoliciesRequest, ListAttachedGroupPoliciesResponse>(
        "ListAttachedGroupPolicies",
    ),
    OperationModel::new::<ListAttachedRolePoliciesRequest, ListAttachedRolePoliciesResponse>(
        "ListAttachedRolePolicies",
    ),
    OperationModel::new::<ListAttachedUserPoliciesRequest, ListAttachedUserPoliciesResponse>(
        "ListAttachedUserPolicies",
    ),
    OperationModel::new::<ListEntitiesForPolicyRequest, ListEntitiesForPolicyResponse>(
        "ListEntitiesForPolicy",
    ),
    OperationModel::new::<ListGroupPoliciesRequest, ListGroupPoliciesResponse>("ListGroupPolicies"),
    OperationModel::new::<ListGroupsRequest, ListGroupsResponse>("ListGroups"),
    OperationModel::new::<ListGroupsForUserRequest, ListGroupsForUserResponse>("ListGroupsForUser"),
    OperationModel::new::<ListPoliciesRequest, ListPoliciesResponse>("ListPolicies"),
    OperationModel::new::<ListPolicyTagsRequest, ListPolicyTagsResponse>("ListPolicyTags"),
    OperationModel::new::<ListPolicyVersionsRequest, ListPolicyVersionsResponse>(
        "ListPolicyVersions",
    ),
    OperationModel::new::<ListRolePoliciesRequest, ListRolePoliciesResponse>("ListRolePolicies"),
    OperationModel::new::<ListRoleTagsRequest, ListRoleTagsResponse>("ListRoleTags"),
    OperationModel::new::<ListRolesRequest, ListRolesResponse>("ListRoles"),
    OperationModel::new::<ListUserPoliciesRequest, ListUserPoliciesResponse>("ListUserPolicies"),
    OperationModel::new::<ListUserTagsRequest, ListUserTagsResponse>("ListUserTags"),
    OperationModel::new::<ListUsersRequest, ListUsersResponse>("ListUsers"),
    OperationModel::new::<PutGroupPolicyRequest, NoOutput>("PutGroupPolicy"),
    OperationModel::new::<PutRolePermissionsBoundaryRequest, NoOutput>(
        "PutRolePermissionsBoundary",
    ),
    OperationModel::new::<PutRolePolicyRequest, NoOutput>("PutRolePolicy"),
    OperationModel::new::<PutUserPermissionsBoundaryRequest, NoOutput>(
        "PutUserPermissionsBoundary",
    ),
    OperationModel::new::<PutUserPolicyRequest, NoOutput>("PutUserPolicy"),
    OperationModel::new::<RemoveUserFromGroupRequest, NoOutput>("RemoveUserFromGroup"),
    OperationModel::new::<SetDefaultPolicyVersionRequest, NoOutput>("SetDefaultPolicyVersion"),
    OperationModel::new::<SimulateCustomPolicyRequest, SimulatePolicyResponse>(
        "SimulateCustomPolicy",
    ),
    OperationModel::new::<SimulatePrincipalPolicyRequest, SimulatePolicyResponse>(
        "SimulatePrincipalPolicy",
    ),
    OperationModel::new::<TagPolicyRequest, NoOutput>("TagPolicy"),
    OperationModel::new::<TagRoleRequest, NoOutput>("TagRole"),
    OperationModel::new::<TagUserRequest, NoOutput>("TagUser"),
    OperationModel::new::<UntagPolicyRequest, NoOutput>("UntagPolicy"),
    OperationModel::new::<UntagRoleRequest, NoOutput>("UntagRole"),
    OperationModel::new::<UntagUserRequest, NoOutput>("UntagUser"),
    OperationModel::new::<UpdateAccessKeyRequest, NoOutput>("UpdateAccessKey"),
    OperationModel::new::<UpdateAssumeRolePolicyRequest, NoOutput>("UpdateAssumeRolePolicy"),
    OperationModel::new::<UpdateGroupRequest, NoOutput>("UpdateGroup"),
    OperationModel::new::<UpdateRoleRequest, UpdateRoleResponse>("UpdateRole"),
    OperationModel::new::<UpdateRoleDescriptionRequest, UpdateRoleDescriptionResponse>(
        "UpdateRoleDescription",
    ),
    OperationModel::new::<UpdateUserRequest, NoOutput>("UpdateUser"),
];

/// What a client is told of an input that does not fit its shape: MalformedInput, or ValidationError, which shows no
/// values.
pub fn refuse_input(error: &NotShape) -> Refusal {
    match error {
        NotShape::NotJson | NotShape::Malformed(_) => error.query(),
        NotShape::Violated(violations) => {
            Refusal::new(QueryException::Validation, violated(violations))
        }
    }
}

/// Characters that a name or path cannot have are told before all else, unless something is absent.
fn violated(violations: &Violations) -> String {
    let of_characters = |one: &Violation| match one.constraint() {
        Constraint::Pattern(_) => text::iam::invalid_characters(one.path()),
        _ => None,
    };
    let all = || violations.all().iter();
    let characters = all().filter(|one| !one.is_of_nothing());
    match characters.filter_map(of_characters).next() {
        Some(text) if violations.first_absent().is_none() => text,
        _ => {
            let others = all().filter(|one| of_characters(one).is_none());
            let others: Vec<String> = others.map(Violation::without_value).collect();
            text::violations(&others)
        }
    }
}

#[cfg(test)]
mod tests;
