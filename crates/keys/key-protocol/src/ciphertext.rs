//! The header of a symmetric KMS ciphertext. The key process writes it, and the service reads the
//! key material id from it. `docs/reference/formats.md` has the layout.

use crate::key::MaterialId;

const PREFIX: [u8; 2] = [1, 2];
const MIDDLE: [u8; 2] = [0x00, 0x78];
const FORMAT: u8 = 1;

/// The length of the salt, in bytes.
pub const SALT_LENGTH: usize = 16;
/// The length of the commitment to the message key, in bytes.
pub const COMMITMENT_LENGTH: usize = 32;
/// The length of the nonce, in bytes.
pub const NONCE_LENGTH: usize = 12;
/// The length of the header, in bytes.
pub const HEADER_LENGTH: usize = PREFIX.len()
    + 1
    + MIDDLE.len()
    + size_of::<MaterialId>()
    + 1
    + SALT_LENGTH
    + COMMITMENT_LENGTH
    + NONCE_LENGTH;

/// The operation that produced a ciphertext.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Maker {
    /// Encrypt and ReEncrypt.
    Encrypt = 2,
    /// The data key operations.
    DataKey = 3,
}

/// The fields that precede the encrypted bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header<'h> {
    /// The operation that produced the ciphertext.
    pub maker: Maker,
    /// The id of the key material.
    pub material_id: &'h MaterialId,
    /// Makes each message key unique.
    pub salt: &'h [u8; SALT_LENGTH],
    /// Binds the ciphertext to its message key.
    pub commitment: &'h [u8; COMMITMENT_LENGTH],
    /// The nonce of AES-GCM.
    pub nonce: &'h [u8; NONCE_LENGTH],
}

impl<'h> Header<'h> {
    /// Reads a header of exactly [`HEADER_LENGTH`] bytes.
    pub fn read(header: &'h [u8]) -> Option<Self> {
        let (maker, material_id, rest) = beginning(header)?;
        let rest = rest.strip_prefix(&[FORMAT])?;
        let (salt, rest) = rest.split_first_chunk()?;
        let (commitment, rest) = rest.split_first_chunk()?;
        Some(Self {
            maker,
            material_id,
            salt,
            commitment,
            nonce: rest.try_into().ok()?,
        })
    }

    /// Appends the header to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        write_beginning(self.maker, self.material_id, out);
        out.push(FORMAT);
        out.extend_from_slice(self.salt);
        out.extend_from_slice(self.commitment);
        out.extend_from_slice(self.nonce);
    }
}

/// Returns the key material id of a ciphertext. Only the key process validates the remainder.
pub fn material_id(ciphertext: &[u8]) -> Option<&MaterialId> {
    beginning(ciphertext).map(|(_, material_id, _)| material_id)
}

/// Appends the part that all formats share. The format byte follows it.
pub fn write_beginning(maker: Maker, material_id: &MaterialId, out: &mut Vec<u8>) {
    out.extend_from_slice(&PREFIX);
    out.push(maker as u8);
    out.extend_from_slice(&MIDDLE);
    out.extend_from_slice(material_id);
}

/// Reads the part that all formats share, and returns the rest from the format byte on.
pub fn beginning(ciphertext: &[u8]) -> Option<(Maker, &MaterialId, &[u8])> {
    let rest = ciphertext.strip_prefix(&PREFIX)?;
    let (maker, rest) = rest.split_first()?;
    let maker = match *maker {
        2 => Maker::Encrypt,
        3 => Maker::DataKey,
        _ => return None,
    };
    let rest = rest.strip_prefix(&MIDDLE)?;
    let (material_id, rest) = rest.split_first_chunk()?;
    Some((maker, material_id, rest))
}

#[cfg(test)]
mod tests;
