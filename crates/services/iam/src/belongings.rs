//! What a user must no longer have to be deleted, beside what the user's own record tells.

use strongroom_aws::text::iam::credentials as text;
use strongroom_aws::text::iam::mfa_devices::HAS_DEVICE;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::second_factors::serial_number;
use strongroom_core::storage::records::{RoleRecord, UserRecord};
use strongroom_core::storage::repository::DeviceName;

use super::mfa_devices::DEVICES_PER_USER_MAX;
use super::queries::CredentialQueries;
use super::{delete_conflict, instance_profiles};

/// A credential of a user, by its ID.
pub enum Belonging {
    /// An access key.
    AccessKey(String),
    /// An MFA device.
    MfaDevice(String),
    /// A login profile.
    Password,
    /// A signing certificate.
    Certificate(String),
    /// An SSH public key.
    SshKey(String),
}

/// Returns all credentials of `user`.
pub fn of_user(call: &Call<'_>, user: &UserRecord) -> Result<Vec<Belonging>, Failure> {
    let (records, id) = (&call.kms.records, &user.entity.id);
    let mut all = Vec::from_iter(user.access_keys.iter().cloned().map(Belonging::AccessKey));
    for certificate in records.signing_certificates(id)? {
        all.push(Belonging::Certificate(certificate.record.id));
    }
    for key in records.ssh_public_keys(id)? {
        all.push(Belonging::SshKey(key.record.id));
    }
    all.extend(records.login_profile(id)?.map(|_| Belonging::Password));
    for held in records.list_held_mfa_devices(id, DEVICES_PER_USER_MAX)? {
        let device = DeviceName {
            account: user.entity.account,
            name: held.name,
        };
        all.push(Belonging::MfaDevice(serial_number(
            call.caller.partition(),
            &device,
        )));
    }
    Ok(all)
}

/// Refuses to delete a role that is in an instance profile. Errors: DeleteConflict.
pub async fn require_no_profile(call: &Call<'_>, role: &RoleRecord) -> Result<(), Failure> {
    instance_profiles::require_in_none(call, role).await
}

/// Refuses to delete a user who still has a device for a second factor, a password, signing certificate or SSH public key. Errors: DeleteConflict.
pub(super) fn require_none(call: &Call<'_>, user: &UserRecord) -> Result<(), Failure> {
    let (records, id) = (&call.kms.records, &user.entity.id);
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
