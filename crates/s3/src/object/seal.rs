//! Sealing a piece while it arrives. The last frame is sealed only when the caller says so: until then nothing whole is stored.

use bytes::{Bytes, BytesMut};
use strongroom_crypto::aead::TAG_BYTES;

use super::frame::{ContentKey, FRAME_BYTES, Frame, Piece, PieceKey, SALT_BYTES};

/// Seals a piece. It holds one frame.
pub struct Sealer {
    key: PieceKey,
    /// The number of the frame that is being filled.
    number: u64,
    /// That frame, in the first one behind the salt.
    frame: BytesMut,
    start: usize,
    /// How much content is still expected: frames get no more memory than they need.
    expected: u64,
}

impl Sealer {
    /// Begins a piece of about `expected` bytes. `salt` is random, and of this piece alone.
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

    /// Takes from `data` until a frame is full that is not the last: that one is returned, sealed, and `data` may have more. Nothing
    /// when all was taken.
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

    /// Seals the last frame: with it the piece is whole.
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

/// A short text as a piece of its own.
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
