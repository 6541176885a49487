//! The stored form of the space that accounts have used in a nearly full etcd.
//!
//! Each account may use only a *share* of the space that is left: see
//! `repository/space_shares/ledger.rs`.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::text;

/// The accounts that have written the most.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SpaceSharesRecord {
    #[n(0)]
    pub accounts: Vec<SpaceShareRecord>,
}

/// The bytes that one account has written.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SpaceShareRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The bytes written within its share.
    #[n(1)]
    pub written: u64,
    /// The bytes of policies written beyond its share.
    #[n(2)]
    pub policies: u64,
}
