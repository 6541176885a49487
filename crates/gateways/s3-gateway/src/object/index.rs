//! The index that follows the parts of a multipart object, with their sizes and checksums. Padding
//! gives the object a length that no single piece can have, so a listing can recognize multipart
//! objects by length alone.

use std::sync::Arc;

use bytes::Bytes;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;

use super::encoding::{Reader, write_prefixed};
use super::frame::{ContentKey, Piece, SALT_BYTES, SEALED_FRAME_BYTES, stored_bytes};
use super::open::{Layout, open_bytes};
use super::seal::seal_bytes;
use super::{Corrupt, content_bytes};
use crate::checksum::{Algorithm, Checksum, ChecksumType};

const VERSION: u8 = 1;
const KEY_LABEL: &[u8] = b"strongroom s3 index key v1";
/// Bounds the memory that a damaged footer can claim. 10,000 parts with SHA-512 take 761 kB.
const INDEX_BYTES_MAX: u32 = 1 << 20;
/// The size of the footer that ends a multipart object.
pub const FOOTER_BYTES: usize = 16;

/// A part's entry in the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The part number.
    pub number: u16,
    /// The plaintext size.
    pub size: u64,
    /// The part's checksum; empty if it has none.
    pub checksum: Vec<u8>,
}

/// The checksum of a multipart object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectChecksum {
    /// The checksum, with the same algorithm as those of the parts.
    pub checksum: Checksum,
    /// Whether it is a composite or a full-object checksum.
    pub kind: ChecksumType,
}

/// The index of a multipart object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// The parts in ascending order.
    pub parts: Vec<Part>,
    /// The object's checksum, if it has one.
    pub checksum: Option<ObjectChecksum>,
}

/// The cleartext lengths at the end of a multipart object. [`Index::open`] authenticates them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footer {
    /// The plaintext size of the object.
    pub size: u64,
    /// The size of the sealed index.
    index: u32,
    /// The number of zero bytes after the index.
    padding: u32,
}

/// Derives a key that can seal the index in place of the content key, but opens no other piece.
pub fn index_key(content: &ContentKey) -> ContentKey {
    Arc::new(derive_key(
        &HmacSha256::new(content.expose()),
        KEY_LABEL,
        &[],
    ))
}

impl Footer {
    /// Parses the last bytes of an object of `stored` bytes. Returns `None` for a single-part
    /// object.
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if the lengths do not fit the object.
    pub fn parse(stored: u64, last: &[u8; FOOTER_BYTES]) -> Result<Option<Self>, Corrupt> {
        if content_bytes(stored).is_some() {
            return Ok(None);
        }
        let mut input = Reader(last);
        let footer = Self {
            size: u64::from_be_bytes(*input.array()?),
            index: u32::from_be_bytes(*input.array()?),
            padding: u32::from_be_bytes(*input.array()?),
        };
        let fits = footer.tail_bytes() <= stored
            && footer.index <= INDEX_BYTES_MAX
            && u64::from(footer.padding) < SEALED_FRAME_BYTES;
        fits.then_some(Some(footer)).ok_or(Corrupt)
    }

    /// Returns the combined size of index, padding and footer.
    pub fn tail_bytes(&self) -> u64 {
        u64::from(self.index) + u64::from(self.padding) + FOOTER_BYTES as u64
    }
}

impl Index {
    /// Returns the layout of the parts.
    pub fn layout(&self) -> Layout {
        Layout::from_parts(self.parts.iter().map(|part| (part.number, part.size)))
    }

    /// Returns the tail that follows the parts: sealed index, padding and footer. `key` is the
    /// content key or its [`index_key`].
    pub fn seal(&self, key: &ContentKey, salt: &[u8; SALT_BYTES]) -> Bytes {
        let mut tail = seal_bytes(key, Piece::Index, salt, &self.encode());
        let index = tail.len() as u64;
        let parts = self.stored_bytes();
        let unpadded = parts
            .saturating_add(index)
            .saturating_add(FOOTER_BYTES as u64);
        // One byte past a frame boundary is never a valid piece, since every frame has a tag.
        let residue = SALT_BYTES as u64 + 1;
        let surplus = unpadded.saturating_sub(residue) % SEALED_FRAME_BYTES;
        let padding = (SEALED_FRAME_BYTES - surplus) % SEALED_FRAME_BYTES;
        tail.resize(
            tail.len()
                .saturating_add(usize::try_from(padding).unwrap_or(0)),
            0,
        );
        let length = |length: u64| u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
        tail.extend_from_slice(&self.layout().content_bytes().to_be_bytes());
        tail.extend_from_slice(&length(index));
        tail.extend_from_slice(&length(padding));
        tail.into()
    }

    /// Opens `tail`, the last [`Footer::tail_bytes`] of an object of `stored` bytes.
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if the tail fails authentication, or the lengths disagree with the index.
    pub fn open(
        key: &ContentKey,
        stored: u64,
        footer: &Footer,
        tail: &[u8],
    ) -> Result<Self, Corrupt> {
        let (tail, last) = tail.split_last_chunk().ok_or(Corrupt)?;
        let length = usize::try_from(footer.index).map_err(|_| Corrupt)?;
        let (sealed, padding) = tail.split_at_checked(length).ok_or(Corrupt)?;
        let plaintext = open_bytes(key, Piece::Index, sealed)
            .or_else(|Corrupt| open_bytes(&index_key(key), Piece::Index, sealed))?;
        let index = Self::decode(&plaintext)?;
        let is_consistent = Footer::parse(stored, last)? == Some(*footer)
            && padding.len() as u64 == u64::from(footer.padding)
            && padding.iter().all(|byte| *byte == 0)
            && index.layout().content_bytes() == footer.size
            && index.stored_bytes().checked_add(footer.tail_bytes()) == Some(stored);
        is_consistent.then_some(index).ok_or(Corrupt)
    }

    fn stored_bytes(&self) -> u64 {
        let parts = self.parts.iter().map(|part| stored_bytes(part.size));
        parts.fold(0, u64::saturating_add)
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = vec![VERSION];
        match &self.checksum {
            None => out.push(0),
            Some(ObjectChecksum { checksum, kind }) => {
                out.push(checksum.algorithm.number());
                out.push(kind.number());
                write_prefixed(&checksum.value, &mut out);
            }
        }
        for part in &self.parts {
            out.extend_from_slice(&part.number.to_be_bytes());
            out.extend_from_slice(&part.size.to_be_bytes());
            write_prefixed(&part.checksum, &mut out);
        }
        out
    }

    fn decode(bytes: &[u8]) -> Result<Self, Corrupt> {
        let mut input = Reader(bytes);
        if input.byte()? != VERSION {
            return Err(Corrupt);
        }
        let checksum = match input.byte()? {
            0 => None,
            number => Some(ObjectChecksum {
                kind: ChecksumType::from_number(input.byte()?).ok_or(Corrupt)?,
                checksum: Checksum {
                    algorithm: Algorithm::from_number(number).ok_or(Corrupt)?,
                    value: input.prefixed()?.to_vec(),
                },
            }),
        };
        let mut parts = Vec::new();
        while !input.0.is_empty() {
            parts.push(Part {
                number: u16::from_be_bytes(*input.array()?),
                size: u64::from_be_bytes(*input.array()?),
                checksum: input.prefixed()?.to_vec(),
            });
        }
        Ok(Self { parts, checksum })
    }
}
