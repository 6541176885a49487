//! Reads a segment frame by frame and checks each against the one before it. Whether the segment belongs where
//! it stands is the verifier's business.

use std::io::{self, Read};

use super::dictionary::Dictionary;
use super::{
    CHECK_BYTES, FRAME_BYTES_MAX, Header, LENGTH_BYTES, Link, PayloadKind, SEGMENT_BYTES_MAX,
    check_of, link, payload_length, tail,
};

/// The most that is read behind a frame that does not fit, in bytes: a whole segment.
const TAIL_BYTES_MAX: u64 = SEGMENT_BYTES_MAX.saturating_add(FRAME_BYTES_MAX as u64);

/// A frame as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Where the frame begins, in bytes from the start of the segment.
    pub offset: u64,
    /// What it holds; of a record what it means, entries of the segment's dictionary in the places where they are named.
    pub payload: Vec<u8>,
    /// Its link.
    pub link: Link,
}

impl Frame {
    /// Whether it holds a record, and not what the log says of itself.
    pub fn is_record(&self) -> bool {
        PayloadKind::of(&self.payload) == Some(PayloadKind::Record)
    }
}

/// Why a segment cannot be read on.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The segment ends within the frame at `offset`, as after a crash. Everything before is intact.
    #[error("the audit log ends within a frame at byte {offset}")]
    Torn {
        /// The end of the intact part.
        offset: u64,
        /// How much follows it, at least.
        bytes: u64,
    },
    /// The frame at `offset` is damaged, and no crash explains it.
    #[error("the audit log is damaged at byte {offset}")]
    Damaged {
        /// Where the damaged frame begins.
        offset: u64,
        /// What it holds, if it is whole.
        payload: Option<Vec<u8>>,
    },
    /// The source failed.
    #[error("the audit log cannot be read")]
    Read(#[source] io::Error),
}

/// Iterates over the frames of a segment from its start; ends after the first error.
pub struct LogReader<R> {
    source: R,
    offset: u64,
    /// The link of the last frame; `None` before the header.
    link: Option<Link>,
    /// `None` while only the chain is checked.
    dictionary: Option<Dictionary>,
    ended: bool,
}

/// Where a reader stands, between two frames of its segment. The default is its start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mark {
    offset: u64,
    /// The link of the last frame; `None` before the header.
    link: Option<Link>,
}

impl Mark {
    /// Bytes from the start of the segment.
    pub fn offset(&self) -> u64 {
        self.offset
    }
}

impl<R: Read> LogReader<R> {
    /// Reads from `source`, which begins with a frame.
    pub fn new(source: R) -> Self {
        Self {
            source,
            offset: 0,
            link: None,
            dictionary: Some(Dictionary::default()),
            ended: false,
        }
    }

    /// Where it stands now: before the frame that comes next, or at the end of what is intact.
    pub fn mark(&self) -> Mark {
        Mark {
            offset: self.offset,
            link: self.link,
        }
    }

    /// Reads to the end of the intact frames, and returns the error that follows them, if any. It is
    /// faster than iterating, because it expands no record.
    pub fn skip_intact(&mut self) -> Option<LogError> {
        self.dictionary = None;
        self.find_map(Result::err)
    }

    /// As [`Self::skip_intact`], for a `source` that begins at `mark`. Also returns the new mark.
    pub fn check_from(mark: Mark, source: R) -> (Mark, Option<LogError>) {
        let mut reader = Self {
            offset: mark.offset,
            link: mark.link,
            ..Self::new(source)
        };
        let error = reader.skip_intact();
        (reader.mark(), error)
    }

    fn read_frame(&mut self) -> Result<Option<Frame>, LogError> {
        let head = self.read_up_to(LENGTH_BYTES)?;
        if head.is_empty() {
            return Ok(None);
        }
        let Some(length) = payload_length(&head) else {
            return Err(self.judge(head, None, None)?);
        };
        let mut body = self.read_up_to(length + CHECK_BYTES)?;
        if body.len() < length + CHECK_BYTES {
            return Err(self.judge([head, body].concat(), None, None)?);
        }
        let found = body.split_off(length);
        self.accept(&head, body, &found).map(Some)
    }

    /// The frame of a whole `payload`, if `found` is its check.
    fn accept(&mut self, head: &[u8], payload: Vec<u8>, found: &[u8]) -> Result<Frame, LogError> {
        let next = self.next_link(&payload);
        let Some(link) = next.filter(|link| check_of(link) == found) else {
            let start = [head, &payload, found].concat();
            return Err(self.judge(start, next.as_ref().map(check_of), Some(payload))?);
        };
        let offset = self.offset;
        self.link = Some(link);
        self.offset = offset.saturating_add(long(LENGTH_BYTES + payload.len() + CHECK_BYTES));
        Ok(Frame {
            offset,
            payload: self.plain(payload),
            link,
        })
    }

    /// What an intact payload means behind those before it. One that names what no dictionary frame told of stays as it is, and
    /// whoever decodes it finds that it cannot be read.
    fn plain(&mut self, payload: Vec<u8>) -> Vec<u8> {
        let Some(dictionary) = &mut self.dictionary else {
            return payload;
        };
        match PayloadKind::of(&payload) {
            // Records that name its entries cannot be read then, and are told one by one.
            Some(PayloadKind::Dictionary) => dictionary.take(&payload).unwrap_or_default(),
            Some(PayloadKind::Record) => return dictionary.expand(&payload).unwrap_or(payload),
            Some(PayloadKind::Header | PayloadKind::Checkpoint) | None => {}
        }
        payload
    }

    /// Returns the link that a frame with this payload has here, or `None` if the segment does not
    /// begin with a header.
    fn next_link(&self, payload: &[u8]) -> Option<Link> {
        let before = match self.link {
            Some(before) => before,
            None => Header::from_bytes(payload)?.previous,
        };
        link(&before, payload)
    }

    /// Tells apart why the frame that begins with `start` does not fit.
    fn judge(
        &mut self,
        start: Vec<u8>,
        expected: Option<[u8; CHECK_BYTES]>,
        payload: Option<Vec<u8>>,
    ) -> Result<LogError, LogError> {
        let mut rest = start;
        let limit = TAIL_BYTES_MAX.saturating_sub(long(rest.len()));
        // What a writer has appended since the source ended would make its last frame look damaged.
        if !self.ended {
            let read = self.source.by_ref().take(limit).read_to_end(&mut rest);
            read.map_err(LogError::Read)?;
        }
        let (offset, bytes) = (self.offset, long(rest.len()));
        Ok(if tail::is_torn(&rest, expected, self.link.is_some()) {
            LogError::Torn { offset, bytes }
        } else {
            LogError::Damaged { offset, payload }
        })
    }

    /// `count` bytes, or fewer at the end of the source.
    fn read_up_to(&mut self, count: usize) -> Result<Vec<u8>, LogError> {
        let mut bytes = Vec::with_capacity(count);
        let read = self
            .source
            .by_ref()
            .take(long(count))
            .read_to_end(&mut bytes);
        read.map_err(LogError::Read)?;
        self.ended = bytes.len() < count;
        Ok(bytes)
    }
}

impl<R: Read> Iterator for LogReader<R> {
    type Item = Result<Frame, LogError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let frame = self.read_frame().transpose();
        self.ended = !matches!(frame, Some(Ok(_)));
        frame
    }
}

fn long(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}
