//! Divides a segment into blocks, of which a search reads only those that its [`Sieve`](super::Sieve)
//! may pass a record of. Each has the period of its records, and a Bloom filter of their names.

use std::ops::RangeInclusive;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;

use super::dictionary::Dictionary;
use super::seen::Seen;
use super::sieve::any_hash;
use super::{PayloadKind, take_frame};
use crate::Record;
use crate::record::items::{self, Item};
use crate::record::split;

/// A block ends with the frame that reaches this size. Smaller blocks compress worse.
const BLOCK_BYTES: usize = 16 << 10;
/// With the 70 names of a typical block, the filter wrongly admits one name in 150.
const FILTER_BYTES: usize = 128;

/// Describes consecutive frames of a segment. It may claim too much, but never too little.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Block {
    /// The length of its frames.
    #[n(0)]
    pub length: usize,
    #[n(1)]
    oldest: i64,
    #[n(2)]
    newest: i64,
    #[cbor(n(3), with = "minicbor::bytes")]
    names: [u8; FILTER_BYTES],
}

/// Takes the blocks off a segment, one after another.
struct Divider {
    dictionary: Dictionary,
    /// The words and entries of the current block.
    seen: Seen,
}

impl Block {
    const EMPTY: Self = Self {
        length: 0,
        oldest: i64::MAX,
        newest: i64::MIN,
        names: [0; FILTER_BYTES],
    };
    /// Every search reads such a block.
    const ESSENTIAL: Self = Self {
        length: 0,
        oldest: i64::MIN,
        newest: i64::MAX,
        names: [u8::MAX; FILTER_BYTES],
    };

    /// Divides the complete frames with which `segment` begins.
    pub fn divide(segment: &[u8]) -> Vec<Self> {
        let mut divider = Divider {
            dictionary: Dictionary::default(),
            seen: Seen::new(),
        };
        let mut rest = segment;
        Vec::from_iter(std::iter::from_fn(|| divider.take_block(&mut rest)))
    }

    /// Returns the time of its newest record.
    pub fn newest(&self) -> UnixMillis {
        UnixMillis(self.newest)
    }

    pub(super) fn may_overlap(&self, period: &RangeInclusive<UnixMillis>) -> bool {
        self.oldest <= period.end().0 && period.start().0 <= self.newest
    }

    /// Returns whether one of its records may have a name with this hash.
    pub(super) fn may_have(&self, hash: u32) -> bool {
        bits_of(hash).all(|(byte, bit)| self.names.get(byte).is_none_or(|it| it & bit != 0))
    }

    fn add_name(&mut self, item: Item<'_>) {
        any_hash(item, |hash| {
            for (byte, bit) in bits_of(hash) {
                if let Some(byte) = self.names.get_mut(byte) {
                    *byte |= bit;
                }
            }
            false
        });
    }
}

impl Divider {
    fn take_block(&mut self, rest: &mut &[u8]) -> Option<Block> {
        self.seen.clear();
        let (mut block, available) = (Block::EMPTY, rest.len());
        while available - rest.len() < BLOCK_BYTES
            && let Some(payload) = take_frame(rest)
        {
            let is_skippable = match PayloadKind::of(payload) {
                Some(PayloadKind::Record) => self.add_record(&mut block, payload).is_some(),
                Some(PayloadKind::Checkpoint) => true,
                Some(PayloadKind::Dictionary) => {
                    self.dictionary.take(payload).unwrap_or_default();
                    false
                }
                Some(PayloadKind::Header) | None => false,
            };
            if !is_skippable {
                block = Block::ESSENTIAL;
            }
        }
        block.length = available - rest.len();
        (block.length > 0).then_some(block)
    }

    /// Returns `None` for a record that is malformed or of an unknown format.
    fn add_record(&mut self, block: &mut Block, payload: &[u8]) -> Option<()> {
        let UnixMillis(time) = Record::time_in(payload)?;
        (block.oldest, block.newest) = (block.oldest.min(time), block.newest.max(time));
        let (_, mut rest) = split(payload)?;
        while !rest.is_empty() {
            match items::take(&mut rest)? {
                item if self.seen.is_repeated(item) => {}
                Item::Entry(number) => {
                    block.add_name(items::take(&mut self.dictionary.get(number)?)?);
                }
                item => block.add_name(item),
            }
        }
        Some(())
    }
}

/// Returns the three bits of the filter for `hash`, each as the index of a byte and a mask.
fn bits_of(hash: u32) -> impl Iterator<Item = (usize, u8)> {
    [hash, hash >> 11, hash >> 22]
        .into_iter()
        .map(|bits| ((bits >> 3) as usize % FILTER_BYTES, 1 << (bits % 8)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compressed segments keep their filters, so other bits would hide records.
    #[test]
    fn a_name_has_fixed_bits() {
        let mut block = Block::EMPTY;
        block.add_name(Item::Text(b"A"));
        let set = (0..).zip(block.names).filter(|(_, bits)| *bits != 0);
        assert_eq!(Vec::from_iter(set), [(37, 16), (48, 32), (114, 1)]);
    }

    #[test]
    fn a_block_has_fixed_bytes() {
        let block = Block {
            length: 300,
            oldest: 1,
            newest: 2,
            names: [7; FILTER_BYTES],
        };
        let head = [0x84, 0x19, 1, 44, 1, 2, 0x58, 128];
        let bytes = [head.as_slice(), &[7; 128]].concat();
        assert_eq!(minicbor::to_vec(&block).unwrap(), bytes);
    }
}
