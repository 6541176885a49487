//! The rules of retention: which of the oldest segments have expired or do not fit, and whether
//! removing them would hide a fault.

use std::io::{self, Read};
use std::time::Duration;

use strongroom_base::UnixMillis;

use crate::log::{FIRST_LINK, Link, SegmentLimits, What};
use crate::{Header, LogError, LogReader, Record};

/// A segment holds at most this fraction of each limit.
const SEGMENTS_PER_LIMIT: u32 = 8;

/// How much of the log is kept. The default keeps everything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// The age at which records expire.
    pub max_age: Option<Duration>,
    /// The size of all segments together.
    pub max_bytes: Option<u64>,
}

impl Retention {
    /// The least `max_age`.
    pub const AGE_MIN: Duration = Duration::from_secs(1);
    /// The least `max_bytes`.
    pub const BYTES_MIN: u64 = 64 * 1024;

    /// Returns the limits that keep segments small enough for this retention.
    pub fn segment_limits(&self) -> SegmentLimits {
        let SegmentLimits { span, bytes } = SegmentLimits::DEFAULT;
        SegmentLimits {
            span: self
                .max_age
                .map_or(span, |age| span.min(age / SEGMENTS_PER_LIMIT)),
            bytes: self
                .max_bytes
                .map_or(bytes, |max| max / u64::from(SEGMENTS_PER_LIMIT)),
        }
    }

    /// Returns this retention plus one segment. A log within it is only waiting for its next pruning.
    pub fn with_slack(&self) -> Self {
        let SegmentLimits { span, bytes } = self.segment_limits();
        Self {
            max_age: self.max_age.map(|age| age.saturating_add(span)),
            max_bytes: self.max_bytes.map(|max| max.saturating_add(bytes)),
        }
    }
}

/// Returns how many of the oldest segments must go, so that the others fit in `max_bytes`.
/// `lengths` begins with the oldest.
pub fn surplus(lengths: &[u64], max_bytes: u64) -> usize {
    let mut total = 0_u64;
    let fitting = lengths.iter().rev().take_while(|length| {
        total = total.saturating_add(**length);
        total <= max_bytes
    });
    lengths.len().saturating_sub(fitting.count())
}

/// Separates expired records from current ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cutoff {
    /// Records before this time have expired.
    pub before: UnixMillis,
    /// Records after this time were dated by a wrong clock.
    pub latest: UnixMillis,
}

/// The age of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Age {
    /// All its records have expired.
    Expired,
    /// One of its records has not. It stays, and so do all later segments, whatever their dates.
    Current,
    /// It has no records, or misdated ones. It expires together with a later segment.
    Undated,
}

/// What pruning needs to know about a segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Its header, unless it is empty or predates the chain.
    pub header: Option<Header>,
    /// The earliest time of a record.
    pub oldest: Option<UnixMillis>,
    /// The latest time of a record.
    pub newest: Option<UnixMillis>,
    /// The number of its intact records.
    pub records: u64,
    last_link: Option<Link>,
    is_damaged: bool,
}

impl Summary {
    /// Reads a segment up to its end, or to the first frame that is not intact.
    ///
    /// # Errors
    /// Those of `source`.
    pub fn read(source: impl Read) -> io::Result<Self> {
        let mut summary = Self::default();
        for frame in LogReader::new(source) {
            let frame = match frame {
                Ok(frame) => frame,
                Err(LogError::Read(error)) => return Err(error),
                Err(LogError::Torn { .. }) => break,
                Err(LogError::Damaged { .. }) => {
                    summary.is_damaged = true;
                    break;
                }
            };
            summary.last_link = frame.link;
            if frame.is_record() {
                let time = Record::time_in(&frame.payload);
                summary.oldest = summary.oldest.into_iter().chain(time).min();
                summary.newest = summary.newest.max(time);
                summary.records = summary.records.saturating_add(1);
            } else if frame.offset == 0 {
                summary.header = Header::from_bytes(&frame.payload);
            }
        }
        Ok(summary)
    }

    /// Returns its age.
    pub fn age(&self, cutoff: Cutoff) -> Age {
        match self.newest {
            Some(newest) if newest < cutoff.before => Age::Expired,
            Some(newest) if newest <= cutoff.latest => Age::Current,
            Some(_) | None => Age::Undated,
        }
    }

    /// Returns whether it has a frame that neither fits the chain nor was torn by a crash.
    pub fn is_damaged(&self) -> bool {
        self.is_damaged
    }
}

/// Follows the chain through consecutive segments. It checks no signatures, because those of the
/// segments that remain cover the whole chain.
#[derive(Debug, Default)]
pub struct Continuity {
    /// The writer, the number of records and the last link so far.
    end: Option<([u8; 16], u64, Link)>,
}

impl Continuity {
    /// Advances to the end of segment `number`.
    ///
    /// # Errors
    /// The reason why that segment does not continue those before it.
    pub fn advance(&mut self, number: u64, segment: &Summary) -> Result<(), What> {
        let (Some(header), Some(link)) = (segment.header, segment.last_link) else {
            return match self.end {
                Some(_) if segment.records > 0 => Err(What::NoHeader),
                Some(_) | None => Ok(()),
            };
        };
        let sequence = header.sequence.saturating_add(segment.records);
        let before = self.end.replace((header.writer, sequence, link));
        if header.segment != number {
            return Err(What::OtherSegment(header.segment));
        }
        if before.is_some_and(|end| end != (header.writer, header.sequence, header.previous)) {
            return Err(What::NotContinued(header.sequence));
        }
        Ok(())
    }
}

/// Returns whether other segments of the chain came before the one with `header`.
pub fn has_predecessors(header: &Header) -> bool {
    header.sequence != 0 || header.previous != FIRST_LINK
}
