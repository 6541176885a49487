//! Lists what must be removed before a user or role can be deleted.

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::second_factors::serial_number;
use strongroom_core::storage::records::{RoleRecord, UserRecord};
use strongroom_core::storage::repository::DeviceName;

use super::instance_profiles;
use super::mfa_devices::DEVICES_PER_USER_MAX;
use super::queries::CredentialQueries;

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
    let (records, id) = (&call.core.records, &user.entity.id);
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

/// Returns the names of the instance profiles that `role` is in.
pub async fn instance_profiles_of(
    call: &Call<'_>,
    role: &RoleRecord,
) -> Result<Vec<String>, Failure> {
    let profiles = instance_profiles::of_role(call, &role.entity.id).await?;
    let names = profiles
        .iter()
        .map(|profile| profile.instance_profile_name.as_str().to_owned());
    Ok(names.collect())
}
