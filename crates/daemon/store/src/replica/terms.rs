//! The list of recent terms. A term is one period in which one node leads. The list proves whether
//! one [`Position`] descends from another.

use super::head::Position;
use super::layout;
use crate::engine::{Entry, Expect, StoreError};
use crate::sealed::SealedStore;

const FORMAT: u8 = 1;
/// The most terms that are remembered. A node that is offline for more terms must join again.
const TERMS_MAX: usize = 4096;

/// How a position relates to a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// The history contains it.
    Contained,
    /// Its index is higher than any in the history.
    Ahead,
    /// The history has another commit at its index.
    Diverged,
    /// It is older than every remembered term.
    Forgotten,
}

/// The first position of each term, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Terms(Vec<Position>);

impl Terms {
    /// Returns how `other` relates to the history that has these terms and ends at `last`.
    pub(super) fn relate(&self, last: Position, other: Position) -> Relation {
        if other.index == 0 {
            return Relation::Contained;
        }
        if other.index > last.index {
            return Relation::Ahead;
        }
        match self.0.iter().rfind(|first| first.index <= other.index) {
            Some(first) if first.term == other.term => Relation::Contained,
            Some(_) => Relation::Diverged,
            None => Relation::Forgotten,
        }
    }

    pub(super) fn index_before_last(&self) -> u64 {
        self.0
            .last()
            .map_or(0, |first| first.index.saturating_sub(1))
    }

    /// Returns these terms, followed by the one that begins at `first`.
    pub(super) fn with(&self, first: Position) -> Self {
        let dropped = (self.0.len() + 1).saturating_sub(TERMS_MAX);
        let kept = self.0.iter().skip(dropped).copied();
        Self(kept.chain([first]).collect())
    }

    /// Returns the list as an encrypted record. Its plaintext is format (1), then index (8) ‖ term
    /// (8) for each term, in big-endian order.
    pub(super) fn seal(&self, records: &SealedStore, old: Expect) -> Result<Vec<u8>, StoreError> {
        let numbers = self.0.iter().flat_map(|first| [first.index, first.term]);
        let mut bytes = vec![FORMAT];
        bytes.extend(numbers.flat_map(u64::to_be_bytes));
        records.seal(layout::TERMS, old, &bytes)
    }

    pub(super) fn open(records: &SealedStore, entry: &Entry) -> Result<Self, StoreError> {
        let record = records.open(layout::TERMS, entry.version, &entry.value)?;
        let body = record.bytes.strip_prefix(&[FORMAT]);
        let (numbers, _) = body.ok_or(StoreError::Damaged)?.as_chunks::<8>();
        let firsts = numbers.as_chunks().0.iter().map(|[index, term]| Position {
            index: u64::from_be_bytes(*index),
            term: u64::from_be_bytes(*term),
        });
        Ok(Self(firsts.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_contained_only_within_its_term() {
        let at = |index, term| Position { index, term };
        let terms = Terms(vec![at(10, 1), at(20, 2)]);
        for (position, relation) in [
            (at(0, 0), Relation::Contained),
            (at(9, 7), Relation::Forgotten),
            (at(10, 1), Relation::Contained),
            (at(19, 1), Relation::Contained),
            (at(19, 2), Relation::Diverged),
            (at(20, 1), Relation::Diverged),
            (at(25, 2), Relation::Contained),
            (at(26, 2), Relation::Ahead),
        ] {
            assert_eq!(terms.relate(at(25, 2), position), relation, "{position:?}");
        }
    }

    #[test]
    fn the_oldest_term_is_dropped_at_the_limit() {
        let at = |index| Position { index, term: index };
        let full = Terms((1..=TERMS_MAX as u64).map(at).collect());
        let Terms(next) = full.with(at(9999));
        assert_eq!((next.len(), next[0]), (TERMS_MAX, at(2)));
    }
}
