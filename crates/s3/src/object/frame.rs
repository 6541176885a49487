//! Frames: 64 KiB of content each, sealed under the key of their piece. A nonce tells a frame's number, and whether it is the last, so
//! frames can be opened one by one, but neither moved nor cut off.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::aead::{Cipher, KEY_BYTES, NONCE_BYTES, TAG_BYTES};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::kbkdf;

use super::Corrupt;

/// What a frame has of the content; the last may have less.
pub const FRAME_BYTES: usize = 64 << 10;
/// What a piece begins with.
pub const SALT_BYTES: usize = 32;
/// A frame as it is stored.
pub(super) const SEALED_FRAME_BYTES: u64 = (FRAME_BYTES + TAG_BYTES) as u64;

const PIECE_LABEL: &[u8] = b"strongroom s3 piece v1";

/// The key of an object's content; nothing else has the same.
pub type ContentKey = Arc<Secret<[u8; KEY_BYTES]>>;

/// What a piece is to its object. Its key is bound to that: a part cannot pass for the whole, nor for another part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece {
    /// All of the content.
    Whole,
    /// The part of this number, from 1 to 10,000.
    Part(u16),
    /// The checksum of the content, which would tell who guesses the content that they are right.
    Checksum,
    /// The index of the parts.
    Index,
}

impl Piece {
    fn number(self) -> u16 {
        match self {
            Self::Whole => 0,
            Self::Part(number) => number,
            Self::Checksum => u16::MAX - 1,
            Self::Index => u16::MAX,
        }
    }
}

/// How long a piece is with so many bytes of content.
pub fn stored_bytes(content: u64) -> u64 {
    let tags = frames(content).saturating_mul(TAG_BYTES as u64);
    content
        .saturating_add(tags)
        .saturating_add(SALT_BYTES as u64)
}

/// How much content a piece of this length has; nothing if no piece is so long.
pub fn content_bytes(stored: u64) -> Option<u64> {
    let sealed = stored.checked_sub(SALT_BYTES as u64)?;
    let frames = sealed.div_ceil(SEALED_FRAME_BYTES);
    let content = sealed.checked_sub(frames.checked_mul(TAG_BYTES as u64)?)?;
    (stored_bytes(content) == stored).then_some(content)
}

/// Where to stop reading a piece that is read from `start`, and `max` bytes at most: behind a frame, if one ends there.
pub fn aligned(start: u64, max: u64) -> u64 {
    let end = start.saturating_add(max);
    let surplus = end.saturating_sub(SALT_BYTES as u64) % SEALED_FRAME_BYTES;
    let behind_frame = end.saturating_sub(surplus);
    if behind_frame > start {
        behind_frame
    } else {
        end
    }
}

/// The number of frames: an empty piece has one.
pub(super) fn frames(content: u64) -> u64 {
    content.div_ceil(FRAME_BYTES as u64).max(1)
}

/// Which frame of a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) number: u64,
    pub(super) is_last: bool,
}

impl Frame {
    fn nonce(self) -> [u8; NONCE_BYTES] {
        let mut nonce = [0; NONCE_BYTES];
        let (number, rest) = nonce.split_at_mut(size_of::<u64>());
        number.copy_from_slice(&self.number.to_be_bytes());
        if let Some(last) = rest.last_mut() {
            *last = self.is_last.into();
        }
        nonce
    }
}

/// The key of a piece.
// INVARIANT: content key and salt are both random, and a piece is sealed once: no nonce repeats.
pub(super) struct PieceKey(Cipher);

impl PieceKey {
    pub(super) fn new(content: &Secret<[u8; 32]>, piece: Piece, salt: &[u8; SALT_BYTES]) -> Self {
        let (content, mut key) = (HmacSha256::new(content.expose()), Secret::zeroed());
        let bound: [&[u8]; 2] = [&piece.number().to_be_bytes(), salt];
        kbkdf(&content, PIECE_LABEL, &bound, key.expose_mut());
        Self(Cipher::new(key.expose()))
    }

    /// Encrypts a frame in place; its tag follows it.
    pub(super) fn seal(&self, frame: Frame, data: &mut [u8]) -> [u8; TAG_BYTES] {
        self.0.seal_in_place(&frame.nonce(), &[], data)
    }

    /// Decrypts a frame in place, and returns what it has of the content.
    pub(super) fn open<'d>(
        &self,
        frame: Frame,
        sealed: &'d mut [u8],
    ) -> Result<&'d mut [u8], Corrupt> {
        let (data, tag) = sealed.split_last_chunk_mut::<TAG_BYTES>().ok_or(Corrupt)?;
        let opened = self.0.open_in_place(&frame.nonce(), &[], data, tag);
        opened.map_err(|_| Corrupt)?;
        Ok(data)
    }
}
