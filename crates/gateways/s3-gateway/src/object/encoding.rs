//! The encoding of envelopes and indexes: big-endian integers and length-prefixed strings.

use super::Corrupt;

/// Reads the encodings of [`write_prefixed`] and `to_be_bytes`.
pub(super) struct Reader<'b>(pub(super) &'b [u8]);

impl<'b> Reader<'b> {
    pub(super) fn array<const N: usize>(&mut self) -> Result<&'b [u8; N], Corrupt> {
        let (array, rest) = self.0.split_first_chunk().ok_or(Corrupt)?;
        self.0 = rest;
        Ok(array)
    }

    pub(super) fn byte(&mut self) -> Result<u8, Corrupt> {
        self.array::<1>().map(|[byte]| *byte)
    }

    pub(super) fn bytes(&mut self, length: usize) -> Result<&'b [u8], Corrupt> {
        let (bytes, rest) = self.0.split_at_checked(length).ok_or(Corrupt)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// Reads a byte string with a 16-bit length prefix.
    pub(super) fn prefixed(&mut self) -> Result<&'b [u8], Corrupt> {
        let length = u16::from_be_bytes(*self.array()?);
        self.bytes(length.into())
    }

    /// Reads a UTF-8 string with a 16-bit length prefix.
    pub(super) fn text(&mut self) -> Result<String, Corrupt> {
        let text = std::str::from_utf8(self.prefixed()?).map_err(|_| Corrupt)?;
        Ok(text.to_owned())
    }

    pub(super) fn end(self) -> Result<(), Corrupt> {
        match self.0 {
            [] => Ok(()),
            _ => Err(Corrupt),
        }
    }
}

/// Appends `bytes`, at most 65,535 of them, with a 16-bit length prefix.
pub(super) fn write_prefixed(bytes: &[u8], out: &mut Vec<u8>) {
    let length = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(bytes.get(..length.into()).unwrap_or(bytes));
}
