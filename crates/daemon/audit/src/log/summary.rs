//! A summary of records, which lets a search skip them: their time range, their outcomes, and
//! hashes of the names in them. It may claim too much, but never too little.

use std::borrow::Cow;
use std::collections::BTreeSet;

use strongroom_base::UnixMillis;
use strongroom_base::hex;
use strongroom_base::id::uuid_text;
use strongroom_crypto::digest::sha256;

use super::dictionary::Dictionary;
use super::seen::Seen;
use super::{PayloadKind, take_frame};
use crate::cloudtrail::USE_HSM_KEY;
use crate::cloudtrail::sessions::{STARTING_OPERATIONS, starter_hashes};
use crate::name::{OBJECT_CONTEXT, bucket_of, hashes, is_unsearched};
use crate::record::items::{self, Item};
use crate::record::{DEPTH_MAX, has_derived_outcome, is_failure, split, word};
use crate::synonyms::{LINKING_OPERATIONS, Link};
use crate::{Outcome, Record};

/// The first byte of a stored summary. Another layout or hash takes another byte.
const FORMAT: u8 = 5;
/// A summary with more names claims to have all.
const NAMES_MAX: usize = 1 << 16;
/// The size of the largest stored summary.
pub const SUMMARY_BYTES_MAX: usize = 2 + 8 + 8 + 4 * NAMES_MAX + 32;

const SUCCESS: u8 = 1;
const FAILURE: u8 = 1 << 1;
const ALL_NAMES: u8 = 1 << 2;

/// What some records contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    flags: u8,
    oldest: i64,
    newest: i64,
    names: BTreeSet<u32>,
}

impl Default for Summary {
    fn default() -> Self {
        Self {
            flags: 0,
            oldest: i64::MAX,
            newest: i64::MIN,
            names: BTreeSet::new(),
        }
    }
}

impl Summary {
    /// Summarizes the bytes of a segment. It does not check the chain, which would cost several
    /// times as much: a reader stops at damage, so it returns no record that this omits.
    pub fn of_segment(segment: &[u8]) -> Self {
        let (mut summary, mut dictionary) = (Self::default(), Dictionary::default());
        let mut seen = Seen::new();
        let mut rest = segment;
        while let Some(payload) = take_frame(&mut rest) {
            match PayloadKind::of(payload) {
                Some(PayloadKind::Dictionary) => dictionary.take(payload).unwrap_or_default(),
                Some(PayloadKind::Record) => {
                    summary.add_with(payload, &dictionary, |summary, item| match item {
                        _ if seen.is_repeated(item) => {}
                        Item::Entry(number) => {
                            let mut entry = dictionary.get(number).unwrap_or_default();
                            summary.add_item(items::take(&mut entry).unwrap_or(item));
                        }
                        _ => summary.add_item(item),
                    })
                }
                _ => {}
            }
        }
        summary
    }

    /// Adds a record, as a [`LogReader`](super::LogReader) returns it.
    pub fn add(&mut self, payload: &[u8]) {
        self.add_with(payload, &Dictionary::default(), Self::add_item);
    }

    /// Returns the times of the oldest and the newest record.
    pub fn period(&self) -> (UnixMillis, UnixMillis) {
        (UnixMillis(self.oldest), UnixMillis(self.newest))
    }

    /// Returns whether a record may be from this time range, which includes both ends.
    pub fn may_overlap(&self, start: UnixMillis, end: UnixMillis) -> bool {
        self.oldest <= end.0 && start.0 <= self.newest
    }

    pub(crate) fn may_have_success(&self) -> bool {
        self.flags & SUCCESS != 0
    }

    pub(crate) fn may_have_failure(&self) -> bool {
        self.flags & FAILURE != 0
    }

    /// Returns whether a record may contain `name`, or a longer or shorter form of it.
    pub(crate) fn may_name(&self, name: &str) -> bool {
        self.flags & ALL_NAMES != 0 || hashes(name).any(|hash| self.names.contains(&hash))
    }

    /// Returns whether a record of the [`LINKING_OPERATIONS`] may have `name` among its labels.
    pub(crate) fn may_link(&self, name: &str) -> bool {
        self.flags & ALL_NAMES != 0 || label_hashes(name).any(|hash| self.names.contains(&hash))
    }

