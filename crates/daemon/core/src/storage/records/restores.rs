//! The stored state of a server that was restored or replaced.

use minicbor::{Decode, Encode};
use strongroom_store::{Name, Table};

use super::lineage::{Branch, Point, Settled};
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
    /// Absent after the restore of one backup, and for a copy or an accepted rollback.
    #[n(3)]
    pub cause: Option<HoldCause>,
}

/// Why a server is on hold, which decides how `resume` treats changes that only a journal has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum HoldCause {
    /// An operator chose a point of one journal, and discarded the other histories.
    #[n(0)]
    Chosen {
        /// Whether that was its end. Otherwise its later changes are discarded.
        #[n(0)]
        is_end: bool,
        /// The newest history that the operator could have chosen instead.
        #[cbor(n(1), with = "minicbor::bytes")]
        newest: [u8; 8],
    },
    /// The store was behind its journal, or lost, and has taken all of its changes without an operator.
    #[n(1)]
    CaughtUp,
    /// It is behind, and could not catch up.
    #[n(2)]
    Behind,
    /// It has changes that the journal lacks, and lacks some of the journal's.
    #[n(3)]
    Forked,
    /// An operator asked for the end of a journal and has discarded nothing, or the server has found
    /// its original running.
    #[n(4)]
    Following,
}

/// The request in a marker file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldRequest {
    /// Go on hold, or keep the current hold.
    Stay,
    /// Begin a new hold, regardless of the store's own record.
    Begin(Option<HoldCause>),
}

impl HoldRequest {
    /// Returns the cause of the hold that follows the record `last`.
    pub fn cause(self, last: Option<&RestoreRecord>) -> Option<HoldCause> {
        match self {
            Self::Begin(cause) => cause,
            // The store may be a copy, which must not follow the journal unasked.
            Self::Stay => last
                .filter(|last| last.history.is_none())?
                .cause
                .filter(|cause| !matches!(cause, HoldCause::CaughtUp | HoldCause::Following)),
        }
    }
}

impl RestoreRecord {
    /// Returns the name of the only such record.
    pub fn name() -> Name {
        Name::new(Table::Restores, &[])
    }
}

/// The store's lineage, and the backup journal of its present history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct JournalRecord {
    /// The ID of each span, the newest last, with the sequence at which it ended.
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
    /// The ends of spans that a sequence does not describe. Absent if the record was last written by
    /// a program that begins no span before a change.
    #[n(4)]
    pub ends: Option<Vec<Point>>,
    /// The other histories that an operator has adopted or discarded, or that the store has left.
    #[n(5)]
    pub settled: Option<Vec<Settled>>,
    /// The number at which the journal continued after its target last lacked files.
    #[n(6)]
    pub first_file: Option<u64>,
    /// If present, its history replaces that of the [`RestoreRecord`] for the journal and backups.
    #[n(8)]
    pub branch: Option<Branch>,
    /// The history that was live when this store, or one that it descends from, became a copy.
    #[cbor(n(9), with = "minicbor::bytes")]
    pub copy_of: Option<[u8; 8]>,
    /// When a server without a journal found another history, unless an operator has resumed it since.
    #[n(10)]
    pub fork_found: Option<Millis>,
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
            ..JournalRecord::default()
        };
        assert_eq!(
            hex::encode(&record.to_bytes()),
            "0184828201038202f607480909090909090909622f62"
        );
        let copy = JournalRecord {
            copy_of: Some([0; 8]),
            ..JournalRecord::default()
        };
        assert_eq!(
            hex::encode(&copy.to_bytes()),
            "018a80f6f6f6f6f6f6f6f6480000000000000000"
        );
        let forked = JournalRecord {
            fork_found: Some(Millis(7)),
            ..JournalRecord::default()
        };
        assert_eq!(
            hex::encode(&forked.to_bytes()),
            "018b80f6f6f6f6f6f6f6f6f607"
        );
    }

    #[test]
    fn the_causes_of_a_hold_are_stable() {
        let chosen = HoldCause::Chosen {
            is_end: true,
            newest: [9; 8],
        };
        for (cause, bytes) in [
            (chosen, "820082f5480909090909090909"),
            (HoldCause::CaughtUp, "820180"),
            (HoldCause::Behind, "820280"),
            (HoldCause::Forked, "820380"),
            (HoldCause::Following, "820480"),
        ] {
            let record = RestoreRecord {
                time: Millis(7),
                history: None,
                previous: None,
                cause: Some(cause),
            };
            assert_eq!(
                hex::encode(&record.to_bytes()),
                format!("018407f6f6{bytes}")
            );
        }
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
                    cause: None,
                },
                hex::decode(bytes).unwrap(),
            );
            assert_eq!(record.to_bytes(), bytes);
            assert_eq!(RestoreRecord::from_bytes(&bytes), Ok(record));
        }
    }
}
