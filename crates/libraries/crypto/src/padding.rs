//! The padding of PKCS #7 (RFC 5652 §6.3), for the modes of AES that take whole blocks only. Whoever tells strangers whether it
//! was right lets them decrypt: see where this is used.

use strongroom_base::Secret;

use crate::cipher::BLOCK_BYTES;

#[cfg(test)]
mod tests;

/// What was decrypted does not end with a padding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotPadded;

/// `data` and 1 to [`BLOCK_BYTES`] bytes after it, in whole blocks.
pub fn pad(data: &[u8]) -> Secret<Vec<u8>> {
    pad_to::<BLOCK_BYTES>(data)
}

/// The same in blocks of `BLOCK` bytes, at most 255.
pub fn pad_to<const BLOCK: usize>(data: &[u8]) -> Secret<Vec<u8>> {
    let missing = BLOCK - data.len() % BLOCK;
    let mut out = Vec::with_capacity(data.len() + missing);
    out.extend_from_slice(data);
    let padding = u8::try_from(missing).unwrap_or(u8::MAX);
    out.resize(data.len() + missing, padding);
    out.into()
}

/// `data` without its padding.
///
/// # Errors
/// [`NotPadded`] when it has none.
pub fn unpad(data: Secret<Vec<u8>>) -> Result<Secret<Vec<u8>>, NotPadded> {
    unpad_from::<BLOCK_BYTES>(data)
}

/// The same of what [`pad_to`] gave.
///
/// # Errors
/// As of [`unpad`].
pub fn unpad_from<const BLOCK: usize>(
    mut data: Secret<Vec<u8>>,
) -> Result<Secret<Vec<u8>>, NotPadded> {
    let last = *data.expose().last().ok_or(NotPadded)?;
    let padding = usize::from(last);
    let kept = data.expose().len().checked_sub(padding).ok_or(NotPadded)?;
    let is_padding = data.expose().iter().skip(kept).all(|byte| *byte == last);
    if !(1..=BLOCK).contains(&padding) || !is_padding {
        return Err(NotPadded);
    }
    data.expose_mut().truncate(kept);
    Ok(data)
}