    /// Returns whether the principal `name` may have started a session. The bytes of these hashes are
    /// swapped, to tell them from those of its other calls.
    pub(crate) fn may_start_session(&self, name: &str) -> bool {
        self.flags & ALL_NAMES != 0
            || hashes(name).any(|hash| self.names.contains(&hash.swap_bytes()))
    }

    /// Returns `format ‖ flags ‖ oldest i64 ‖ newest i64 ‖ hashes u32 ‖ SHA-256(version ‖ all that)`,
    /// big endian. `version` identifies the state of the segment's file.
    pub fn to_bytes(&self, version: &[u8]) -> Vec<u8> {
        let mut bytes = vec![FORMAT, self.flags];
        bytes.extend(self.oldest.to_be_bytes());
        bytes.extend(self.newest.to_be_bytes());
        bytes.extend(self.names.iter().flat_map(|hash| hash.to_be_bytes()));
        let check = sha256(&[version, &bytes]);
        bytes.extend(check);
        bytes
    }

    /// Reverses [`Summary::to_bytes`], unless the bytes are damaged or of another `version`.
    pub fn from_bytes(bytes: &[u8], version: &[u8]) -> Option<Self> {
        let (body, check) = bytes.split_last_chunk::<32>()?;
        if sha256(&[version, body]) != *check {
            return None;
        }
        let (flags, rest) = body.strip_prefix(&[FORMAT])?.split_first()?;
        let (oldest, rest) = rest.split_first_chunk()?;
        let (newest, rest) = rest.split_first_chunk()?;
        let (names, _) = rest.as_chunks::<4>();
        Some(Self {
            flags: *flags,
            oldest: i64::from_be_bytes(*oldest),
            newest: i64::from_be_bytes(*newest),
            names: names.iter().copied().map(u32::from_be_bytes).collect(),
        })
    }

    fn add_with<'p>(
        &mut self,
        payload: &'p [u8],
        dictionary: &Dictionary,
        note: impl FnMut(&mut Self, Item<'p>),
    ) {
        if self.walk(payload, dictionary, note).is_none() {
            // The record is malformed or of an unknown format, so every search must read it.
            self.flags = SUCCESS | FAILURE | ALL_NAMES;
            if let Some(UnixMillis(time)) = Record::time_in(payload) {
                self.add_time(time);
            }
        }
    }

    /// Passes on the fields and values of a record, and adds its labels.
    fn walk<'p>(
        &mut self,
        payload: &'p [u8],
        dictionary: &Dictionary,
        mut note: impl FnMut(&mut Self, Item<'p>),
    ) -> Option<()> {
        let (ids, mut rest) = split(payload)?;
        self.flags |= if is_failure(ids)? { FAILURE } else { SUCCESS };
        note(self, items::take(&mut rest)?);
        let _region = items::take(&mut rest)?;
        let Item::Integer(time) = items::take(&mut rest)? else {
            return None;
        };
        self.add_time(time);
        let (service, operation) = (items::take(&mut rest)?, items::take(&mut rest)?);
        note(self, service);
        note(self, operation);
        while !rest.is_empty() {
            visit(&mut rest, dictionary, DEPTH_MAX, &mut |found| match found {
                Found::Scalar(item) => note(self, item),
                Found::Object(arn) => {
                    self.add_name(bucket_of(text_of(arn, dictionary).unwrap_or_default()))
                }
            })?;
        }
        let operation = text_of(operation, dictionary)?;
        if LINKING_OPERATIONS.contains(&operation)
            || STARTING_OPERATIONS.contains(&operation)
            || has_derived_outcome(text_of(service, dictionary)?, operation)
        {
            let expanded = dictionary.expand(payload);
            let record = Record::decode(expanded.as_deref().unwrap_or(payload)).ok()?;
            if record.outcome != Outcome::Success {
                self.flags |= FAILURE;
            }
            self.add_hashes(starter_hashes(&record).into_iter().map(u32::swap_bytes));
            // As with an alias, a mere use is not listed, or resolving a label would read them all.
            let link = Link::of(&record).filter(|_| operation != USE_HSM_KEY);
            for label in link.iter().flat_map(|link| &link.labels) {
                self.add_hashes(label_hashes(label));
            }
        }
        Some(())
    }

    fn add_time(&mut self, time: i64) {
        self.oldest = self.oldest.min(time);
        self.newest = self.newest.max(time);
    }

    fn add_item(&mut self, item: Item<'_>) {
        if matches!(item, Item::Entry(_)) {
            self.flags |= ALL_NAMES;
        } else if let Some(name) = name_in(item) {
            self.add_name(&name);
        }
    }

