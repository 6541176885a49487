//! The writing end of a segment's dictionary: decides what gets a number, and writes records with numbers in the place of what has
//! one. Gives nobody's account more than its share, and spends a bounded effort on each record.

use std::collections::HashMap;
use std::ops::Range;

use strongroom_base::fold::fold;

use super::dictionary::{
    DICTIONARY_BYTES_MAX, DICTIONARY_EXTRA_BYTES, Dictionary, ENTRIES_MAX, ENTRY_BYTES_MAX,
    ENTRY_BYTES_MIN,
};
use super::{Chain, FRAME_EXTRA_BYTES, InvalidPayload, PAYLOAD_BYTES_MAX, PayloadKind};
use crate::record::items::{self, Item};
use crate::record::{FORMAT, split};

/// The most entries that the records of one account bring into a segment's dictionary.
pub const ENTRIES_OF_ACCOUNT_MAX: usize = ENTRIES_MAX / 32;
/// The most bytes of them.
pub const ENTRY_BYTES_OF_ACCOUNT_MAX: usize = DICTIONARY_BYTES_MAX / 32;
/// The items of one record that are looked for in the dictionary; what comes after them is written as it is.
pub const ITEMS_LOOKED_FOR_MAX: usize = 64;

/// Entries are found by their hashes, in sets of so many places.
const WAYS: usize = 8;
const SETS: usize = 2 * ENTRIES_MAX / WAYS;
/// The bits of a place that hold a number and one; the others are those of the hash. 0 is a free place.
const NUMBER_BITS: u64 = 0xffff;
/// What was met once is remembered by parts, so that one account floods its own.
const PARTS: usize = 64;
const MET_OF_PART: usize = 256;

/// What is known of the segment that is written.
///
/// An item gets a number when it is met for the second time; until the segment ends it keeps it, and further ones are written
/// as they are once the dictionary, or the share of the account, is full.
pub struct Interner {
    dictionary: Dictionary,
    /// The account that brought each entry.
    owners: Vec<u64>,
    shares: HashMap<u64, Share>,
    /// `SETS` times `WAYS` places.
    places: Vec<u64>,
    /// `PARTS` times `MET_OF_PART` hashes of items that were met once, also in segments before.
    met: Vec<u32>,
    seed: u64,
}

/// What an account brought into the dictionary.
#[derive(Clone, Copy, Default)]
struct Share {
    entries: usize,
    bytes: usize,
}

impl Interner {
    /// Nothing is known yet. Hashes depend on the end of `chain`, which nobody knows who only makes calls.
    pub fn new(chain: &Chain) -> Self {
        let [a, b, c, d, e, f, g, h, ..] = chain.link();
        Self {
            dictionary: Dictionary::default(),
            owners: Vec::new(),
            shares: HashMap::new(),
            places: vec![0; SETS * WAYS],
            met: vec![0; PARTS * MET_OF_PART],
            seed: u64::from_be_bytes([a, b, c, d, e, f, g, h]),
        }
    }

    /// The entries so far.
    pub fn entries(&self) -> usize {
        self.dictionary.len()
    }

    /// Forgets all entries: a segment begins.
    pub fn begin_segment(&mut self) {
        self.dictionary.truncate(0);
        self.owners.clear();
        self.shares.clear();
        self.places = vec![0; SETS * WAYS];
    }

    /// Forgets all but the first `entries` entries: the frames that told of the others were not written.
    pub fn cut(&mut self, entries: usize) {
        if entries >= self.entries() {
            return;
        }
        for number in entries..self.entries() {
            self.give_back(number);
        }
        self.owners.truncate(entries);
        self.dictionary.truncate(entries);
        for place in &mut self.places {
            if number_at(*place).is_some_and(|number| usize::from(number) >= entries) {
                *place = 0;
            }
        }
    }

    fn give_back(&mut self, number: usize) {
        let entry = u16::try_from(number)
            .ok()
            .and_then(|number| self.dictionary.get(number));
        let bytes = entry.map_or(0, <[u8]>::len);
        let Some(owner) = self.owners.get(number) else {
            return;
        };
        if let Some(share) = self.shares.get_mut(owner) {
            share.entries = share.entries.saturating_sub(1);
            share.bytes = share.bytes.saturating_sub(bytes);
            if share.entries == 0 {
                self.shares.remove(owner);
            }
        }
    }

    /// The most bytes that [`Interner::append`] appends for `payload`: each of its items may become an entry first.
    pub fn bytes_max(payload: &[u8]) -> usize {
        let both = payload.len().saturating_add(FRAME_EXTRA_BYTES);
        both.saturating_mul(2)
            .saturating_add(DICTIONARY_EXTRA_BYTES)
    }

    /// Appends the frame of a record to `out`, behind that of the entries which it is the first to name, and goes on with `chain`.
    /// `payload` is a record's as [`Record::encode`](crate::Record::encode) makes it.
    ///
    /// # Errors
    /// [`InvalidPayload`] when it is no record's, or names entries itself; then all is as it was.
    pub fn append(
        &mut self,
        chain: &mut Chain,
        payload: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), InvalidPayload> {
        let is_record = PayloadKind::of(payload) == Some(PayloadKind::Record);
        if !is_record || payload.len() > PAYLOAD_BYTES_MAX {
            return Err(InvalidPayload);
        }
        let (start, known) = (out.len(), self.entries());
        Chain::begin_frame(out);
        if self.shorten(payload, out).is_none() {
            out.truncate(start);
            self.cut(known);
            return Err(InvalidPayload);
        }
        let start = self.tell_of_new(known, chain, start, out);
        chain.end_record(out, start);
        Ok(())
    }

