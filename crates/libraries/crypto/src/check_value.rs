//! Check values of AES keys, with which people compare keys without revealing them.

use crate::cipher::{BLOCK_BYTES, Cipher, Direction, Mode, WrongLength};
use crate::mac::Mac;

/// The length of a whole CMAC check value. Some systems keep fewer bytes.
pub const CMAC_BYTES: usize = 5;
/// The length of a legacy check value.
pub const LEGACY_BYTES: usize = 3;

/// Returns the start of the CMAC of a zero block (ANSI X9.24-1:2017).
///
/// # Errors
/// [`WrongLength`] unless the key has 16, 24 or 32 bytes.
pub fn cmac(key: &[u8]) -> Result<[u8; CMAC_BYTES], WrongLength> {
    let mut mac = Mac::cmac(key).map_err(|_| WrongLength)?;
    mac.update(&[0; BLOCK_BYTES]);
    mac.finish().first_chunk().copied().ok_or(WrongLength)
}

/// Returns the start of an encrypted zero block, which is PKCS#11's `CKA_CHECK_VALUE`. The whole
/// block is GCM's hash key (SP 800-38D), so the rest stays secret.
///
/// # Errors
/// [`WrongLength`] unless the key has 16, 24 or 32 bytes.
pub fn legacy(key: &[u8]) -> Result<[u8; LEGACY_BYTES], WrongLength> {
    let block = Cipher::new(Mode::Ecb, Direction::Encrypt, key, &[])?.update(&[0; BLOCK_BYTES])?;
    block.expose().first_chunk().copied().ok_or(WrongLength)
}

#[cfg(test)]
mod tests;
