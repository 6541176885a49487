//! Rejects most records of a search without decoding them. It compares the same hashes of names as
//! a [`Summary`](super::Summary), and like that it may pass too much, but never too little.

use std::ops::RangeInclusive;

use strongroom_base::UnixMillis;
use strongroom_base::fold::fold;

use super::Block;
use super::dictionary::Dictionary;
use super::summary::name_in;
use crate::cloudtrail::{Filter, LATE_OPERATIONS};
use crate::name::{bucket_of, hashes};
use crate::record::items::{self, Item};
use crate::record::split;

/// How many verdicts on key IDs are remembered. A dictionary holds only the IDs of a few keys.
const IDS_MAX: usize = 1 << 14;

/// The period of a search, and the names of which each of its records must have one.
pub struct Sieve {
    period: RangeInclusive<UnixMillis>,
    /// The sorted hashes of the names, unless any record may match.
    names: Option<Vec<u32>>,
    /// The verdicts on words, and on the entries of this segment's dictionary, by their numbers.
    words: Vec<Option<bool>>,
    entries: Vec<Option<bool>>,
    /// The verdicts on UUIDs, by their hashes.
    ids: Vec<Option<([u8; 16], bool)>>,
    /// Passes the late events, which a search may select although they follow its period.
    late: Option<Box<Self>>,
}

impl Sieve {
    /// Returns the sieve for the records in `period` that `filter` may select.
    pub fn new(filter: Option<&Filter>, period: RangeInclusive<UnixMillis>) -> Self {
        let onwards = *period.start()..=UnixMillis(i64::MAX);
        let has_late =
            filter.is_some_and(|filter| filter.includes_late_events) && period != onwards;
        Self {
            late: has_late.then(|| Box::new(Self::of_names(Some(LATE_OPERATIONS.into()), onwards))),
            ..Self::of_names(filter.and_then(Filter::required_names), period)
        }
    }

    fn of_names(names: Option<Vec<&str>>, period: RangeInclusive<UnixMillis>) -> Self {
        let names = names.map(|names| {
            let mut names = Vec::from_iter(names.into_iter().flat_map(hashes));
            names.sort_unstable();
            names
        });
        let (numbers, ids) = match names {
            Some(_) => (usize::from(items::NUMBERS), IDS_MAX),
            None => (0, 0),
        };
        Self {
            period,
            names,
            words: vec![None; numbers],
            entries: vec![None; numbers],
            ids: vec![None; ids],
            late: None,
        }
    }

    /// Returns false only if it passes no record of `block`, and no other record needs that block.
    pub fn needs(&self, block: &Block) -> bool {
        let has_any = |names: &[u32]| names.iter().any(|hash| block.may_have(*hash));
        let is_in_period = block.may_overlap(&self.period)
            || self.late.as_ref().is_some_and(|late| late.needs(block));
        is_in_period && self.names.as_deref().is_none_or(has_any)
    }

    pub(super) fn begin_segment(&mut self) {
        self.entries.fill(None);
        if let Some(late) = &mut self.late {
            late.begin_segment();
        }
    }

    /// Returns false only if the search cannot select the record `payload`.
    pub(super) fn passes(
        &mut self,
        time: Option<UnixMillis>,
        payload: &[u8],
        dictionary: &Dictionary,
    ) -> bool {
        let is_in_period = time.is_none_or(|time| self.period.contains(&time))
            || self
                .late
                .as_mut()
                .is_some_and(|late| late.passes(time, payload, dictionary));
        if !is_in_period {
            return false;
        }
        // A record of an unknown format has no items.
        let Some((_, mut rest)) = self.names.as_ref().and_then(|_| split(payload)) else {
            return true;
        };
        while !rest.is_empty() {
            let verdict = items::take(&mut rest).and_then(|item| self.judge(item, dictionary));
            if verdict != Some(false) {
                return true;
            }
        }
        false
    }

    /// Returns whether `item` has one of the names, or `None` if it is malformed.
    #[inline]
    fn judge(&mut self, item: Item<'_>, dictionary: &Dictionary) -> Option<bool> {
        let names = self.names.as_deref()?;
        Some(match item {
            Item::Word(number) => {
                let verdict = self.words.get_mut(usize::from(number))?;
                *verdict.get_or_insert_with(|| has_name(names, item))
            }
            Item::Entry(number) => match self.entries.get_mut(usize::from(number))? {
                Some(verdict) => *verdict,
                unknown => {
                    let entry = items::take(&mut dictionary.get(number)?)?;
                    *unknown.insert(has_name(names, entry))
                }
            },
            Item::Uuid(id) | Item::KeyArn(id) => {
                let slot = usize::try_from(fold(0, id) % IDS_MAX as u64).ok()?;
                match self.ids.get_mut(slot)? {
                    Some((known, verdict)) if known == id => *verdict,
                    other => other.insert((*id, has_name(names, item))).1,
                }
            }
            Item::Text(_)
            | Item::MultiRegionId(_)
            | Item::MultiRegionKeyArn(_)
            | Item::Account(_) => has_name(names, item),
            Item::Digest(_)
            | Item::Integer(_)
            | Item::Absent
            | Item::Bool(_)
            | Item::List(_)
            | Item::Object(_) => false,
        })
    }
}

fn has_name(names: &[u32], item: Item<'_>) -> bool {
    any_hash(item, |hash| names.binary_search(&hash).is_ok())
}

/// Returns whether `test` accepts one of the hashes by which a search finds `item`. Any text may be
/// the ARN of an object, which a search for its bucket finds.
pub(super) fn any_hash(item: Item<'_>, mut test: impl FnMut(u32) -> bool) -> bool {
    let mut has = |text: &str| hashes(text).any(&mut test);
    name_in(item).is_some_and(|text| has(&text) || text.contains('/') && has(bucket_of(&text)))
}
