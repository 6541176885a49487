//! The place of a file in a journal, and how a scheduled backup gets one.

use std::io::{self, ErrorKind, Read, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::storage::records::lineage::{BranchState, Point, Progress};
use strongroom_core::threads::sharded::locked;
use strongroom_store::replica::{HistoryId, Position};
use strongroom_store::{BackupFault, BackupReader, BackupWriter, Snapshot};

/// How long a backup waits for the journal's snapshot, and then for its file.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The length of [`Link::settled`], which version 0.5.0 requires.
const NEWEST_SETTLED: usize = 4;

/// The rows of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(super) enum Content {
    /// Those that have changed since the previous file.
    #[default]
    #[n(0)]
    Changes,
    /// All rows.
    #[n(1)]
    Full,
    /// None. A standby was promoted, and no file follows.
    #[n(2)]
    End,
    /// All rows, in a backup of the same snapshot as the journal file with this number.
    #[n(3)]
    Backup,
}

/// Whether all nodes of a cluster use the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) enum Sharing {
    /// A later leader may have written elsewhere.
    #[n(0)]
    Unproven,
    /// The members with this digest have each read a file of the journal.
    #[n(1)]
    Proven(#[n(0)] u32),
}

/// The place of a file in a journal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Link {
    #[n(0)]
    pub(super) content: Content,
    #[cbor(n(1), with = "minicbor::bytes")]
    pub(super) history: Option<[u8; 8]>,
    #[n(2)]
    pub(super) number: u64,
    /// The digest of the file that changes apply to.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub(super) previous: Option<[u8; 32]>,
    #[n(4)]
    pub(super) writer: u64,
    /// The last segment of the writer's audit log.
    #[n(5)]
    pub(super) log_segment: u64,
    /// A commit that the snapshot has, if the writer is a node.
    #[n(6)]
    pub(super) cluster: Option<(HistoryId, Position)>,
    /// The history that the writer's promotion has replaced; zeros for the first one.
    #[cbor(n(7), with = "minicbor::bytes")]
    pub(super) replaced: Option<[u8; 8]>,
    /// The last file so far that is dated before its predecessor.
    #[n(8)]
    pub(super) setback: Option<u64>,
    /// A point that has every change of this file. Earlier programs wrote none.
    #[n(9)]
    pub(super) change: Option<Point>,
    /// The last commit of the snapshot, if the writer is a node.
    #[n(10)]
    pub(super) index: Option<u64>,
    /// The span of a copy from which the writer has taken the journal back.
    #[n(11)]
    pub(super) retaken_from: Option<u64>,
    /// Present if the history began at a start without the end of the former one.
    #[n(13)]
    pub(super) branch: Option<BranchState>,
    /// The last changes of the newest other histories that the store has adopted or discarded.
    #[n(14)]
    pub(super) settled: Option<[Option<Point>; NEWEST_SETTLED]>,
    /// Present if the writer is a node. Older files lack it.
    #[n(15)]
    pub(super) sharing: Option<Sharing>,
    /// The writer's [place](crate::identity::home). Versions that wrote none kept no live record either.
    #[n(16)]
    pub(super) home: Option<u64>,
    /// Continues `settled` with all older histories. Older files lack it.
    #[n(17)]
    pub(super) older_settled: Option<Vec<Point>>,
}

impl Link {
    pub(super) fn settled_changes(&self) -> impl Iterator<Item = Point> {
        let newest = self.settled.iter().flatten().flatten();
        newest.chain(self.older_settled.iter().flatten()).copied()
    }

    /// Names all `changes`, which begin with the newest history.
    pub(super) fn set_settled_changes(&mut self, mut changes: impl Iterator<Item = Point>) {
        self.settled = Some(std::array::from_fn(|_| changes.next()));
        self.older_settled = Some(Vec::from_iter(changes)).filter(|older| !older.is_empty());
    }

    /// Returns the position of a snapshot with `sequence` in the writer's span.
    pub(super) fn progress(&self, sequence: u64) -> Progress {
        match self.cluster {
            Some((_, position)) => Progress::of_cluster(self.index.unwrap_or(position.index)),
            None => Progress::of_server(sequence),
        }
    }

