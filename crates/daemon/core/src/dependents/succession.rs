//! Records which key replaces which. The link is a record of its own and not a tag of the key,
//! because a principal that may set tags could then direct a replacement to a key that it controls.

use minicbor::{Decode, Encode};
use strongroom_store::{Expect, Name, ServiceTable, Table};

use crate::failure::Failure;
use crate::storage::key::KeyName;
use crate::storage::records::{Millis, Stored, records};
use crate::storage::repository::{Changes, Repository};

/// Holds each [`Succession`] twice: under the former key's ARN with `from`, and under the
/// successor's ARN with `to`. The table exists since stored version 5.
pub const SUCCESSIONS: Table = Table::Service(&ServiceTable {
    number: 234,
    name: "KeySuccessions",
    holds: None,
});

/// The replacement of one key by another.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Succession {
    /// The replaced key.
    #[n(0)]
    pub former: KeyName,
    /// The new key. This record is stored before the key is created, so that an interruption cannot
    /// leave a key that no record names.
    #[n(1)]
    pub successor: KeyName,
    /// When the replacement began.
    #[n(2)]
    pub began: Millis,
    /// Whether the former key must no longer encrypt.
    #[n(3)]
    pub is_compromised: bool,
    /// Whether the former key's permissions have been copied to the successor. They are copied only
    /// once, so that repeating the replacement cannot undo a later revocation.
    #[n(4)]
    pub has_access: bool,
    /// Whether the aliases have moved. An alias that is pointed at the former key afterwards is not
    /// moved.
    #[n(5)]
    pub has_aliases: bool,
}

records!(Succession);

impl Succession {
    /// Returns the succession in which the key `arn` is replaced.
    pub fn from_key(records: &Repository, arn: &str) -> Result<Option<Stored<Self>>, Failure> {
        records.read(&row(arn, b"from"))
    }

    /// Returns the succession in which the key `arn` is the successor.
    pub fn to_key(records: &Repository, arn: &str) -> Result<Option<Stored<Self>>, Failure> {
        records.read(&row(arn, b"to"))
    }

    /// Returns the successor of the key `arn`, that key's successor, and so on. The list ends
    /// before the first successor to which the permissions have not been copied yet.
    pub fn heirs(records: &Repository, arn: &str) -> Result<Vec<KeyName>, Failure> {
        let (mut heirs, mut arn) = (Vec::new(), arn.to_owned());
        // Each successor is a new key, so the chain has no cycle.
        while let Some(Stored { record, .. }) = Self::from_key(records, &arn)?
            && record.has_access
        {
            arn = record.successor.arn();
            heirs.push(record.successor);
        }
        Ok(heirs)
    }

    /// Returns the changes that store this succession under both keys.
    pub fn changes(&self, records: &Repository) -> Result<Changes, Failure> {
        let rows = [
            row(&self.former.arn(), b"from"),
            row(&self.successor.arn(), b"to"),
        ];
        rows.into_iter()
            .try_fold(Changes::default(), |changes, row| {
                let (expect, _): (Expect, Option<Self>) = records.read_replaceable(&row)?;
                Ok(changes.put(row, expect, self))
            })
    }
}

fn row(arn: &str, side: &[u8]) -> Name {
    Name::new(SUCCESSIONS, &[arn.as_bytes(), side])
}
