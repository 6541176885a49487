//! The format of a compressed segment (docs/reference/formats.md): a descriptor and a table of
//! blocks, each in a skippable Zstandard frame, and then each block of the segment in an ordinary
//! Zstandard frame. `zstd -d` therefore restores the segment.
//!
//! The descriptor has the first frames and the last bytes of the segment, so the hash chain can be
//! followed from one segment to the next without decompressing either.

use std::io::{self, ErrorKind, Read};

use minicbor::{Decode, Encode};
use strongroom_audit::log::{Block, whole_frames};
use strongroom_audit::{Header, LogReader};
use strongroom_crypto::digest::sha256;
use zstd::bulk::Compressor;

/// RFC 8878 §3.1.2: one of the magic numbers of skippable frames. No plain segment begins with it,
/// because the first byte of a plain segment is the highest byte of a frame's length, and thus
/// zero.
const MAGIC: [u8; 4] = 0x184d_2a53_u32.to_le_bytes();
/// The magic number and the length of the skippable frame.
pub(super) const PREFIX_BYTES: usize = 8;
/// The format version. It must change whenever the layout changes, or the way in which a `Block`
/// hashes the names by which searches select it.
const FORMAT: u8 = 1;
/// The Zstandard level. Most bytes of a segment are random, so higher levels gain little.
const LEVEL: i32 = 1;
/// Smaller segments are not compressed, because that would save too few disk blocks.
pub const COMPRESSIBLE_BYTES_MIN: u64 = 16 << 10;
/// The most bytes of a segment that are read into memory. It is well above the usual size limit of
/// a segment, because the open segment grows beyond that limit while the disk is full.
pub(super) const CONTENT_BYTES_MAX: u64 = 128 << 20;
/// The size limit of a skippable frame. It exceeds both the block table of the largest segment and
/// the three log frames that a descriptor can contain.
const SKIPPABLE_BYTES_MAX: usize = 2 << 20;
/// A marker of damage. No frame begins with these bytes and no crash leaves them, so every reader
/// stops there and reports damage.
const DAMAGE: [u8; 16] = [0xff; 16];

/// Describes the content of a compressed segment.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Descriptor {
    /// The length of the content.
    #[n(0)]
    pub(super) length: u64,
    /// The content's log frames up to and including the first record.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub(super) head: Vec<u8>,
    /// The check value of the content's last frame: the first eight bytes of its chain hash.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub(super) check: [u8; 8],
    /// The length of the Zstandard frames that follow the descriptor.
    #[n(3)]
    pub(super) frame_bytes: u64,
}

/// A row of the table of blocks.
#[derive(Encode, Decode)]
pub(super) struct StoredBlock {
    #[n(0)]
    pub(super) block: Block,
    /// The length of its Zstandard frame.
    #[n(1)]
    pub(super) frame_bytes: u64,
}

/// The bytes of a segment.
pub struct Content {
    /// The frames, as the server wrote them.
    pub bytes: Vec<u8>,
    /// Whether all the frames are known to be intact. Otherwise the reader must check the chain.
    pub is_intact: bool,
}

/// Returns the length of the skippable frame that begins with `prefix`, or `None` if `prefix`
/// begins no skippable frame. A segment's file is compressed if it begins with a skippable frame.
pub(super) fn skippable_length(prefix: &[u8]) -> Option<usize> {
    let length = u32::from_le_bytes(*prefix.strip_prefix(&MAGIC)?.first_chunk()?);
    let length = usize::try_from(length).ok()?.min(SKIPPABLE_BYTES_MAX);
    Some(PREFIX_BYTES + length)
}

/// Decodes the skippable frame at the start of `stored`, unless it is damaged.
pub(super) fn from_skippable<T: for<'b> Decode<'b, ()>>(stored: &[u8]) -> Option<T> {
    let frame = stored.get(PREFIX_BYTES..skippable_length(stored)?)?;
    let (body, hash) = frame.split_last_chunk::<32>()?;
    let fields = body.strip_prefix(&[FORMAT]);
    minicbor::decode(fields.filter(|_| sha256(&[body]) == *hash)?).ok()
}

