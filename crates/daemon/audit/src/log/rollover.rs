//! Decides when a writer leaves a segment that still has room. Pruning removes whole segments, so
//! their limits are its precision.

use std::time::Duration;

use strongroom_base::UnixMillis;

/// The limits at which a segment ends, besides [`SEGMENT_BYTES_MAX`](super::SEGMENT_BYTES_MAX).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentLimits {
    /// The time from its first write.
    pub span: Duration,
    /// The bytes after its header.
    pub bytes: u64,
}

impl SegmentLimits {
    /// The limits of a log without retention.
    pub const DEFAULT: Self = Self {
        span: Duration::from_secs(24 * 60 * 60),
        ..Self::NONE
    };
    /// No limits.
    pub const NONE: Self = Self {
        span: Duration::MAX,
        bytes: u64::MAX,
    };
}

/// Tracks the segment that is being written.
#[derive(Debug)]
pub struct Rollover {
    /// The limits in force.
    pub limits: SegmentLimits,
    first_write: Option<UnixMillis>,
    bytes: u64,
}

impl Default for Rollover {
    fn default() -> Self {
        Self {
            limits: SegmentLimits::DEFAULT,
            first_write: None,
            bytes: 0,
        }
    }
}

impl Rollover {
    /// Counts `bytes` that were appended at `now`.
    pub fn count(&mut self, bytes: usize, now: UnixMillis) {
        self.first_write.get_or_insert(now);
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Returns whether a record at `now` belongs in a new segment. A clock that jumps back ends a
    /// segment too, which keeps misdated records apart.
    pub fn is_due(&self, now: UnixMillis) -> bool {
        self.first_write.is_some_and(|first| {
            let span = now.since(first).max(first.since(now));
            span >= self.limits.span || self.bytes >= self.limits.bytes
        })
    }

    /// Starts to track the next segment.
    pub fn reset(&mut self) {
        self.first_write = None;
        self.bytes = 0;
    }
}