    fn add_name(&mut self, name: &str) {
        self.add_hashes(hashes(name));
    }

    fn add_hashes(&mut self, hashes: impl Iterator<Item = u32>) {
        if self.flags & ALL_NAMES == 0 {
            self.names.extend(hashes);
        }
        if self.names.len() > NAMES_MAX {
            self.flags |= ALL_NAMES;
            self.names.clear();
        }
    }
}

/// Returns the text by which a search finds `item`.
pub(super) fn name_in(item: Item<'_>) -> Option<Cow<'_, str>> {
    Some(match item {
        Item::Text(text) => std::str::from_utf8(text).unwrap_or_default().into(),
        Item::Word(number) => word(number).unwrap_or_default().into(),
        Item::Uuid(id) | Item::KeyArn(id) => uuid_text(id).into(),
        Item::MultiRegionId(id) | Item::MultiRegionKeyArn(id) => {
            format!("mrk-{}", hex::encode(id)).into()
        }
        Item::Account(number) => format!("{number:012}").into(),
        Item::Entry(_)
        | Item::Digest(_)
        | Item::Integer(_)
        | Item::Absent
        | Item::Bool(_)
        | Item::List(_)
        | Item::Object(_) => return None,
    })
}

/// Something that searches compare.
enum Found<'p> {
    Scalar(Item<'p>),
    /// The value of [`OBJECT_CONTEXT`].
    Object(Item<'p>),
}

/// Takes one value from `rest`, and passes on the scalars in it that searches compare.
fn visit<'p>(
    rest: &mut &'p [u8],
    dictionary: &Dictionary,
    depth: usize,
    note: &mut dyn FnMut(Found<'p>),
) -> Option<()> {
    match items::take(rest)? {
        Item::List(members) => {
            (0..members).try_for_each(|_| visit(rest, dictionary, depth.checked_sub(1)?, note))
        }
        Item::Object(members) => (0..members).try_for_each(|_| {
            let depth = depth.checked_sub(1)?;
            match text_of(items::take(rest)?, dictionary) {
                Some(OBJECT_CONTEXT) => visit(rest, dictionary, depth, &mut |found| {
                    let (Found::Scalar(arn) | Found::Object(arn)) = found;
                    note(Found::Object(arn));
                }),
                Some(name) if is_unsearched(name) => visit(rest, dictionary, depth, &mut |found| {
                    if matches!(found, Found::Object(_)) {
                        note(found);
                    }
                }),
                _ => visit(rest, dictionary, depth, note),
            }
        }),
        item => {
            note(Found::Scalar(item));
            Some(())
        }
    }
}

fn text_of<'t>(item: Item<'t>, dictionary: &'t Dictionary) -> Option<&'t str> {
    let item = match item {
        Item::Entry(number) => items::take(&mut dictionary.get(number)?)?,
        other => other,
    };
    match item {
        Item::Word(number) => word(number),
        Item::Text(text) => std::str::from_utf8(text).ok(),
        _ => None,
    }
}

/// Inverted, so that the many calls that only use a name do not look like its links.
fn label_hashes(label: &str) -> impl Iterator<Item = u32> {
    hashes(label).map(|hash| !hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_summaries_have_fixed_bytes_and_belong_to_one_version() {
        let mut summary = Summary::default();
        summary.add_time(1);
        summary.add_time(2);
        summary.add_name("alias/A");
        let bytes = summary.to_bytes(b"one");
        assert_eq!(
            hex::encode(&bytes[..bytes.len() - 32]),
            "050000000000000000010000000000000002e40c292c"
        );
        assert_eq!(Summary::from_bytes(&bytes, b"one"), Some(summary));
        assert_eq!(Summary::from_bytes(&bytes, b"two"), None);
        for index in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[index] ^= 1;
            assert_eq!(Summary::from_bytes(&damaged, b"one"), None, "{index}");
        }
    }

    #[test]
    fn too_many_names_and_unknown_records_match_everything() {
        let (mut crowded, mut unknown) = (Summary::default(), Summary::default());
        assert!(!crowded.may_name("absent"));
        (0..2 * NAMES_MAX).for_each(|number| crowded.add_name(&number.to_string()));
        unknown.add(&[2]);
        for summary in [crowded, unknown] {
            assert!(summary.may_name("absent"));
            assert!(summary.to_bytes(b"").len() <= SUMMARY_BYTES_MAX);
        }
    }
}
