//! Identities and their compiled policies. This module collects a caller's policies, and `policy`
//! evaluates them. An unreadable policy is an error, and therefore a denial.

pub mod access_key_ids;
pub mod accounts;
pub mod aws_managed;
mod caller;
pub mod ended_sessions;
pub mod forwards;
mod managed;
pub mod oidc;
mod policies;
mod principals;
pub mod second_factors;
pub mod service_linked_roles;
mod uncommitted;

pub(crate) use crate::storage::entities::{Group, Guardrail, ManagedPolicy, compile};
pub use crate::storage::entities::{Role, User};
pub use aws_managed::{AWS_MANAGED_POLICIES, AwsManagedPolicy};
pub use caller::{Caller, Identity, Session};
pub use managed::{Managed, account_policy, managed_with_arn, policy_with_arn, reference_arn};
pub(crate) use policies::Reader;
pub use policies::{
    CallerPolicies, Document, Holder, Named, Policies, PolicyName, documents_of,
    documents_of_group, documents_of_role, documents_of_user, policies_after, policies_of,
};
pub use principals::{
    Bound, bind, bind_or_name, bound, federated_user_arn, group_arn, iam_arn, policy_arn,
    principal_with_id, role_arn, root_arn, service_exists, session_arn, show, user_arn,
};
pub use uncommitted::Uncommitted;
