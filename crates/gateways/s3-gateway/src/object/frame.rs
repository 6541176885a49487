//! Frames hold 64 KiB of content each, encrypted under the key of their piece. The nonce encodes
//! the frame number and a last-frame flag, so frames can be decrypted independently, while
//! reordering and truncation are detected.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::aead::{Cipher, KEY_BYTES, NONCE_BYTES, TAG_BYTES};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;

use super::Corrupt;

/// The plaintext size of a frame. The last frame of a piece may be shorter.
pub const FRAME_BYTES: usize = 64 << 10;
/// The size of the salt at the start of each piece.
pub const SALT_BYTES: usize = 32;
/// The stored size of a full frame.
pub(super) const SEALED_FRAME_BYTES: u64 = (FRAME_BYTES + TAG_BYTES) as u64;

const PIECE_LABEL: &[u8] = b"strongroom s3 piece v1";

/// The randomly generated key of an object's content.
pub type ContentKey = Arc<Secret<[u8; KEY_BYTES]>>;

/// The role of a piece in its object. The piece's key is bound to it, so a part cannot be
/// substituted for the whole object or for another part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece {
    /// The content of a single-part object.
    Whole,
    /// The part with this number, from 1 to 10,000.
    Part(u16),
    /// The content's checksum. In cleartext it would confirm guesses of the content.
    Checksum,
    /// The index of a multipart object.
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

/// Returns the stored size of a piece with `content` bytes of plaintext.
pub fn stored_bytes(content: u64) -> u64 {
    let tags = frames(content).saturating_mul(TAG_BYTES as u64);
    content
        .saturating_add(tags)
        .saturating_add(SALT_BYTES as u64)
}

/// The inverse of [`stored_bytes`]. Returns `None` if no piece has this stored size.
pub fn content_bytes(stored: u64) -> Option<u64> {
    let sealed = stored.checked_sub(SALT_BYTES as u64)?;
    let frames = sealed.div_ceil(SEALED_FRAME_BYTES);
    let content = sealed.checked_sub(frames.checked_mul(TAG_BYTES as u64)?)?;
    (stored_bytes(content) == stored).then_some(content)
}

/// Returns the end offset for a read of at most `max` bytes from `start`, rounded down to a frame
/// boundary if the read contains one.
pub fn aligned(start: u64, max: u64) -> u64 {
    let end = start.saturating_add(max);
    let surplus = end.saturating_sub(SALT_BYTES as u64) % SEALED_FRAME_BYTES;
    let frame_end = end.saturating_sub(surplus);
    if frame_end > start { frame_end } else { end }
}

/// Returns the number of frames in a piece. An empty piece has one.
pub(super) fn frames(content: u64) -> u64 {
    content.div_ceil(FRAME_BYTES as u64).max(1)
}

/// A frame's position in its piece.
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

/// The key that encrypts the frames of one piece.
// INVARIANT: content key and salt are both random, and a piece is sealed once, so no nonce repeats.
pub(super) struct PieceKey(Cipher);

impl PieceKey {
    pub(super) fn new(content: &Secret<[u8; 32]>, piece: Piece, salt: &[u8; SALT_BYTES]) -> Self {
        let content = HmacSha256::new(content.expose());
        let bound: [&[u8]; 2] = [&piece.number().to_be_bytes(), salt];
        let key = derive_key(&content, PIECE_LABEL, &bound);
        Self(Cipher::new(key.expose()))
    }

    /// Encrypts a frame in place, and returns the tag that must follow it.
    pub(super) fn seal(&self, frame: Frame, data: &mut [u8]) -> [u8; TAG_BYTES] {
        self.0.seal_in_place(&frame.nonce(), &[], data)
    }

    /// Decrypts a frame in place, and returns its plaintext.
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
