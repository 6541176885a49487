//! What an account has set for all of its users.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;
use strongroom_core::storage::records::text;

/// What an account has set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AccountSettingsRecord {
    /// What the account is also called.
    #[n(0)]
    pub alias: Option<String>,
    /// What passwords its users may have.
    #[n(1)]
    pub passwords: Option<PasswordPolicyRecord>,
    /// The ids of deletions of service-linked roles, newest first, as many as are remembered.
    #[cbor(n(2), default)]
    pub deletions: Vec<String>,
}

/// A password policy.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PasswordPolicyRecord {
    /// The least number of characters.
    #[n(0)]
    pub length_min: u32,
    /// Whether a symbol is needed.
    #[n(1)]
    pub symbols: bool,
    /// Whether a digit is needed.
    #[n(2)]
    pub numbers: bool,
    /// Whether a capital letter is needed.
    #[n(3)]
    pub uppercase: bool,
    /// Whether a small letter is needed.
    #[n(4)]
    pub lowercase: bool,
    /// AllowUsersToChangePassword.
    #[n(5)]
    pub users_may_change: bool,
    /// After how many days a password expires.
    #[n(6)]
    pub age_days_max: Option<u32>,
    /// How many earlier passwords may not be used again.
    #[n(7)]
    pub reuse_prevention: Option<u32>,
    /// HardExpiry.
    #[n(8)]
    pub hard_expiry: Option<bool>,
}

/// Whose an alias of an account is.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AccountAliasRecord {
    /// The account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
}

#[cfg(test)]
mod tests;
