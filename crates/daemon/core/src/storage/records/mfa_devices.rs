//! The stored form of MFA devices.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::{Millis, TagRecord, text};

/// A virtual MFA device.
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
    /// The user that it is assigned to, if any.
    #[n(5)]
    pub holder: Option<DeviceHolderRecord>,
    /// The time step of the last accepted code, or 0. Codes of this and earlier steps are rejected.
    #[n(6)]
    pub last_step: u64,
    /// How many time steps the device's clock is ahead of the key process's clock.
    #[n(7)]
    pub steps_ahead: i64,
    /// The number of wrong codes since the last correct one.
    #[n(8)]
    pub wrong_codes: u32,
    /// The end of the lockout that follows too many wrong codes.
    #[n(9)]
    pub paused_until: Option<Millis>,
}

/// The assignment of a device to a user.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeviceHolderRecord {
    /// The user, by unique id.
    #[n(0)]
    pub user: String,
    /// When the device was assigned.
    #[n(1)]
    pub since: Millis,
}

/// An entry in the index of a user's devices.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HeldDeviceRecord {
    /// The device's path and name.
    #[n(0)]
    pub name: String,
}

#[cfg(test)]
mod tests;
