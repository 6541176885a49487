//! The rules of retention: which of the oldest segments have expired or do not fit, and which of
//! them the log's signatures allow to be removed.

use std::cmp::Ordering;
use std::io::{self, Read};
use std::time::Duration;

use strongroom_base::UnixMillis;

use crate::log::{FIRST_LINK, Item, SegmentLimits};
use crate::{Header, LogError, LogReader, Record};

/// A segment holds at most this fraction of each limit.
const SEGMENTS_PER_LIMIT: u32 = 8;
/// How long after a cutoff a record from just before it may have been signed.
const SIGNING_DELAY_MAX: Duration = Duration::from_secs(5);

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

impl Cutoff {
    fn age_of(self, time: UnixMillis) -> Age {
        if time < self.before {
            Age::Expired
        } else if time <= self.latest {
            Age::Current
        } else {
            Age::Undated
        }
    }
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

/// What a segment claims about its records. Only a [`Clearance`] can justify its removal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The earliest time of a record.
    pub oldest: Option<UnixMillis>,
    /// The latest time of a record.
    pub newest: Option<UnixMillis>,
    /// The number of its intact records.
    pub records: u64,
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
                Err(LogError::Torn { .. } | LogError::Damaged { .. }) => break,
            };
            if frame.is_record() {
                let time = Record::time_in(&frame.payload);
                summary.oldest = summary.oldest.into_iter().chain(time).min();
                summary.newest = summary.newest.max(time);
                summary.records = summary.records.saturating_add(1);
            }
        }
        Ok(summary)
    }

    /// Returns its age.
    pub fn age(&self, cutoff: Cutoff) -> Age {
        self.newest.map_or(Age::Undated, |time| cutoff.age_of(time))
    }
}

/// Follows a [`Verifier`](crate::Verifier), and finds the last header before which segments may be
/// removed.
///
/// INVARIANT: a header is cleared only once the log has verified up to a checkpoint beyond it, or to
/// its end, so the removal hides no fault. With a cutoff, the records before it must also have been
/// signed by then. Anyone who can write to the log can change their dates, but not that time.
#[derive(Debug)]
pub struct Clearance {
    first: u64,
    end: u64,
    cutoff: Option<Cutoff>,
    /// The headers that no checkpoint has passed, each with the time when its predecessors were signed.
    pending: Vec<(Header, Option<UnixMillis>)>,
    /// The sequence number and time of the last checkpoint.
    signed: Option<(u64, UnixMillis)>,
    has_reached_end: bool,
    /// The age by signature of the segments before the last header that was judged.
    age: Age,
    cleared: Option<Header>,
}

impl Clearance {
    /// Judges the removal of the segments from `first` up to, but excluding, `end`.
    pub fn new(first: u64, end: u64, cutoff: Option<Cutoff>) -> Self {
        Self {
            first,
            end,
            cutoff,
            pending: Vec::new(),
            signed: None,
            has_reached_end: false,
            age: Age::Expired,
            cleared: None,
        }
    }

    /// Takes the next item that the verifier found intact.
    pub fn observe(&mut self, item: Item<'_>) {
        match item {
            Item::Header(header) => {
                self.has_reached_end |= header.segment >= self.end;
                if self.first < header.segment && header.segment <= self.end {
                    let signed = self.signed.filter(|(count, _)| *count == header.sequence);
                    let time = signed.map(|(_, time)| time);
                    self.pending.push((*header, time));
                }
            }
            Item::Checkpoint(checkpoint) => {
                let time = UnixMillis(i64::try_from(checkpoint.time).unwrap_or(i64::MAX));
                self.signed = Some((checkpoint.sequence, time));
                for (header, signed) in std::mem::take(&mut self.pending) {
                    match header.sequence.cmp(&checkpoint.sequence) {
                        Ordering::Less => self.judge(header, signed.unwrap_or(time)),
                        Ordering::Equal => self.pending.push((header, Some(time))),
                        Ordering::Greater => self.pending.push((header, None)),
                    }
                }
            }
            Item::Record { .. } => {}
        }
    }

    /// Notes that the log has verified to its end. Unsigned records cannot be signed before `now`.
    pub fn finish(&mut self, now: UnixMillis) {
        for (header, signed) in std::mem::take(&mut self.pending) {
            self.judge(header, signed.unwrap_or(now));
        }
    }

    /// Returns whether the rest of the log is irrelevant.
    pub fn is_decided(&self) -> bool {
        self.age == Age::Current || (self.has_reached_end && self.pending.is_empty())
    }

    /// Returns the header with which the log may begin.
    pub fn cleared(&self) -> Option<Header> {
        self.cleared
    }

    /// Returns whether segments after that stay because they were not signed by the cutoff.
    pub fn is_signed_late(&self) -> bool {
        self.age != Age::Expired
    }

    fn judge(&mut self, header: Header, signed: UnixMillis) {
        self.age = self.cutoff.map_or(Age::Expired, |cutoff| {
            let before = cutoff.before.plus(SIGNING_DELAY_MAX);
            Cutoff { before, ..cutoff }.age_of(signed)
        });
        if self.age == Age::Expired {
            self.cleared = Some(header);
        }
    }
}

/// Returns whether other segments of the chain came before the one with `header`.
pub fn has_predecessors(header: &Header) -> bool {
    header.sequence != 0 || header.previous != FIRST_LINK
}
