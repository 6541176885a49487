//! What is remembered of the segments that were read last: where their records stand. A segment can be read forwards only; whoever
//! asks for its newest records again, or for those before them, reads a small part of it and not all.

use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufReader, Empty, Seek, SeekFrom};
use std::path::Path;

use strongroom_audit::log::{Header, Mark, Summary};
use strongroom_audit::{Frame, LogError, LogReader, Record};
use strongroom_base::UnixMillis;

use super::index::version;

/// The most segments that are remembered, of up to 2 MB each.
const SEGMENTS_MAX: usize = 4;
/// The records of a part.
pub(super) const PART_RECORDS: usize = 1024;

/// The segments that were read last.
#[derive(Default)]
pub(super) struct Known {
    hasher: RandomState,
    /// Those with their numbers, the one that was read last at the end.
    segments: Vec<(u64, Segment)>,
}

/// What is remembered of a segment.
pub(super) struct Segment {
    /// As it stands at the end of what is known.
    reader: LogReader<Empty>,
    /// The version of the file in which nothing can follow that.
    over_in: Option<Vec<u8>>,
    /// Where it looked damaged the last time.
    damaged: Option<u64>,
    /// Where each part begins, and the value of `newest` there.
    parts: Vec<(Mark, UnixMillis)>,
    /// The summary of each part.
    summaries: Vec<Summary>,
    /// The number of records that were known before the last growth.
    remembered: usize,
    /// The latest time of any record so far. The header's time stands for earlier segments.
    newest: UnixMillis,
    /// The hashes of all records, in their order.
    hashes: Vec<u64>,
}

/// A record, and where it stands.
pub(super) struct StoredRecord {
    /// Its place among the records of the segment.
    pub(super) number: usize,
    /// Bytes from the start of the segment.
    pub(super) offset: u64,
    /// The latest time of any record before it.
    pub(super) newest_before: UnixMillis,
    /// What it holds.
    pub(super) payload: Vec<u8>,
}

impl Known {
    /// What is remembered of a segment, brought up to what the file at `path` holds now. Whoever takes it puts it back.
    pub(super) fn take(&mut self, number: u64, path: &Path) -> io::Result<Segment> {
        let known = self.segments.iter().position(|(known, _)| *known == number);
        let known = known.map(|place| self.segments.remove(place));
        let mut segment = known.map_or_else(Segment::new, |(_, segment)| segment);
        segment.grow(path, &self.hasher)?;
        Ok(segment)
    }

    /// Remembers a segment, and forgets another if there are too many.
    pub(super) fn put(&mut self, number: u64, segment: Segment) {
        if self.segments.len() >= SEGMENTS_MAX {
            self.segments.remove(0);
        }
        self.segments.push((number, segment));
    }

    /// Whether the remembered segment with this number has a record like `other`'s with that number.
    pub(super) fn has(&self, number: u64, other: &Segment, record: usize) -> bool {
        let hash = other.hashes.get(record);
        let segment = self.segments.iter().find(|(known, _)| *known == number);
        segment.is_some_and(|(_, segment)| hash.is_some_and(|hash| segment.hashes.contains(hash)))
    }
}

impl Segment {
    fn new() -> Self {
        Self {
            reader: LogReader::new(io::empty()),
            over_in: None,
            damaged: None,
            parts: Vec::new(),
            summaries: Vec::new(),
            remembered: 0,
            newest: UnixMillis(0),
            hashes: Vec::new(),
        }
    }

