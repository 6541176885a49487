//! Reads only those blocks of a compressed segment that a search needs. All functions block.
//!
//! Nothing here reports an error. If a function returns `None`, the caller reads the whole segment,
//! and that read reports the cause.

use strongroom_audit::log::{SegmentRecords, Sieve};
use zstd::bulk::Decompressor;

use super::compressed::{
    CONTENT_BYTES_MAX, PREFIX_BYTES, StoredBlock, from_skippable, skippable_length,
};
use super::content::{Form, StoredSegment, read_from};

/// The blocks of a segment, of which a search needs some.
pub struct Excerpt<'s> {
    segment: &'s StoredSegment,
    /// Where the first block begins in the file.
    start: u64,
    /// Each block, and whether it is needed.
    blocks: Vec<(StoredBlock, bool)>,
}

impl<'s> Excerpt<'s> {
    /// Selects the blocks for `sieve`, if the file of `segment` has an intact table of blocks.
    pub fn select(segment: &'s StoredSegment, sieve: &Sieve) -> Option<Self> {
        let Form::Compressed { start, .. } = segment.form else {
            return None;
        };
        let read = |count| read_from(&segment.file, start, count).ok();
        let length = skippable_length(&read(PREFIX_BYTES as u64)?)? as u64;
        let table: Vec<StoredBlock> = from_skippable(&read(length)?)?;
        let blocks = table.into_iter().map(|stored| {
            let is_needed = sieve.needs(&stored.block);
            (stored, is_needed)
        });
        Some(Self {
            segment,
            start: start.checked_add(length)?,
            blocks: blocks.collect(),
        })
    }

    /// Returns for each block whether it is needed.
    pub fn selection(&self) -> Vec<bool> {
        Vec::from_iter(self.blocks.iter().map(|(_, is_needed)| *is_needed))
    }

    /// Returns the records of the needed blocks, or `None` if one of those blocks is not intact.
    pub fn read(&self) -> Option<SegmentRecords> {
        let (mut records, mut position) = (SegmentRecords::default(), self.start);
        let mut decompressor = Decompressor::new().ok()?;
        let mut room = usize::try_from(self.segment.length().min(CONTENT_BYTES_MAX)).ok()?;
        for run in self.blocks.chunk_by(|(_, one), (_, next)| one == next) {
            let blocks = || run.iter().map(|(stored, _)| stored);
            let length = blocks().try_fold(0, |sum, it| it.block.length.checked_add(sum))?;
            let stored = blocks().try_fold(0, |sum, it| it.frame_bytes.checked_add(sum))?;
            room = room.checked_sub(length)?;
            if matches!(run, [(_, true), ..]) {
                let frames = read_from(&self.segment.file, position, stored).ok()?;
                let bytes = decompressor.decompress(&frames, length).ok();
                records.extend(bytes.filter(|bytes| bytes.len() == length)?);
            } else {
                blocks().for_each(|it| records.skip(&it.block));
            }
            position = position.checked_add(stored)?;
        }
        (room == 0).then_some(records)
    }
}