    /// Returns the point of a file whose snapshot has `sequence`.
    pub(super) fn point(&self, sequence: u64, has_intents: bool) -> Point {
        let file = if has_intents { self.number } else { 0 };
        Point {
            span: self.writer,
            progress: Progress {
                file,
                ..self.progress(sequence)
            },
        }
    }

    pub(super) fn read(reader: &mut BackupReader<impl Read>) -> Result<Option<Self>, BackupFault> {
        let offset = reader.offset();
        let link = reader.link()?.map(minicbor::decode).transpose();
        link.map_err(|_| BackupFault::Damaged { offset })
    }

    pub(super) fn write(&self, writer: &mut BackupWriter, out: &mut dyn Write) -> io::Result<()> {
        writer.link(
            out,
            &minicbor::to_vec(self).map_err(|_| ErrorKind::InvalidData)?,
        )
    }
}

/// The snapshot of a journal file. Its link follows once the file is stored.
pub(super) type SharedSnapshot = (Snapshot, mpsc::Receiver<Link>);

/// Lets a backup use the snapshot of the next journal file.
#[derive(Default)]
pub(super) struct SnapshotRequest {
    waiting: Mutex<Option<mpsc::Sender<SharedSnapshot>>>,
    is_refused: AtomicBool,
}

impl SnapshotRequest {
    /// Blocks until the journal has stored a file. Returns `None` if it does not.
    pub(super) fn wait(&self) -> Option<(Snapshot, Link)> {
        let (sender, receiver) = mpsc::channel();
        *locked(&self.waiting) = Some(sender);
        let (snapshot, stored) = receiver.recv_timeout(WAIT_MAX).ok()?;
        let link = stored.recv_timeout(WAIT_MAX).ok()?;
        Some((
            snapshot,
            Link {
                content: Content::Backup,
                ..link
            },
        ))
    }

    /// Returns whether the journal, and with it the series of backups, may belong to another server.
    pub(super) fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    pub(super) fn set_refused(&self, is_refused: bool) {
        self.is_refused.store(is_refused, Ordering::Relaxed);
    }

    /// Returns where to send the snapshot, if a backup waits. Dropping the result declines.
    pub(super) fn take(&self) -> Option<mpsc::Sender<SharedSnapshot>> {
        locked(&self.waiting).take()
    }
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;

    #[test]
    fn a_link_has_fixed_bytes() {
        let link = Link {
            content: Content::Full,
            history: Some([9; 8]),
            number: 2,
            writer: 3,
            log_segment: 4,
            cluster: Some(([5; 16], Position { index: 6, term: 7 })),
            ..Link::default()
        };
        let expected = format!(
            "870148{}02f603048290{}820607",
            "09".repeat(8),
            "05".repeat(16)
        );
        assert_eq!(hex::encode(&minicbor::to_vec(&link).unwrap()), expected);
        let link = Link {
            change: Some(link.point(0, true)),
            index: Some(6),
            retaken_from: Some(8),
            branch: Some(BranchState::Confirmed),
            ..link
        };
        assert_eq!(
            hex::encode(&minicbor::to_vec(&link).unwrap()),
            format!("8e{}f6f68203830600020608f601", &expected[2..])
        );
        for (sharing, end) in [
            (Sharing::Unproven, "01f6820080"),
            (Sharing::Proven(9), "01f682018109"),
        ] {
            let link = Link {
                sharing: Some(sharing),
                ..link.clone()
            };
            assert!(hex::encode(&minicbor::to_vec(&link).unwrap()).ends_with(end));
        }
    }

    #[test]
    fn a_link_names_any_number_of_settled_changes() {
        for count in 0..=10 {
            let changes = Vec::from_iter((0..count).map(|span| Point {
                span,
                progress: Progress::of_server(1),
            }));
            let mut link = Link::default();
            link.set_settled_changes(changes.iter().copied());
            let read: Link = minicbor::decode(&minicbor::to_vec(&link).unwrap()).unwrap();
            assert_eq!(Vec::from_iter(read.settled_changes()), changes);
        }
    }
}
