//! AES in the modes that applications choose (SP 800-38A, D and F). It adds no padding and chooses no IV; that both are right
//! is for the application to see to. Our own messages use [`crate::aead`].

use strongroom_base::Secret;

use crate::Unauthentic;
use crate::ffi::cipher::{self, Context};

#[cfg(test)]
mod tests;

/// The length of a block in bytes.
pub const BLOCK_BYTES: usize = 16;
/// The longest initialization vector in bytes.
pub const IV_BYTES_MAX: usize = 256;
/// The length of a whole tag of GCM in bytes.
pub const TAG_BYTES: usize = 16;
/// The longest key that is wrapped, in bytes.
pub const WRAPPED_BYTES_MAX: usize = 16 << 10;

/// How blocks are chained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Not at all.
    Ecb,
    /// CBC, of whole blocks.
    Cbc,
    /// A counter of 128 bits.
    Ctr,
    /// Galois/counter mode.
    Gcm,
}

/// What becomes of the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Encrypted.
    Encrypt,
    /// Decrypted.
    Decrypt,
}

/// A key, IV or input of a length that the mode does not take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongLength;

/// A message under way.
pub struct Cipher {
    context: Context,
    mode: Mode,
}

impl Cipher {
    /// Begins a message. The key has 16, 24 or 32 bytes; the IV none in ECB, 1 to [`IV_BYTES_MAX`] in GCM, else 16.
    ///
    /// # Errors
    /// [`WrongLength`] of either.
    pub fn new(
        mode: Mode,
        direction: Direction,
        key: &[u8],
        iv: &[u8],
    ) -> Result<Self, WrongLength> {
        let is_suitable = match mode {
            Mode::Ecb => iv.is_empty(),
            Mode::Cbc | Mode::Ctr => iv.len() == BLOCK_BYTES,
            Mode::Gcm => (1..=IV_BYTES_MAX).contains(&iv.len()),
        };
        if !is_suitable {
            return Err(WrongLength);
        }
        let context = Context::new(mode, direction, key, iv).map_err(|_| WrongLength)?;
        Ok(Self { context, mode })
    }

    /// Authenticates `data` without encrypting it; before all else, and in GCM only.
    ///
    /// # Errors
    /// [`WrongLength`] in other modes.
    pub fn associate(&mut self, data: &[u8]) -> Result<(), WrongLength> {
        if self.mode != Mode::Gcm {
            return Err(WrongLength);
        }
        self.context.associate(data).map_err(|_| WrongLength)
    }

    /// The next part of the message; whole blocks in ECB and CBC.
    ///
    /// # Errors
    /// [`WrongLength`] for other lengths, and above a gigabyte.
    pub fn update(&mut self, data: &[u8]) -> Result<Secret<Vec<u8>>, WrongLength> {
        let takes_blocks = matches!(self.mode, Mode::Ecb | Mode::Cbc);
        if takes_blocks && !data.len().is_multiple_of(BLOCK_BYTES) {
            return Err(WrongLength);
        }
        let mut out = Secret::from(vec![0; data.len()]);
        self.context
            .update(data, out.expose_mut())
            .map_err(|_| WrongLength)?;
        Ok(out)
    }

    /// The tag of an encrypted message, in GCM.
    ///
    /// # Errors
    /// [`WrongLength`] in other modes.
    pub fn tag(mut self) -> Result<[u8; TAG_BYTES], WrongLength> {
        if self.mode != Mode::Gcm {
            return Err(WrongLength);
        }
        self.context.tag().map_err(|_| WrongLength)
    }

    /// Whether `tag`, 4 to [`TAG_BYTES`] bytes, is that of the decrypted message, in GCM.
    ///
    /// # Errors
    /// [`Unauthentic`] when it is not: what was decrypted then must not be used.
    pub fn verify(mut self, tag: &[u8]) -> Result<(), Unauthentic> {
        if self.mode != Mode::Gcm || !(4..=TAG_BYTES).contains(&tag.len()) {
            return Err(Unauthentic);
        }
        self.context.verify(tag).map_err(|_| Unauthentic)
    }
}

/// Wraps a key of at least two blocks of 8 bytes (RFC 3394), with the usual initial value.
///
/// # Errors
/// [`WrongLength`] of either.
pub fn wrap(kek: &[u8], key: &[u8]) -> Result<Vec<u8>, WrongLength> {
    if key.len() < 16 || key.len() > WRAPPED_BYTES_MAX || !key.len().is_multiple_of(8) {
        return Err(WrongLength);
    }
    cipher::wrap(kek, key).map_err(|_| WrongLength)
}

/// Wraps a key of any length (RFC 5649).
///
/// # Errors
/// [`WrongLength`] of either; nothing is no key.
pub fn wrap_padded(kek: &[u8], key: &[u8]) -> Result<Vec<u8>, WrongLength> {
    if key.is_empty() || key.len() > WRAPPED_BYTES_MAX {
        return Err(WrongLength);
    }
    cipher::wrap_padded(kek, key).map_err(|_| WrongLength)
}

/// The key that [`wrap`] wrapped.
///
/// # Errors
/// [`Unauthentic`] when it was not wrapped so, or under another key.
pub fn unwrap(kek: &[u8], wrapped: &[u8]) -> Result<Secret<Vec<u8>>, Unauthentic> {
    if wrapped.len() < 24 || !is_possible(wrapped) {
        return Err(Unauthentic);
    }
    cipher::unwrap(kek, wrapped).map_err(|_| Unauthentic)
}

/// The key that [`wrap_padded`] wrapped.
///
/// # Errors
/// [`Unauthentic`] when it was not wrapped so, or under another key.
pub fn unwrap_padded(kek: &[u8], wrapped: &[u8]) -> Result<Secret<Vec<u8>>, Unauthentic> {
    if wrapped.len() < 16 || !is_possible(wrapped) {
        return Err(Unauthentic);
    }
    cipher::unwrap_padded(kek, wrapped).map_err(|_| Unauthentic)
}

fn is_possible(wrapped: &[u8]) -> bool {
    wrapped.len() <= WRAPPED_BYTES_MAX + 8 && wrapped.len().is_multiple_of(8)
}