    /// Reads what was appended since, up to what is torn or damaged.
    fn grow(&mut self, path: &Path, hasher: &RandomState) -> io::Result<()> {
        self.remembered = self.hashes.len();
        let current = Some(version(&path.metadata()?));
        if self.over_in == current {
            return Ok(());
        }
        let mut reader = self.open(path, self.reader.mark())?;
        let earlier_damage = self.damaged.take();
        loop {
            let mark = reader.mark();
            match reader.next() {
                Some(Ok(frame)) if frame.is_record() => {
                    if self.hashes.len().is_multiple_of(PART_RECORDS) {
                        self.parts.push((mark, self.newest));
                        self.summaries.push(Summary::default());
                    }
                    if let Some(summary) = self.summaries.last_mut() {
                        summary.add(&frame.payload);
                    }
                    self.newest = newer(self.newest, &frame.payload);
                    self.hashes.push(hasher.hash_one(&frame.payload));
                }
                Some(Ok(frame)) => {
                    if let Some(header) = Header::from_bytes(&frame.payload) {
                        self.newest = UnixMillis(header.time);
                    }
                }
                // A torn end may be one that is being written now.
                None | Some(Err(LogError::Torn { .. })) => break,
                // What is being written may look so, too: it is damage when it is seen there again.
                Some(Err(LogError::Damaged { offset, .. })) => {
                    self.damaged = Some(offset);
                    self.over_in = current.filter(|_| earlier_damage == self.damaged);
                    break;
                }
                Some(Err(LogError::Read(error))) => return Err(error),
            }
        }
        self.reader = reader.at(reader.mark(), io::empty());
        Ok(())
    }

    fn open(&self, path: &Path, mark: Mark) -> io::Result<LogReader<BufReader<File>>> {
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(mark.offset()))?;
        Ok(self.reader.at(mark, BufReader::new(file)))
    }

    /// Returns whether damage hides its remaining records. In the open segment, the first sign of
    /// damage may be a write in progress.
    pub(super) fn is_damaged(&self, is_closed: bool) -> bool {
        self.damaged.is_some() && (is_closed || self.over_in.is_some())
    }

    /// How many parts have records before `offset`.
    pub(super) fn parts_before(&self, offset: u64) -> usize {
        self.parts
            .partition_point(|(mark, _)| mark.offset() < offset)
    }

    /// Returns the offset and the summary of a part.
    pub(super) fn outline(&self, index: usize) -> Option<(u64, &Summary)> {
        let (mark, _) = self.parts.get(index)?;
        Some((mark.offset(), self.summaries.get(index)?))
    }

    /// Returns how many records of a part the last growth had to read.
    pub(super) fn newly_read(&self, index: usize) -> usize {
        let first = index.saturating_mul(PART_RECORDS);
        let end = first.saturating_add(PART_RECORDS).min(self.hashes.len());
        end.saturating_sub(first.max(self.remembered))
    }

    /// The records of a part, oldest first.
    pub(super) fn part(&self, path: &Path, index: usize) -> io::Result<Vec<StoredRecord>> {
        let Some(&(mark, mut newest)) = self.parts.get(index) else {
            return Ok(Vec::new());
        };
        let first = index.saturating_mul(PART_RECORDS);
        let count = self.hashes.len().saturating_sub(first).min(PART_RECORDS);
        let frames = self.open(path, mark)?.filter(is_record_or_error);
        let stored = |(number, frame): (usize, Result<Frame, LogError>)| {
            let Frame {
                offset, payload, ..
            } = frame.map_err(io::Error::other)?;
            let newest_before = newest;
            newest = newer(newest, &payload);
            Ok(StoredRecord {
                number,
                offset,
                newest_before,
                payload,
            })
        };
        (first..).zip(frames).take(count).map(stored).collect()
    }

    /// Whether the record with this number stands in the segment again: after a crash one may stand in the log twice.
    pub(super) fn comes_again(&self, number: usize) -> bool {
        let mut rest = self.hashes.iter().skip(number);
        let hash = rest.next();
        hash.is_some_and(|hash| rest.any(|other| other == hash))
    }
}

fn newer(time: UnixMillis, record: &[u8]) -> UnixMillis {
    Record::time_in(record).map_or(time, |other| other.max(time))
}

fn is_record_or_error(frame: &Result<Frame, LogError>) -> bool {
    frame.as_ref().map_or(true, Frame::is_record)
}
