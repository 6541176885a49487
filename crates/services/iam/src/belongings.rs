//! What a user must no longer have to be deleted, beside what the user's own record tells.

use strongroom_aws::text::iam::credentials as text;
use strongroom_aws::text::iam::mfa_devices::HAS_DEVICE;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::UserRecord;

use super::delete_conflict;
use super::queries::CredentialQueries;

/// Refuses to delete a user who still has a device for a second factor, a password, signing certificate or SSH public key. Errors: DeleteConflict.
pub(super) fn require_none(call: &Call<'_>, user: &UserRecord) -> Result<(), Failure> {
    let (records, id) = (&call.core.records, &user.entity.id);
    if !records.list_held_mfa_devices(id, 1)?.is_empty() {
        return Err(delete_conflict(HAS_DEVICE));
    }
    if records.login_profile(id)?.is_some() {
        return Err(delete_conflict(text::HAS_LOGIN_PROFILE));
    }
    if !records.signing_certificates(id)?.is_empty() {
        return Err(delete_conflict(text::HAS_CERTIFICATES));
    }
    if !records.ssh_public_keys(id)?.is_empty() {
        return Err(delete_conflict(text::HAS_REFERENCED_OBJECTS));
    }
    Ok(())
}
