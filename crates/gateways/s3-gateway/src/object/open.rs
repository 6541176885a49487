//! Decrypts a byte range of an object. Only the frames that overlap the range are read, and each is
//! authenticated before any of its plaintext is released.

use std::ops::Range;

use bytes::{Buf, Bytes, BytesMut};
use strongroom_crypto::aead::TAG_BYTES;

use super::Corrupt;
use super::frame::{
    ContentKey, FRAME_BYTES, Frame, Piece, PieceKey, SALT_BYTES, SEALED_FRAME_BYTES, frames,
    stored_bytes,
};

/// The sequence of pieces in an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Each piece with its plaintext size.
    pieces: Vec<(Piece, u64)>,
}

impl Layout {
    /// Returns the layout of a single-part object.
    pub fn whole(content: u64) -> Self {
        Self {
            pieces: vec![(Piece::Whole, content)],
        }
    }

    /// Returns the layout of a multipart object from its part numbers and sizes.
    pub fn from_parts(parts: impl Iterator<Item = (u16, u64)>) -> Self {
        Self {
            pieces: parts
                .map(|(number, content)| (Piece::Part(number), content))
                .collect(),
        }
    }

    /// Returns each piece with its plaintext size.
    pub fn pieces(&self) -> &[(Piece, u64)] {
        &self.pieces
    }

    /// Returns the plaintext size of the object.
    pub fn content_bytes(&self) -> u64 {
        let contents = self.pieces.iter().map(|(_, content)| *content);
        contents.fold(0, u64::saturating_add)
    }

    /// Plans the read of `range`, which must lie within the content. For an empty object it reads
    /// the only frame, which authenticates that the object is empty.
    pub fn open(&self, key: &ContentKey, range: Range<u64>) -> ReadPlan {
        let (mut content_at, mut stored_at) = (0_u64, 0_u64);
        let mut rest = self.pieces.iter();
        let mut plan = ReadPlan {
            salt: None,
            stored: 0..0,
            opener: Opener::new(key, range.end.saturating_sub(range.start)),
        };
        while let Some((piece, content)) = rest.next() {
            let end = content_at.saturating_add(*content);
            if range.start < end || (range.start == end && rest.len() == 0) {
                let frame = range.start.saturating_sub(content_at) / FRAME_BYTES as u64;
                let frame = frame.min(frames(*content).saturating_sub(1));
                plan.seek(stored_at, frame);
                let cursor = PieceCursor {
                    piece: *piece,
                    content: *content,
                    frame,
                    key: None,
                };
                plan.opener.current = Some(cursor);
                let frame_at = frame.saturating_mul(FRAME_BYTES as u64);
                let skipped = range
                    .start
                    .saturating_sub(content_at)
                    .saturating_sub(frame_at);
                plan.opener.skipped = usize::try_from(skipped).unwrap_or(FRAME_BYTES);
                break;
            }
            content_at = end;
            stored_at = stored_at.saturating_add(stored_bytes(*content));
        }
        plan.opener.rest = rest.as_slice().to_vec().into_iter();
        plan.stored.end = self.stored_end(range.end.max(range.start));
        plan
    }

    /// Returns the stored offset of the end of the frame that holds the byte before `end`.
    fn stored_end(&self, end: u64) -> u64 {
        let (mut content_at, mut stored_at) = (0_u64, 0_u64);
        for (_, content) in &self.pieces {
            let piece_end = content_at.saturating_add(*content);
            let whole = stored_bytes(*content);
            if end <= piece_end {
                let frames = frames(end.saturating_sub(content_at));
                let sealed = frames.saturating_mul(SEALED_FRAME_BYTES);
                let sealed = sealed.saturating_add(SALT_BYTES as u64).min(whole);
                return stored_at.saturating_add(sealed);
            }
            content_at = piece_end;
            stored_at = stored_at.saturating_add(whole);
        }
        stored_at
    }
}

/// The stored ranges to read, and the opener that decrypts them.
pub struct ReadPlan {
    /// The salt to pass to [`Opener::set_salt`] first, if the read starts after a piece's first
    /// frame.
    pub salt: Option<Range<u64>>,
    /// The stored bytes to pass to [`Opener::push`].
    pub stored: Range<u64>,
    /// Decrypts those bytes.
    pub opener: Opener,
}

impl ReadPlan {
    fn seek(&mut self, piece_at: u64, frame: u64) {
        let frames_at = piece_at.saturating_add(SALT_BYTES as u64);
        if frame == 0 {
            self.stored.start = piece_at;
        } else {
            self.salt = Some(piece_at..frames_at);
            self.stored.start = frames_at.saturating_add(frame.saturating_mul(SEALED_FRAME_BYTES));
        }
    }
}

