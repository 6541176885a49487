//! Identities with their policies compiled, and the policies of a caller. What they amount to is decided in
//! `policy`; a policy that cannot be read is an error, and so a denial.

pub(crate) mod access_key_ids;
pub mod accounts;
mod aws_managed;
mod caller;
pub(crate) mod forwards;
mod managed;
pub mod oidc;
mod policies;
mod principals;
pub(crate) mod second_factors;
pub(crate) mod service_linked_roles;

pub(crate) use crate::storage::entities::{Group, Guardrail, ManagedPolicy, Role, User, compile};
pub(crate) use aws_managed::{AWS_MANAGED_POLICIES, AwsManagedPolicy};
pub(crate) use caller::{Caller, Identity, Session};
pub(crate) use managed::{
    Managed, account_policy, managed_with_arn, policy_with_arn, reference_arn,
};
pub(crate) use policies::{
    CallerPolicies, Document, Holder, Named, Policies, PolicyName, documents_of,
    documents_of_group, documents_of_role, documents_of_user, policies_of,
};
pub(crate) use principals::{
    Bound, bind, bind_or_name, bound, federated_user_arn, group_arn, iam_arn, policy_arn,
    principal_with_id, role_arn, root_arn, service_exists, session_arn, show, user_arn,
};
