//! The stored form of devices for a second factor.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::{Millis, TagRecord, text};

/// A virtual device for a second factor.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct MfaDeviceRecord {
    /// The account it belongs to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// Its path and name, `/name` or `/…/name`.
    #[n(1)]
    pub name: String,
    /// When it was created.
    #[n(2)]
    pub created: Millis,
    /// Its seed, wrapped by the key process.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub token: Vec<u8>,
    /// Its tags, in the order they were added.
    #[n(4)]
    pub tags: Vec<TagRecord>,
    /// Who has it, if somebody does.
    #[n(5)]
    pub holder: Option<DeviceHolderRecord>,
    /// The step whose code counted last, 0 when none did: its code and earlier ones count no more.
    #[n(6)]
    pub last_step: u64,
    /// How many steps its clock is ahead of the key process's.
    #[n(7)]
    pub steps_ahead: i64,
    /// How many wrong codes came since the last right one.
    #[n(8)]
    pub wrong_codes: u32,
    /// Until when it takes no codes, after too many wrong ones.
    #[n(9)]
    pub paused_until: Option<Millis>,
}

/// Who has a device.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeviceHolderRecord {
    /// The user, by unique id.
    #[n(0)]
    pub user: String,
    /// Since when.
    #[n(1)]
    pub since: Millis,
}

/// That a user has a device.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HeldDeviceRecord {
    /// The device's path and name.
    #[n(0)]
    pub name: String,
}

#[cfg(test)]
mod tests;
