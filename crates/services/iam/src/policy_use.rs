//! Who uses which managed policy. The account's own policies carry exact counts in their records; those that every account has are
//! counted by the records.

use strongroom_aws::iam::PolicyUsageType;
use strongroom_core::storage::records::{PoliciesRecord, PolicyReference};

use super::listing::{Item, Kind};

/// What can use a managed policy.
pub(super) const USERS_OF_POLICIES: &[Kind] = &[Kind::Groups, Kind::Users, Kind::Roles];

/// Whether `item` uses the policy, in this way or in any.
pub(super) fn uses(item: &Item, policy: &PolicyReference, usage: Option<PolicyUsageType>) -> bool {
    item.policies().is_some_and(|policies| match usage {
        Some(PolicyUsageType::PermissionsPolicy) => is_attached(policies, policy),
        Some(PolicyUsageType::PermissionsBoundary) => is_boundary(policies, policy),
        None => is_attached(policies, policy) || is_boundary(policies, policy),
    })
}

fn is_attached(policies: &PoliciesRecord, policy: &PolicyReference) -> bool {
    policies.attached.contains(policy)
}

fn is_boundary(policies: &PoliciesRecord, policy: &PolicyReference) -> bool {
    policies.boundary.as_ref() == Some(policy)
}
