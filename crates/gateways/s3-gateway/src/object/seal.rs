//! Encrypts a piece as a stream. Only [`Sealer::finish`] produces the last frame, so an unfinished
//! piece never authenticates.

use bytes::{Bytes, BytesMut};
use strongroom_crypto::aead::TAG_BYTES;

use super::frame::{ContentKey, FRAME_BYTES, Frame, Piece, PieceKey, SALT_BYTES};

/// Encrypts one piece, and buffers at most one frame.
pub struct Sealer {
    key: PieceKey,
    /// The number of the frame that is being filled.
    number: u64,
    /// The frame being filled. Its content begins at `start`, after the salt in the first frame.
    frame: BytesMut,
    start: usize,
    /// The expected number of remaining bytes, used to size frame buffers.
    expected: u64,
}

impl Sealer {
    /// Starts a piece of about `expected` bytes. `salt` must be random and never reused.
    pub fn new(key: &ContentKey, piece: Piece, salt: &[u8; SALT_BYTES], expected: u64) -> Self {
        let mut frame = BytesMut::with_capacity(SALT_BYTES + frame_capacity(expected));
        frame.extend_from_slice(salt);
        Self {
            key: PieceKey::new(key, piece, salt),
            number: 0,
            frame,
            start: SALT_BYTES,
            expected,
        }
    }

    /// Consumes `data` until a frame is full and more data follows, then returns the sealed frame.
    /// Returns `None` once `data` is empty.
    pub fn push(&mut self, data: &mut Bytes) -> Option<Bytes> {
        while !data.is_empty() {
            let filled = self.frame.len().saturating_sub(self.start);
            let capacity = FRAME_BYTES.saturating_sub(filled);
            if capacity == 0 {
                return Some(self.seal_middle());
            }
            let taken = data.split_to(capacity.min(data.len()));
            self.frame.extend_from_slice(&taken);
        }
        None
    }

    /// Seals and returns the last frame.
    pub fn finish(mut self) -> Bytes {
        self.seal(Last::Yes)
    }

    fn seal_middle(&mut self) -> Bytes {
        let sealed = self.seal(Last::No);
        self.number = self.number.saturating_add(1);
        self.expected = self.expected.saturating_sub(FRAME_BYTES as u64);
        self.frame = BytesMut::with_capacity(frame_capacity(self.expected));
        self.start = 0;
        sealed
    }

    fn seal(&mut self, last: Last) -> Bytes {
        let frame = Frame {
            number: self.number,
            is_last: last == Last::Yes,
        };
        let mut sealed = std::mem::take(&mut self.frame);
        let data = sealed.get_mut(self.start..).unwrap_or_default();
        let tag = self.key.seal(frame, data);
        sealed.extend_from_slice(&tag);
        sealed.freeze()
    }
}

/// Whether a frame is the last of its piece.
#[derive(PartialEq, Eq)]
enum Last {
    Yes,
    No,
}

fn frame_capacity(expected: u64) -> usize {
    usize::try_from(expected).map_or(FRAME_BYTES, |expected| expected.min(FRAME_BYTES)) + TAG_BYTES
}

/// Encrypts `text` as a complete piece.
pub fn seal_bytes(key: &ContentKey, piece: Piece, salt: &[u8; SALT_BYTES], text: &[u8]) -> Vec<u8> {
    let mut sealer = Sealer::new(key, piece, salt, text.len() as u64);
    let mut rest = Bytes::copy_from_slice(text);
    let mut sealed = Vec::with_capacity(text.len().saturating_add(SALT_BYTES + TAG_BYTES));
    while let Some(frame) = sealer.push(&mut rest) {
        sealed.extend_from_slice(&frame);
    }
    sealed.extend_from_slice(&sealer.finish());
    sealed
}
