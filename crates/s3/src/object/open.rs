//! Opening what is asked for of an object: only the frames that have it are read, and each is verified before a byte of it is given
//! away.

use std::ops::Range;

use bytes::{Buf, Bytes, BytesMut};
use strongroom_crypto::aead::TAG_BYTES;

use super::Corrupt;
use super::frame::{
    ContentKey, FRAME_BYTES, Frame, Piece, PieceKey, SALT_BYTES, SEALED_FRAME_BYTES, frames,
    stored_bytes,
};

/// Where the pieces of an object lie, one behind the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Each piece, and how much content it has.
    pieces: Vec<(Piece, u64)>,
}

impl Layout {
    /// Of an object that came in one piece.
    pub fn whole(content: u64) -> Self {
        Self {
            pieces: vec![(Piece::Whole, content)],
        }
    }

    /// Of an object of parts: their numbers, and how much content they have.
    pub fn from_parts(parts: impl Iterator<Item = (u16, u64)>) -> Self {
        Self {
            pieces: parts
                .map(|(number, content)| (Piece::Part(number), content))
                .collect(),
        }
    }

    /// How much content there is.
    pub fn content_bytes(&self) -> u64 {
        let contents = self.pieces.iter().map(|(_, content)| *content);
        contents.fold(0, u64::saturating_add)
    }

    /// How to read the content from `range.start` up to `range.end`, which must lie within it. Of an empty object its one frame is
    /// read: it proves that there is nothing.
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

    /// Where the frame ends that has the byte before `end`.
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

/// What to read of a stored object, and what opens it.
pub struct ReadPlan {
    /// Where the salt lies that is to be read first ([`Opener::begin`]): of a range that does not begin with its piece.
    pub salt: Option<Range<u64>>,
    /// What is to be given to the opener.
    pub stored: Range<u64>,
    /// Opens it.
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

/// What comes of what was read so far.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Content.
    Content(Bytes),
    /// More has to be read first.
    NeedMore,
    /// That was all.
    Done,
}

/// Opens frames. It holds what it was given and did not open yet.
pub struct Opener {
    content_key: ContentKey,
    current: Option<PieceCursor>,
    rest: std::vec::IntoIter<(Piece, u64)>,
    /// What the next frame has too much at its beginning.
    skipped: usize,
    /// How much content is still asked for.
    remaining: u64,
    sealed: BytesMut,
}

/// A piece that is being opened.
struct PieceCursor {
    piece: Piece,
    content: u64,
    /// The next frame.
    frame: u64,
    key: Option<PieceKey>,
}

impl PieceCursor {
    /// The next frame, and its length as it is stored.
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

    /// Takes the salt of the first piece, if that was to be read first.
    ///
    /// # Errors
    /// [`Corrupt`] when it is not as long as one.
    pub fn set_salt(&mut self, salt: &[u8]) -> Result<(), Corrupt> {
        let salt = salt.try_into().map_err(|_| Corrupt)?;
        let cursor = self.current.as_mut().ok_or(Corrupt)?;
        cursor.key = Some(PieceKey::new(&self.content_key, cursor.piece, salt));
        Ok(())
    }

    /// Takes what was read next.
    pub fn push(&mut self, read: BytesMut) {
        if self.sealed.is_empty() {
            self.sealed = read;
        } else {
            self.sealed.unsplit(read);
        }
    }

    /// Opens the next frame.
    ///
    /// # Errors
    /// [`Corrupt`] when it is not what was sealed; nothing more can be opened then.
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

    /// Whether all that was asked for was opened.
    pub fn is_done(&self) -> bool {
        self.current.is_none() && self.remaining == 0
    }
}

/// The text of a piece that [`seal_note`](super::seal_note) made.
///
/// # Errors
/// [`Corrupt`], as it says.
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
