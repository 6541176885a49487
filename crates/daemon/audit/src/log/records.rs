//! The records of a segment in memory, for searches. They stay in their short form, and only those
//! that pass a [`Sieve`] are expanded and decoded.

use strongroom_base::UnixMillis;
use strongroom_base::fold::fold;

use super::dictionary::Dictionary;
use super::{Block, Header, PayloadKind, Sieve, take_frame};
use crate::record::split;
use crate::{Record, RecordError};

/// The intact frames of a segment, with the places of its records.
#[derive(Default)]
pub struct SegmentRecords {
    bytes: Vec<u8>,
    dictionary: Dictionary,
    records: Vec<Candidate>,
    /// For each record, a hash of its IDs.
    identities: Vec<u64>,
    /// The latest time so far, in milliseconds. The header's time stands for earlier segments.
    newest: i64,
    /// The length of the frames that were skipped so far.
    skipped: u64,
}

/// A record that has not been decoded.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    /// Its place among the records of the segment.
    index: usize,
    /// Where its frame begins among the frames in memory.
    start: usize,
    offset: u64,
    time: Option<UnixMillis>,
    /// The latest time of any record before it.
    pub newest_before: UnixMillis,
}

impl Candidate {
    /// Returns where its frame begins, in bytes from the start of the segment.
    pub fn offset(&self) -> u64 {
        self.offset
    }
}

impl SegmentRecords {
    /// Adds the next `frames` of the segment, whose chain the caller has checked.
    pub fn extend(&mut self, frames: Vec<u8>) {
        let start = self.bytes.len();
        match start {
            0 => self.bytes = frames,
            _ => self.bytes.extend(frames),
        }
        let mut rest = self.bytes.get(start..).unwrap_or_default();
        let mut frame_start = start;
        while let Some(payload) = take_frame(&mut rest) {
            match PayloadKind::of(payload) {
                Some(PayloadKind::Record) => {
                    let time = Record::time_in(payload);
                    self.records.push(Candidate {
                        index: self.records.len(),
                        start: frame_start,
                        offset: self.skipped.saturating_add(frame_start as u64),
                        time,
                        newest_before: UnixMillis(self.newest),
                    });
                    self.newest = time.map_or(self.newest, |time| time.0.max(self.newest));
                    let ids = split(payload).map_or(payload, |(ids, _)| ids);
                    self.identities.push(fold(0, ids));
                }
                // A record that names a missing entry fails to decode.
                Some(PayloadKind::Dictionary) => self.dictionary.take(payload).unwrap_or_default(),
                Some(PayloadKind::Header) => {
                    self.newest = Header::from_bytes(payload).map_or(self.newest, |it| it.time);
                }
                Some(PayloadKind::Checkpoint) | None => {}
            }
            frame_start = self.bytes.len() - rest.len();
        }
    }

    /// Passes over the next frames of the segment, which `block` describes.
    pub fn skip(&mut self, block: &Block) {
        self.skipped = self.skipped.saturating_add(block.length as u64);
        self.newest = self.newest.max(block.newest().0);
    }

    /// Returns the bytes of memory that it takes, roughly.
    pub fn memory(&self) -> usize {
        self.bytes.len() + self.records.len() * (size_of::<Candidate>() + size_of::<u64>())
    }

    /// Returns the number of its records.
    pub fn count(&self) -> usize {
        self.records.len()
    }

    /// Returns the records before the byte `end` that pass `sieve`, oldest first.
    pub fn candidates<'s>(
        &'s self,
        sieve: &'s mut Sieve,
        end: u64,
    ) -> impl DoubleEndedIterator<Item = Candidate> + 's {
        sieve.begin_segment();
        let count = self.records.partition_point(|record| record.offset() < end);
        let records = self.records.iter().take(count).copied();
        records
            .filter(move |record| sieve.passes(record.time, self.payload(record), &self.dictionary))
    }

    /// Decodes one of its records, and also returns the length of its long form.
    ///
    /// # Errors
    /// If it is malformed, or of a format that this version does not know.
    pub fn decode(&self, record: &Candidate) -> Result<(Record, usize), RecordError> {
        let short = self.payload(record);
        let expanded = self.dictionary.expand(short);
        let payload = expanded.as_deref().unwrap_or(short);
        Ok((Record::decode(payload)?, payload.len()))
    }

    /// Returns whether one of its records appears again, later in this segment or anywhere in `next`.
    /// A crash can make the server write a record twice.
    pub fn is_repeated(&self, record: &Candidate, next: Option<&Self>) -> bool {
        let Some((identity, later)) = self
            .identities
            .get(record.index..)
            .and_then(<[_]>::split_first)
        else {
            return false;
        };
        later.contains(identity) || next.is_some_and(|next| next.identities.contains(identity))
    }

    fn payload(&self, record: &Candidate) -> &[u8] {
        let mut rest = self.bytes.get(record.start..).unwrap_or_default();
        take_frame(&mut rest).unwrap_or_default()
    }
}