/// The result of [`Opener::step`].
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Authenticated plaintext.
    Content(Bytes),
    /// The opener needs more input.
    NeedMore,
    /// The requested range is complete.
    Done,
}

/// Decrypts frames incrementally, and buffers incomplete input.
pub struct Opener {
    content_key: ContentKey,
    current: Option<PieceCursor>,
    rest: std::vec::IntoIter<(Piece, u64)>,
    /// The number of bytes to discard at the start of the next frame.
    skipped: usize,
    /// The number of plaintext bytes still to return.
    remaining: u64,
    sealed: BytesMut,
}

/// The read position within a piece.
struct PieceCursor {
    piece: Piece,
    content: u64,
    /// The number of the next frame.
    frame: u64,
    key: Option<PieceKey>,
}

impl PieceCursor {
    /// Returns the next frame and its stored size.
    fn next(&self) -> (Frame, usize) {
        let last = frames(self.content).saturating_sub(1);
        let before = self.frame.saturating_mul(FRAME_BYTES as u64);
        let content = self.content.saturating_sub(before).min(FRAME_BYTES as u64);
        let frame = Frame {
            number: self.frame,
            is_last: self.frame == last,
        };
        let content = usize::try_from(content).unwrap_or(FRAME_BYTES);
        (frame, content + TAG_BYTES)
    }
}

impl Opener {
    fn new(key: &ContentKey, remaining: u64) -> Self {
        Self {
            content_key: key.clone(),
            current: None,
            rest: Vec::new().into_iter(),
            skipped: 0,
            remaining,
            sealed: BytesMut::new(),
        }
    }

    /// Supplies the salt of the first piece; see [`ReadPlan::salt`].
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if `salt` has the wrong length.
    pub fn set_salt(&mut self, salt: &[u8]) -> Result<(), Corrupt> {
        let salt = salt.try_into().map_err(|_| Corrupt)?;
        let cursor = self.current.as_mut().ok_or(Corrupt)?;
        cursor.key = Some(PieceKey::new(&self.content_key, cursor.piece, salt));
        Ok(())
    }

    /// Appends stored bytes to the input.
    pub fn push(&mut self, read: BytesMut) {
        if self.sealed.is_empty() {
            self.sealed = read;
        } else {
            self.sealed.unsplit(read);
        }
    }

    /// Decrypts the next frame.
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if the frame fails authentication. The opener must then be discarded.
    pub fn step(&mut self) -> Result<Step, Corrupt> {
        let Some(cursor) = &mut self.current else {
            return Ok(Step::Done);
        };
        if cursor.key.is_none() {
            if self.sealed.len() < SALT_BYTES {
                return Ok(Step::NeedMore);
            }
            let salt = self.sealed.split_to(SALT_BYTES);
            self.set_salt(&salt)?;
            return self.step();
        }
        let (frame, length) = cursor.next();
        if self.sealed.len() < length {
            return Ok(Step::NeedMore);
        }
        let mut opened = self.sealed.split_to(length);
        let key = cursor.key.as_ref().ok_or(Corrupt)?;
        let content = key.open(frame, &mut opened)?.len();
        cursor.frame = cursor.frame.saturating_add(1);
        opened.truncate(content);
        opened.advance(std::mem::take(&mut self.skipped).min(content));
        opened.truncate(usize::try_from(self.remaining).unwrap_or(usize::MAX));
        self.remaining = self.remaining.saturating_sub(opened.len() as u64);
        if self.remaining == 0 {
            self.current = None;
        } else if frame.is_last {
            self.current = self.rest.next().map(|(piece, content)| PieceCursor {
                piece,
                content,
                frame: 0,
                key: None,
            });
        }
        Ok(Step::Content(opened.freeze()))
    }

    /// Returns whether the whole requested range has been returned.
    pub fn is_done(&self) -> bool {
        self.current.is_none() && self.remaining == 0
    }
}

/// Decrypts a piece produced by [`seal_bytes`](super::seal_bytes).
///
/// # Errors
///
/// [`Corrupt`] if it is truncated or fails authentication.
pub fn open_bytes(key: &ContentKey, piece: Piece, sealed: &[u8]) -> Result<Vec<u8>, Corrupt> {
    let content = super::content_bytes(sealed.len() as u64).ok_or(Corrupt)?;
    let layout = Layout {
        pieces: vec![(piece, content)],
    };
    let mut opener = layout.open(key, 0..content).opener;
    opener.push(BytesMut::from(sealed));
    let mut text = Vec::with_capacity(sealed.len());
    while let Step::Content(part) = opener.step()? {
        text.extend_from_slice(&part);
    }
    match opener.is_done() {
        true => Ok(text),
        false => Err(Corrupt),
    }
}