    /// Puts a frame of the entries from number `known` on, if there are any, before the frame that begins at `start`; tells
    /// where that one begins now.
    fn tell_of_new(
        &self,
        known: usize,
        chain: &mut Chain,
        start: usize,
        out: &mut Vec<u8>,
    ) -> usize {
        if self.entries() == known {
            return start;
        }
        let record = out.split_off(start);
        Chain::begin_frame(out);
        out.extend_from_slice(&self.dictionary.payload_from(known));
        chain.end_frame(out, start);
        let start = out.len();
        out.extend_from_slice(&record);
        start
    }

    /// Appends `payload` with numbers in the place of what has one. None when it is not what is written here.
    fn shorten(&mut self, payload: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let Some((ids, items)) = split(payload) else {
            out.extend_from_slice(payload);
            return (payload.first() != Some(&FORMAT)).then_some(());
        };
        out.extend_from_slice(ids);
        let (mut rest, mut owner) = (items, None);
        let mut left = ITEMS_LOOKED_FOR_MAX;
        while !rest.is_empty() {
            let (item, bytes) = items::take_with_bytes(&mut rest)?;
            let owner = *owner.get_or_insert_with(|| owner_of(item));
            let number = match item {
                Item::Entry(_) => return None,
                item if left > 0 && is_worth_it(item, bytes) => {
                    left -= 1;
                    self.number_for(owner, bytes)
                }
                _ => None,
            };
            match number {
                Some(number) => items::put(out, Item::Entry(number)),
                None => out.extend_from_slice(bytes),
            }
        }
        Some(())
    }

    /// The number of an item; it gets one now if it was met before and there is room.
    fn number_for(&mut self, owner: u64, item: &[u8]) -> Option<u16> {
        let hash = fold(self.seed, item);
        if let Some(number) = self.find(hash, item) {
            return Some(number);
        }
        let is_let_in = self.was_met(owner, hash) && self.has_room(owner, item.len());
        if is_let_in {
            self.add(owner, hash, item)
        } else {
            None
        }
    }

    fn find(&self, hash: u64, item: &[u8]) -> Option<u16> {
        let places = self.places.get(set_of(hash))?;
        let alike = places.iter().filter(|place| **place ^ hash <= NUMBER_BITS);
        let mut numbers = alike.filter_map(|place| number_at(*place));
        numbers.find(|number| self.dictionary.get(*number) == Some(item))
    }

    /// Whether an item with this hash was met lately. From now on it was.
    fn was_met(&mut self, owner: u64, hash: u64) -> bool {
        let part = remainder(fold(self.seed, &owner.to_be_bytes()), PARTS);
        let place = part * MET_OF_PART + remainder(hash >> 16, MET_OF_PART);
        let mark = u32::try_from(hash >> 32).unwrap_or(0);
        let met = self.met.get_mut(place);
        met.is_some_and(|met| std::mem::replace(met, mark) == mark)
    }

    fn has_room(&self, owner: u64, bytes: usize) -> bool {
        let share = self.shares.get(&owner).copied().unwrap_or_default();
        share.entries < ENTRIES_OF_ACCOUNT_MAX
            && share.bytes.saturating_add(bytes) <= ENTRY_BYTES_OF_ACCOUNT_MAX
    }

    fn add(&mut self, owner: u64, hash: u64, item: &[u8]) -> Option<u16> {
        let mut places = self.places.get_mut(set_of(hash))?.iter_mut();
        let free = places.find(|place| **place == 0)?;
        let number = self.dictionary.push(item)?;
        *free = hash & !NUMBER_BITS | (u64::from(number) + 1);
        self.owners.push(owner);
        let share = self.shares.entry(owner).or_default();
        share.entries += 1;
        share.bytes += item.len();
        Some(number)
    }
}

/// The account whose record begins with `item`.
fn owner_of(item: Item<'_>) -> u64 {
    match item {
        Item::Account(number) => number,
        _ => u64::MAX,
    }
}

fn is_worth_it(item: Item<'_>, bytes: &[u8]) -> bool {
    item.may_be_entry() && (ENTRY_BYTES_MIN..=ENTRY_BYTES_MAX).contains(&bytes.len())
}

/// Where an item with this hash may stand.
fn set_of(hash: u64) -> Range<usize> {
    let start = remainder(hash & NUMBER_BITS, SETS) * WAYS;
    start..start + WAYS
}

fn number_at(place: u64) -> Option<u16> {
    let number = u16::try_from(place & NUMBER_BITS).ok()?;
    number.checked_sub(1)
}

fn remainder(number: u64, divisor: usize) -> usize {
    let low = usize::try_from(number & u64::from(u32::MAX)).unwrap_or(0);
    low % divisor
}