pub(super) fn to_skippable(value: &impl Encode<()>) -> io::Result<Vec<u8>> {
    let mut body = vec![FORMAT];
    body.extend(minicbor::to_vec(value).map_err(|_| ErrorKind::InvalidData)?);
    body.extend(sha256(&[&body]));
    let length = u32::try_from(body.len()).map_err(|_| ErrorKind::InvalidData)?;
    Ok([&MAGIC[..], &length.to_le_bytes(), &body].concat())
}

impl Descriptor {
    /// Returns whether `content` has the described length, first frames and last bytes.
    pub(super) fn describes(&self, content: &[u8]) -> bool {
        content.len() as u64 == self.length
            && content.starts_with(&self.head)
            && content.ends_with(&self.check)
    }
}

impl Content {
    /// Returns the content of a file, whether the file is compressed or not. If a compressed file
    /// is damaged, the content is its readable frames, followed by a marker that readers report as
    /// damage.
    pub fn of_stored(stored: Vec<u8>) -> Self {
        let Some(start) = skippable_length(&stored) else {
            return Self {
                bytes: stored,
                is_intact: false,
            };
        };
        let frames = stored.get(start..).unwrap_or_default();
        if let Some(descriptor) = from_skippable::<Descriptor>(&stored)
            && let Ok(length) = usize::try_from(descriptor.length.min(CONTENT_BYTES_MAX))
            && let Ok(bytes) = zstd::bulk::decompress(frames, length)
            && descriptor.describes(&bytes)
        {
            return Self {
                bytes,
                is_intact: true,
            };
        }
        let mut bytes = Vec::new();
        // The bytes that were decompressed before the error are kept. The reader's check of the
        // hash chain shows which of them are right.
        let _damaged = zstd::Decoder::with_buffer(frames)
            .and_then(|decoder| decoder.take(CONTENT_BYTES_MAX).read_to_end(&mut bytes));
        bytes.truncate(whole_frames(&bytes));
        bytes.extend(DAMAGE);
        Self {
            bytes,
            is_intact: false,
        }
    }
}

/// Returns the compressed form of a segment, unless it lacks a header or has a torn or damaged frame.
///
/// INVARIANT: only a segment with an intact chain is compressed, so readers can rely on its
/// checksum instead of verifying the chain.
pub(super) fn compress(content: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let mut reader = LogReader::new(content);
    let first = reader.next().and_then(Result::ok);
    let header = first.and_then(|frame| Header::from_bytes(&frame.payload));
    let record = reader.find(|frame| frame.as_ref().map_or(true, |frame| frame.is_record()));
    let head = usize::try_from(reader.mark().offset()).ok();
    let head = head.and_then(|length| content.get(..length));
    let (Some(_), Some(Ok(_)), Some(head), Some(check), None) = (
        header,
        record,
        head,
        content.last_chunk(),
        reader.skip_intact(),
    ) else {
        return Ok(None);
    };
    let frames = compress_blocks(content)?;
    // The compressed file will replace the only copy of the segment, so check that it decompresses
    // correctly.
    if zstd::bulk::decompress(&frames, content.len())? != content {
        return Err(io::Error::other(
            "the compressed segment differs from the original",
        ));
    }
    let descriptor = Descriptor {
        length: content.len() as u64,
        head: head.to_vec(),
        check: *check,
        frame_bytes: frames.len() as u64,
    };
    Ok(Some([to_skippable(&descriptor)?, frames].concat()))
}

/// Returns the table of the blocks of `content`, followed by their frames.
fn compress_blocks(mut content: &[u8]) -> io::Result<Vec<u8>> {
    let mut compressor = Compressor::new(LEVEL)?;
    compressor.include_checksum(true)?;
    let (mut table, mut frames) = (Vec::new(), Vec::new());
    for block in Block::divide(content) {
        let bytes = content.split_off(..block.length);
        let frame = compressor.compress(bytes.ok_or(ErrorKind::InvalidData)?)?;
        let frame_bytes = frame.len() as u64;
        table.push(StoredBlock { block, frame_bytes });
        frames.extend(frame);
    }
    Ok([to_skippable(&table)?, frames].concat())
}
