//! The lineage of a store: the spans that it descends from, which show whether it contains the
//! changes of another store (docs/design/takeover.md).

use minicbor::{Decode, Encode};

use super::restores::JournalRecord;

/// The most spans that a store remembers. An older snapshot counts as forked.
const SPANS_MAX: usize = 1024;
/// The most settled histories that it remembers.
const SETTLED_MAX: usize = 256;
/// The most histories that a branch remembers having left.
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
    /// The journal file whose intents follow those commits, or 0.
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

/// Another history, as it was when an operator resumed this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Settled {
    /// Its ID; zeros for the first one.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub history: [u8; 8],
    /// Its last change, unless its journal could not be read.
    #[n(1)]
    pub change: Option<Point>,
}

/// The history that began when the server started without the end of its journal, or in a moved folder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Branch {
    /// Its ID.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub history: [u8; 8],
    /// The histories that the store has left in this way since its last hold, the oldest first.
    #[n(1)]
    pub left: Vec<[u8; 8]>,
    /// Whether an operator has vouched for the store.
    #[n(2)]
    pub state: BranchState,
}

/// Whether an operator has vouched for the store of a [`Branch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum BranchState {
    /// Missing files may have changes that the store lacks, or the server may be a copy.
    #[n(0)]
    Unconfirmed,
    /// An operator has kept the store.
    #[n(1)]
    Confirmed,
}

impl Branch {
    /// Returns whether it began without the end of a journal, and nobody has vouched for the store.
    pub fn lacks_journal_end(&self) -> bool {
        self.state == BranchState::Unconfirmed && !self.left.is_empty()
    }

    /// Returns whether it began in a moved folder, and nobody has confirmed that. A move leaves no
    /// history behind.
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
        // An earlier program may have made changes since its last span.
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

    /// Begins `span`. At the limit, it forgets the oldest span other than `needed`.
    pub fn open(&mut self, span: u64, needed: Option<u64>) {
        self.writers.push((span, None));
        // Spans without a claim may accumulate, because only a claim knows which one the journal needs.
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

    /// Leaves the history `former`, whose journal then competes with that of `history`.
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
