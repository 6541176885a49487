//! The index behind the parts of an object: how much content each has, and the checksums. It is padded until the object has a length
//! that no single piece has, so that a listing tells by the length alone what is to be looked at more closely.

use bytes::Bytes;

use crate::checksum::{Algorithm, Checksum, ChecksumType};

use super::encoding::{Reader, write_prefixed};
use super::frame::{ContentKey, Piece, SALT_BYTES, SEALED_FRAME_BYTES, stored_bytes};
use super::open::{Layout, open_bytes};
use super::seal::seal_bytes;
use super::{Corrupt, content_bytes};

const VERSION: u8 = 1;
/// Bounds the memory that a damaged footer can claim. 10,000 parts with SHA-512 take 761 kB.
const INDEX_BYTES_MAX: u32 = 1 << 20;
/// What an object with an index ends with.
pub const FOOTER_BYTES: usize = 16;

/// A part of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// Its number.
    pub number: u16,
    /// How much content it has.
    pub size: u64,
    /// Its checksum, if the object's parts have any.
    pub checksum: Vec<u8>,
}

/// The checksum of an object of parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectChecksum {
    /// The value, of the algorithm that those of the parts have, too.
    pub checksum: Checksum,
    /// What it is the checksum of.
    pub kind: ChecksumType,
}

/// What is known of the parts of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// The parts, in their order.
    pub parts: Vec<Part>,
    /// The object's checksum, if it has one.
    pub checksum: Option<ObjectChecksum>,
}

/// What stands at the end of the object, in clear: lengths alone. The index proves them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footer {
    /// How much content the object has.
    pub size: u64,
    /// The length of the sealed index.
    index: u32,
    /// How many zeros follow it.
    padding: u32,
}

impl Footer {
    /// The footer in the last bytes of an object; nothing if the object, which has `stored` bytes, is a single piece.
    ///
    /// # Errors
    /// [`Corrupt`] when its lengths do not fit into the object.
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

    /// How long index, zeros and footer are.
    pub fn tail_bytes(&self) -> u64 {
        u64::from(self.index) + u64::from(self.padding) + FOOTER_BYTES as u64
    }
}

impl Index {
    /// Where the parts lie.
    pub fn layout(&self) -> Layout {
        Layout::from_parts(self.parts.iter().map(|part| (part.number, part.size)))
    }

    /// What is to follow the parts of the object.
    pub fn seal(&self, key: &ContentKey, salt: &[u8; SALT_BYTES]) -> Bytes {
        let mut tail = seal_bytes(key, Piece::Index, salt, &self.encode());
        let index = tail.len() as u64;
        let parts = self.stored_bytes();
        let unpadded = parts
            .saturating_add(index)
            .saturating_add(FOOTER_BYTES as u64);
        // One byte more than whole frames: a frame that is not there has at least a tag.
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

    /// Opens the last bytes of an object of `stored` bytes, as many as its `footer` says.
    ///
    /// # Errors
    /// [`Corrupt`] when they are not what was sealed, or the lengths of the object are not those in the index.
    pub fn open(
        key: &ContentKey,
        stored: u64,
        footer: &Footer,
        tail: &[u8],
    ) -> Result<Self, Corrupt> {
        let (tail, last) = tail.split_last_chunk().ok_or(Corrupt)?;
        let length = usize::try_from(footer.index).map_err(|_| Corrupt)?;
        let (sealed, padding) = tail.split_at_checked(length).ok_or(Corrupt)?;
        let index = Self::decode(&open_bytes(key, Piece::Index, sealed)?)?;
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
