//! The custodians: the people to whom unseal shares were encrypted. The file `hsm.seal` does not
//! name them.
//!
//! A *slot* is one way of unsealing in that file, such as one set of shares.

use minicbor::{Decode, Encode};
use strongroom_store::{Name, Table};

use super::{Millis, records};

/// The custodians of all slots. Only stores of version 5 or later have this record.
///
/// INVARIANT: a custodian is recorded here before the slot is added to `hsm.seal`, and is dropped
/// before another slot takes that name. Readers must therefore ignore the entries of slots that
/// `hsm.seal` does not have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct CustodiansRecord {
    /// The custodian of each share.
    #[n(0)]
    pub custodians: Vec<CustodianRecord>,
    /// The latest slots without custodians that were removed while another slot had custodians,
    /// oldest first. An entry is written before the removal, so its slot still exists if the
    /// removal has failed.
    #[cbor(n(1), default)]
    pub removed: Vec<RemovedSlotRecord>,
}

/// A removed slot that one person could open. Earlier backups and journal files still contain it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RemovedSlotRecord {
    /// The name of the slot.
    #[n(0)]
    pub slot: String,
    /// When it was removed.
    #[n(1)]
    pub time: Millis,
}

/// The custodian of one share.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CustodianRecord {
    /// The name of the slot.
    #[n(0)]
    pub slot: String,
    /// The number of the share, from 1.
    #[n(1)]
    pub share: u8,
    /// The age recipient, abbreviated if it is long.
    #[n(2)]
    pub recipient: String,
    /// The SubjectPublicKeyInfo of the Ed25519 key that the share derives for acknowledgments.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub verifier: Vec<u8>,
    /// How often the custodian has acknowledged holding the share. The next acknowledgment signs
    /// this number, so that an earlier one cannot be replayed.
    #[n(4)]
    pub acknowledgments: u64,
    /// When the custodian last acknowledged the share.
    #[n(5)]
    pub acknowledged: Option<Millis>,
}

impl CustodiansRecord {
    /// Returns the name of the only such record.
    pub fn name() -> Name {
        Name::new(Table::Custodians, &[])
    }
}

records!(CustodiansRecord);

#[cfg(test)]
mod tests;
