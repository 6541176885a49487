//! The dictionary of a segment: items that its records say often, each written once in a frame of its own and named by a number
//! afterwards. Begins empty with each segment, and holds nothing that names something itself.

use super::PAYLOAD_BYTES_MAX;
use crate::record::items::{self, Item};
use crate::record::split;

/// The first byte of a dictionary frame's payload. Another layout takes another byte.
pub(super) const FORMAT: u8 = 0x82;
/// The most entries of a segment's dictionary.
pub const ENTRIES_MAX: usize = 8192;
// Each has a number that an item can hold.
const _: () = assert!(ENTRIES_MAX <= items::NUMBERS as usize);
/// The most bytes of all its entries.
pub const DICTIONARY_BYTES_MAX: usize = 512 * 1024;
/// The longest entry, in bytes: the longest user agent and its head.
pub const ENTRY_BYTES_MAX: usize = 1024 + 3;
/// The shortest entry, in bytes; what is shorter is not worth a name.
pub(super) const ENTRY_BYTES_MIN: usize = 6;

/// What a dictionary frame's payload has besides its entries, in bytes.
pub(super) const DICTIONARY_EXTRA_BYTES: usize = 3;

/// What a dictionary frame says does not fit what is known so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Misfit;

/// Entries by their numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Dictionary {
    /// All entries, one behind the other.
    bytes: Vec<u8>,
    /// Where each ends.
    ends: Vec<usize>,
}

impl Dictionary {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn get(&self, number: u16) -> Option<&[u8]> {
        let number = usize::from(number);
        let start = match number.checked_sub(1) {
            None => 0,
            Some(before) => *self.ends.get(before)?,
        };
        self.bytes.get(start..*self.ends.get(number)?)
    }

    /// Adds an entry and tells its number, if there is room.
    pub(super) fn push(&mut self, entry: &[u8]) -> Option<u16> {
        let end = self.bytes.len().saturating_add(entry.len());
        if self.len() >= ENTRIES_MAX || end > DICTIONARY_BYTES_MAX {
            return None;
        }
        let number = u16::try_from(self.len()).ok()?;
        self.bytes.extend_from_slice(entry);
        self.ends.push(end);
        Some(number)
    }

    /// Forgets all but the first `length` entries.
    pub(super) fn truncate(&mut self, length: usize) {
        self.ends.truncate(length);
        self.bytes.truncate(self.ends.last().copied().unwrap_or(0));
    }

    /// The payload of the frame that tells of the entries from number `first` on: `0x82 ‖ first u16, big endian ‖ items`.
    pub(super) fn payload_from(&self, first: usize) -> Vec<u8> {
        let start = first.checked_sub(1);
        let start = start.and_then(|before| self.ends.get(before)).copied();
        let entries = self.bytes.get(start.unwrap_or(0)..).unwrap_or_default();
        let first = u16::try_from(first).unwrap_or(u16::MAX).to_be_bytes();
        [&[FORMAT], first.as_slice(), entries].concat()
    }

    /// Adds the entries of a dictionary frame, all or none.
    pub(super) fn take(&mut self, payload: &[u8]) -> Result<(), Misfit> {
        let known = self.len();
        let taken = self.take_entries(payload);
        if taken.is_none() {
            self.truncate(known);
        }
        taken.ok_or(Misfit)
    }

    fn take_entries(&mut self, payload: &[u8]) -> Option<()> {
        let mut rest = payload.strip_prefix(&[FORMAT])?;
        let first = u16::from_be_bytes(*items::take_array(&mut rest)?);
        if usize::from(first) != self.len() {
            return None;
        }
        while !rest.is_empty() {
            let (item, entry) = items::take_with_bytes(&mut rest)?;
            if !item.may_be_entry() || entry.len() > ENTRY_BYTES_MAX {
                return None;
            }
            self.push(entry)?;
        }
        Some(())
    }

    /// A record's payload with the entries that it names in their places. None when it names what is not there, would be
    /// longer than payloads are, or is of another format, which names nothing.
    pub(super) fn expand(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let (ids, items) = split(payload)?;
        let mut plain = Vec::with_capacity(payload.len().saturating_mul(4));
        plain.extend_from_slice(ids);
        let mut rest = items;
        while !rest.is_empty() {
            let (item, bytes) = items::take_with_bytes(&mut rest)?;
            plain.extend_from_slice(match item {
                Item::Entry(number) => self.get(number)?,
                _ => bytes,
            });
            if plain.len() > PAYLOAD_BYTES_MAX {
                return None;
            }
        }
        Some(plain)
    }
}
