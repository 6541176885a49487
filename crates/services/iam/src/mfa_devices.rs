//! Devices for a second factor: virtual ones, which users have. STS begins sessions by their codes; what comes of a code
//! is decided in `identity::second_factors`.

use strongroom_aws::error::QueryException;
use strongroom_aws::text::iam::mfa_devices as text;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::harm;
use strongroom_core::identity::second_factors;
use strongroom_core::request::query;
use strongroom_core::storage::records::{MfaDeviceRecord, Stored, UserRecord};
use strongroom_core::storage::repository::DeviceName;
use strongroom_core::table;

use super::SERVICE;
use crate::harms;

mod assignment;
mod lists;
mod qr_code;
mod tags;
mod virtual_devices;

/// IAM User Guide, "IAM and AWS STS quotas": devices of one user.
pub(super) const DEVICES_PER_USER_MAX: usize = 8;

table! {
    "CreateVirtualMFADevice" query::<virtual_devices::CreateVirtualMFADevice>, Entity ["iam:CreateVirtualMFADevice", "iam:TagMFADevice"], Mutation, Noted => [];
    "DeactivateMFADevice" query::<assignment::DeactivateMFADevice>, Entity ["iam:DeactivateMFADevice"], Mutation => [harm::ROUTINE_LOSS];
    "DeleteVirtualMFADevice" query::<virtual_devices::DeleteVirtualMFADevice>, Entity ["iam:DeleteVirtualMFADevice"], Mutation => [];
    "EnableMFADevice" query::<assignment::EnableMFADevice>, Entity ["iam:EnableMFADevice"], Mutation => [harms::CREDENTIAL_ADDED, harm::ROUTINE_REACH];
    "GetMFADevice" query::<lists::GetMFADevice>, Entity ["iam:GetMFADevice"], Read;
    "ListMFADeviceTags" query::<tags::ListMFADeviceTags>, Entity ["iam:ListMFADeviceTags"], Read;
    "ListMFADevices" query::<lists::ListMFADevices>, Entity ["iam:ListMFADevices"], Read;
    "ListVirtualMFADevices" query::<lists::ListVirtualMFADevices>, Account ["iam:ListVirtualMFADevices"], Read;
    "ResyncMFADevice" query::<assignment::ResyncMFADevice>, Entity ["iam:ResyncMFADevice"], Mutation => [];
    "TagMFADevice" query::<tags::TagMFADevice>, Entity ["iam:TagMFADevice"], Mutation => [];
    "UntagMFADevice" query::<tags::UntagMFADevice>, Entity ["iam:UntagMFADevice"], Mutation => [];
}

/// The devices of a user of the caller's account.
fn of_user(call: &Call<'_>, user: &UserRecord) -> Result<Vec<MfaDeviceRecord>, Failure> {
    let (records, account) = (&call.core.records, call.caller.account);
    let held = records.list_held_mfa_devices(&user.entity.id, DEVICES_PER_USER_MAX)?;
    let mut devices = Vec::with_capacity(held.len());
    for held in held {
        let name = held.name;
        let device = records.mfa_device(&DeviceName { account, name })?;
        devices.push(
            device
                .ok_or(Cause::Inconsistent("a user's MFA device is missing"))?
                .record,
        );
    }
    Ok(devices)
}

/// The device with this serial number. Errors: NoSuchEntity.
fn get(call: &Call<'_>, serial_number: &str) -> Result<Stored<MfaDeviceRecord>, Failure> {
    let found = match DeviceName::with_serial_number(call.caller.account, serial_number) {
        Some(name) => call.core.records.mfa_device(&name)?,
        None => None,
    };
    found.ok_or_else(|| no_such_entity(&text::no_such_device(serial_number)))
}

/// The device with this serial number, which `user` has. Errors: NoSuchEntity.
fn held_by(
    call: &Call<'_>,
    user: &UserRecord,
    serial_number: &str,
) -> Result<Stored<MfaDeviceRecord>, Failure> {
    let device = get(call, serial_number)?;
    match is_held_by(&device.record, user) {
        true => Ok(device),
        false => Err(no_such_entity(text::NOT_OF_USER)),
    }
}

fn is_held_by(device: &MfaDeviceRecord, user: &UserRecord) -> bool {
    let holder = device.holder.as_ref();
    holder.is_some_and(|holder| holder.user == user.entity.id)
}

fn no_such_entity(text: &str) -> Failure {
    refuse_with(QueryException::NoSuchEntity, text)
}

fn serial_number(call: &Call<'_>, device: &MfaDeviceRecord) -> String {
    second_factors::serial_number(call.caller.partition(), &DeviceName::of(device))
}
