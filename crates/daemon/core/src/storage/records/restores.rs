//! The stored state of a server that was restored or replaced.
//!
//! A store's *lineage* is the list of the *spans* that it descends from, each the commits of one
//! server process or cluster leader: see [`lineage`](super::lineage).
//!
//! A *history* is the series of backups and journal files that a server writes. A restored server
//! is on *hold* until an operator resumes it, and then begins a new history.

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
    /// The ID of the history that was restored. Absent if it was the domain's first history.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub previous: Option<[u8; 8]>,
    /// Why the server went on hold. Absent after the restore of a backup without its journal, and
    /// for a copied data folder or an accepted rollback.
    #[n(3)]
    pub cause: Option<HoldCause>,
}

/// Why a server is on hold, which decides how `resume` treats changes that only a journal has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum HoldCause {
    /// An operator chose a point of one journal, and discarded the other histories.
    #[n(0)]
    Chosen {
        /// Whether the chosen point was the end of that journal. If not, the journal's later
        /// changes are discarded too.
        #[n(0)]
        is_end: bool,
        /// The newest history that the operator could have chosen instead.
        #[cbor(n(1), with = "minicbor::bytes")]
        newest: [u8; 8],
    },
    /// The store was behind its journal, or lost, and the server has applied all of the journal's
    /// changes without an operator.
    #[n(1)]
    CaughtUp,
    /// The store is behind its journal, and could not catch up.
    #[n(2)]
    Behind,
    /// The store and the journal each have changes that the other lacks.
    #[n(3)]
    Forked,
    /// An operator restored a journal up to its end and has discarded nothing. This is also the
    /// cause if the server runs on a copied data folder, and has found the original server running.
    #[n(4)]
    Following,
}

/// What the marker file `restore-hold` in the data folder asks the server to do.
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
            // Keep the cause of a hold that is still in force, unless it is `CaughtUp` or
            // `Following`. Those would let the server apply the journal's changes without an
            // operator, but the marker may mean that the store is a copy of another server's.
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
    /// The ID of each span, the newest last, with the sequence number of its last commit. The
    /// number is `None` while the span is open.
    #[n(0)]
    pub writers: Vec<(u64, Option<u64>)>,
    /// When a standby was promoted in place of this server, if one was.
    #[n(1)]
    pub ended: Option<Millis>,
    /// The ID of the history that this store replaced when it was last promoted. A domain's first
    /// history has an ID of all zeros.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub replaced: Option<[u8; 8]>,
    /// The backup target (a folder or bucket) to which the journal was last written.
    #[n(3)]
    pub target: Option<String>,
    /// The exact ends of the spans for which the sequence number in `writers` is not enough, as in
    /// a cluster. Absent if the record was last written by an earlier release, which can make
    /// changes without an open span.
    #[n(4)]
    pub ends: Option<Vec<Point>>,
    /// The other histories that an operator has adopted or discarded, or that the store has left.
    #[n(5)]
    pub settled: Option<Vec<Settled>>,
    /// The number of the first journal file after the latest gap. The writer sets it when it finds
    /// files missing from the backup target, and skips their numbers.
    #[n(6)]
    pub first_file: Option<u64>,
    /// A history that the server began without an operator. If present, the journal and backups are
    /// written to it instead of the history in the [`RestoreRecord`].
    #[n(8)]
    pub branch: Option<Branch>,
    /// Set if this store, or one that it descends from, was found to be a copy of another server's
    /// store. It is the history that the backup target then named as the one to recover from.
    #[cbor(n(9), with = "minicbor::bytes")]
    pub copy_of: Option<[u8; 8]>,
    /// When this server, running without a journal, found a competing history in its backup target.
    /// Cleared when an operator resumes the server.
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
