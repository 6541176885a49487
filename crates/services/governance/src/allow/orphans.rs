//! The permissions that an owner shared, and no longer holds. Calls of IAM can leave them behind.

use strongroom_aws::strongroom::{HeldPermission, PermissionLevel};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use super::given::Given;
use super::holder::Holder;
use super::policy::SHARED_BY;
use super::rights::Right;
use crate::explain::caller_with_id;

/// Returns those that `holder` has.
pub(super) fn held_by(call: &Call<'_>, holder: &Holder) -> Result<Vec<HeldPermission>, Failure> {
    let mut found = Vec::new();
    for shared in Given::of(call, holder, SHARED_BY) {
        if let Some(id) = shared.permission.giver.owner()
            && !is_backed(&shared, &given_to(call, id)?)?
        {
            found.push(shared.describe(call)?);
        }
    }
    Ok(found)
}

/// Returns the permissions of the user or role with the unique ID `id`, which may be gone.
pub(super) fn given_to(call: &Call<'_>, id: &str) -> Result<Vec<Given>, Failure> {
    let owner = caller_with_id(call.core, id, &call.region)?;
    owner.map_or(Ok(Vec::new()), |owner| Given::to(call, &owner))
}

/// Returns whether the permissions that an owner was `given` let it share `shared`.
pub(super) fn is_backed(shared: &Given, given: &[Given]) -> Result<bool, Failure> {
    let permission = &shared.permission;
    let share = Right::find(permission.right.kind, Some(PermissionLevel::Share))?;
    Ok([permission.right, share].into_iter().all(|right| {
        let mut own = given.iter();
        own.any(|own| own.backs(right, &permission.pattern) && own.lasts_until(shared.end))
    }))
}
