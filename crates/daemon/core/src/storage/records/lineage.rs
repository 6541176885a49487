//! The lineage of a store: the spans that it descends from, which show whether it contains the
//! changes of another store (docs/design/takeover.md).
//!
//! A *span* is the series of commits that one server process or cluster leader has made, and has a
//! random ID. It is *open* until its end is recorded.
//!
//! A *history* is the series of backups and journal files that a server writes between two restores
//! or takeovers. It is *settled* once an operator has adopted or discarded it, or the store has
//! left it. Its changes then need no further decision.

use minicbor::{Decode, Encode};

use super::restores::JournalRecord;

/// The maximum number of spans that a store remembers. A snapshot from before the oldest of them
/// cannot be recognized as an ancestor, so it counts as forked.
const SPANS_MAX: usize = 1024;
/// The maximum number of settled histories that a store remembers.
const SETTLED_MAX: usize = 256;
/// The maximum length of [`Branch::left`].
const LEFT_MAX: usize = 64;

/// A position within one span.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Progress {
    /// The index of a cluster's last commit.
    #[n(0)]
    pub index: Option<u64>,
    /// The number of a single server's commits.
    #[n(1)]
    pub sequence: u64,
    /// The number of a journal file, if the position also includes that file's intents, or 0.
    /// Intents are commits of key material that are copied to the journal before they are made.
    #[n(2)]
    pub file: u64,
}

/// Identifies one state of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Point {
    /// The ID of the span.
    #[n(0)]
    pub span: u64,
    /// The position within it.
    #[n(1)]
    pub progress: Progress,
}

/// A settled history, as it was when an operator resumed this store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Settled {
    /// Its ID, which is all zeros for a domain's first history.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub history: [u8; 8],
    /// Its last change, unless its journal could not be read.
    #[n(1)]
    pub change: Option<Point>,
}

/// A history that the server began by itself, because it could not find the end of its journal, or
/// because its data folder was moved.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Branch {
    /// Its ID.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub history: [u8; 8],
    /// The histories that the store has left since its last hold because their journal's end was
    /// missing, oldest first.
    #[n(1)]
    pub left: Vec<[u8; 8]>,
    #[n(2)]
    pub state: BranchState,
}

/// Whether an operator has confirmed that the store of a [`Branch`] is the one to continue with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum BranchState {
    /// Not confirmed: missing journal files may have changes that the store lacks, or the data
    /// folder may be a copy whose original is still in use.
    #[n(0)]
    Unconfirmed,
    /// An operator has chosen to continue with this store.
    #[n(1)]
    Confirmed,
}

impl Branch {
    /// Returns whether the branch began because the end of a journal was missing, and no operator
    /// has confirmed it.
    pub fn lacks_journal_end(&self) -> bool {
        self.state == BranchState::Unconfirmed && !self.left.is_empty()
    }

    /// Returns whether the branch began because the data folder was moved, and no operator has
    /// confirmed it. A move is recognized by an empty `left`.
    pub fn is_unconfirmed_move(&self) -> bool {
        self.state == BranchState::Unconfirmed && self.left.is_empty()
    }
}

impl Progress {
    /// Returns the position of a single server.
    pub fn of_server(sequence: u64) -> Self {
        Self {
            sequence,
            ..Self::default()
        }
    }

    /// Returns the position of a cluster.
    pub fn of_cluster(index: u64) -> Self {
        Self {
            index: Some(index),
            ..Self::default()
        }
    }

    /// Returns whether it is at or after `other`.
    pub fn reaches(self, other: Self) -> bool {
        match self.index.zip(other.index) {
            Some((own, theirs)) if own != theirs => own > theirs,
            _ => (self.sequence, self.file) >= (other.sequence, other.file),
        }
    }
}

impl JournalRecord {
    /// Returns whether a span has no end yet.
    pub fn has_open_span(&self) -> bool {
        self.writers.iter().any(|(_, end)| end.is_none())
    }

    /// Ends every open span at `progress`.
    pub fn close(&mut self, progress: Progress) {
        // A record without `ends` was written by an earlier release, which could make changes
        // without an open span. If its last span is closed, add a span that covers any such
        // changes.
        if let (None, Some(&(last, Some(_)))) = (&self.ends, self.writers.last()) {
            self.writers.push((last.wrapping_add(1), None));
        }
        let ends = self.ends.get_or_insert_default();
        for (span, end) in self.writers.iter_mut().filter(|(_, end)| end.is_none()) {
            *end = Some(progress.sequence);
            if progress != Progress::of_server(progress.sequence) {
                ends.push(Point {
                    span: *span,
                    progress,
                });
            }
        }
    }

    /// Begins `span`. If there are then too many spans, forgets the oldest ones other than
    /// `needed`, which is the span that wrote the journal's last file.
    pub fn open(&mut self, span: u64, needed: Option<u64>) {
        self.writers.push((span, None));
        // Only the journal's writer knows which span is needed. Other callers pass `None` and get a
        // higher limit, so that they are unlikely to forget that span.
        let limit = if needed.is_some() {
            SPANS_MAX
        } else {
            2 * SPANS_MAX
        };
        let surplus = self.writers.len().saturating_sub(limit);
        let oldest = self.writers.extract_if(.., |(id, _)| Some(*id) != needed);
        for (forgotten, _) in oldest.take(surplus) {
            self.ends
                .get_or_insert_default()
                .retain(|end| end.span != forgotten);
        }
    }

    /// Returns where `span` ended, if the store descends from it.
    pub fn end_of(&self, span: u64) -> Option<Progress> {
        let (_, sequence) = self.writers.iter().find(|(id, _)| *id == span)?;
        let exact = self.ends.iter().flatten().find(|end| end.span == span);
        exact
            .map(|end| end.progress)
            .or(sequence.map(Progress::of_server))
    }

    /// Returns whether a closed span includes `point`.
    pub fn has(&self, point: Point) -> bool {
        self.end_of(point.span)
            .is_some_and(|end| end.reaches(point.progress))
    }

    /// Returns the end of the newest span, after which the store has no change.
    pub fn last_point(&self) -> Option<Point> {
        let (span, _) = *self.writers.last()?;
        Some(Point {
            span,
            progress: self.end_of(span)?,
        })
    }

    /// Leaves the history `former`, and begins the unconfirmed branch `history`. The journals of
    /// the two histories then compete.
    pub fn begin_branch(&mut self, former: [u8; 8], history: [u8; 8]) {
        let mut left = self.branch.take().map_or(Vec::new(), |branch| branch.left);
        left.push(former);
        left.drain(..left.len().saturating_sub(LEFT_MAX));
        self.settle(&[Settled {
            history: former,
            change: None,
        }]);
        (self.target, self.first_file) = (None, None);
        self.branch = Some(Branch {
            history,
            left,
            state: BranchState::Unconfirmed,
        });
    }

    /// Returns how `history` was settled, if it was.
    pub fn settlement(&self, history: [u8; 8]) -> Option<&Settled> {
        self.settled
            .iter()
            .flatten()
            .find(|known| known.history == history)
    }

    /// Records `histories` as settled.
    pub fn settle(&mut self, histories: &[Settled]) {
        for history in histories {
            let earlier = self
                .settlement(history.history)
                .and_then(|known| known.change);
            let settled = self.settled.get_or_insert_default();
            settled.retain(|known| known.history != history.history);
            settled.push(Settled {
                change: history.change.or(earlier),
                ..*history
            });
            settled.drain(..settled.len().saturating_sub(SETTLED_MAX));
        }
    }
}

#[cfg(test)]
mod tests;
