//! Stores MFA devices. They are read only to verify a code or to manage them, so they are not
//! cached. The index of a user's devices is updated in the same commit as the device's assignment.

use strongroom_base::id::AccountId;
use strongroom_policy::Arn;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::counts::Change;
use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::records::{HeldDeviceRecord, MfaDeviceRecord, Stored};

/// The resource type in a device's ARN, which precedes its path.
const KIND: &str = "mfa";

/// The account and name that identify a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceName {
    pub account: AccountId,
    /// Its path and name, `/name` or `/…/name`.
    pub name: String,
}

impl DeviceName {
    /// Returns the name of the device that `record` describes.
    pub fn of(record: &MfaDeviceRecord) -> Self {
        Self {
            account: record.account,
            name: record.name.clone(),
        }
    }

    /// Parses a serial number, which is the device's ARN. Returns `None` unless it names an MFA
    /// device of `account`. The partition is ignored, because a device has a single ARN for all
    /// Regions.
    pub fn with_serial_number(account: AccountId, serial_number: &str) -> Option<Self> {
        let arn: Arn = serial_number.parse().ok()?;
        let is_of_account = arn.account() == account.as_str();
        let is_of_iam = (arn.service(), arn.region()) == ("iam", "");
        let name = arn.resource().strip_prefix(KIND)?;
        (is_of_account && is_of_iam && name.starts_with('/')).then(|| Self {
            account,
            name: name.to_owned(),
        })
    }

    /// The resource part of its ARN, `mfa/…`.
    pub(crate) fn resource(&self) -> String {
        format!("{KIND}{}", self.name)
    }

    fn store_name(&self) -> Name {
        let account = self.account.as_str().as_bytes();
        Name::new(Table::MfaDevices, &[account, self.name.as_bytes()])
    }

    fn held_store_name(&self, user: &str) -> Name {
        Name::new(
            Table::UserMfaDevices,
            &[user.as_bytes(), self.name.as_bytes()],
        )
    }
}

impl Repository {
    /// Returns the device, if it exists.
    pub fn mfa_device(
        &self,
        name: &DeviceName,
    ) -> Result<Option<Stored<MfaDeviceRecord>>, Failure> {
        self.read(&name.store_name())
    }

    /// Lists the devices of an account, in arbitrary order.
    pub fn list_mfa_devices(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<MfaDeviceRecord>, Failure> {
        let leading = [account.as_str().as_bytes()];
        self.list(Table::MfaDevices, &leading, after, limit)
    }

    /// Returns the position of a device in its account's list.
    pub fn place_of_mfa_device(&self, record: &MfaDeviceRecord) -> Result<Cursor, Failure> {
        let key = self.store.store_key(&DeviceName::of(record).store_name())?;
        Ok(Cursor::from_bytes(&key))
    }

    /// Whether `cursor` belongs to the list of an account's devices.
    pub fn is_cursor_of_mfa_devices(&self, account: &AccountId, cursor: &Cursor) -> bool {
        self.is_cursor_under(Table::MfaDevices, &[account.as_str().as_bytes()], cursor)
    }

    /// Lists the devices of all accounts, with their versions.
    pub(crate) fn list_all_mfa_devices(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<MfaDeviceRecord>>, Failure> {
        self.list_stored(Table::MfaDevices, &[], after, limit)
    }

    /// Returns up to `limit` devices of the user with this unique id.
    pub fn list_held_mfa_devices(
        &self,
        user: &str,
        limit: usize,
    ) -> Result<Vec<HeldDeviceRecord>, Failure> {
        let listed = self.list(Table::UserMfaDevices, &[user.as_bytes()], None, limit)?;
        Ok(listed.records)
    }
}

impl Changes {
    /// Writes a device.
    pub fn put_mfa_device(mut self, expect: Expect, record: &MfaDeviceRecord) -> Self {
        if expect == Expect::Absent {
            let counted = (record.account, Table::MfaDevices);
            self.recounted.push((counted, Change::Created));
        }
        self.put(DeviceName::of(record).store_name(), expect, record)
    }

    /// Deletes a device, which must be unassigned.
    pub fn delete_mfa_device(mut self, stored: &Stored<MfaDeviceRecord>) -> Self {
        let counted = (stored.record.account, Table::MfaDevices);
        self.recounted.push((counted, Change::Deleted));
        let name = DeviceName::of(&stored.record).store_name();
        self.delete(name, stored.version)
    }

    /// Adds a device to the index of a user's devices. Write the device's record in the same
    /// commit.
    pub fn hold_mfa_device(self, user: &str, device: &MfaDeviceRecord) -> Self {
        let name = device.name.clone();
        self.put(
            DeviceName::of(device).held_store_name(user),
            Expect::Absent,
            &HeldDeviceRecord { name },
        )
    }

    /// Removes a device from the index of a user's devices.
    pub fn release_mfa_device(self, user: &str, device: &MfaDeviceRecord) -> Self {
        self.delete(DeviceName::of(device).held_store_name(user), 1)
    }
}
