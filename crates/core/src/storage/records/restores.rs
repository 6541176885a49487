//! The stored state of a server that was restored or replaced.

use minicbor::{Decode, Encode};
use strongroom_store::{Name, Table};

use super::{Millis, records};

/// The last restore. A store that was never restored has no such record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RestoreRecord {
    /// When the restored store was first opened. This also identifies the hold.
    #[n(0)]
    pub time: Millis,
    /// The ID of the history that began when an operator resumed the server. Absent until then.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub history: Option<[u8; 8]>,
    /// The ID of the history that was restored, unless that was the first.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub previous: Option<[u8; 8]>,
}

impl RestoreRecord {
    pub(crate) fn name() -> Name {
        Name::new(Table::Restores, &[])
    }
}

/// The backup journal of the present history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct JournalRecord {
    /// The IDs under which this store has written files, the newest last. On a single server, each has
    /// the sequence at which the store was next opened: a file beyond it has commits that the store lacks.
    #[n(0)]
    pub writers: Vec<(u64, Option<u64>)>,
    /// When a standby was promoted, if one was.
    #[n(1)]
    pub ended: Option<Millis>,
    /// The history that the last promotion of this store has replaced; zeros for the first one.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub replaced: Option<[u8; 8]>,
    /// The folder or bucket of the last writer.
    #[n(3)]
    pub target: Option<String>,
}

impl JournalRecord {
    /// Returns the name of the only such record.
    pub fn name() -> Name {
        Name::new(Table::Journal, &[])
    }
}

records!(RestoreRecord, JournalRecord);

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;
    use crate::storage::records::Record;

    #[test]
    fn the_journal_record_is_stable() {
        let record = JournalRecord {
            writers: vec![(1, Some(3)), (2, None)],
            ended: Some(Millis(7)),
            replaced: Some([9; 8]),
            target: Some("/b".to_owned()),
        };
        assert_eq!(
            hex::encode(&record.to_bytes()),
            "0184828201038202f607480909090909090909622f62"
        );
    }

    #[test]
    fn the_stored_form_is_stable() {
        let time = Millis(7);
        for (history, bytes) in [(None, "018107"), (Some([9; 8]), "018207480909090909090909")] {
            let (record, bytes) = (
                RestoreRecord {
                    time,
                    history,
                    previous: None,
                },
                hex::decode(bytes).unwrap(),
            );
            assert_eq!(record.to_bytes(), bytes);
            assert_eq!(RestoreRecord::from_bytes(&bytes), Ok(record));
        }
    }
}
