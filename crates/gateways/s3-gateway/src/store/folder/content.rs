//! The `contents` table: reference-counted lists of the files and inline bytes that make up an
//! object or part. Copies share files. A small single-part object is stored in its own row instead.

use minicbor::{Decode, Encode};
use rusqlite::{Connection, params};

use super::files::FileName;
use crate::object::content_bytes;
use crate::store::StoreError;

/// Content up to this size is stored in the database, because a file would cost two more syncs.
pub(super) const INLINE_BYTES_MAX: usize = 16 << 10;

/// The content number of an object whose bytes are in its own row. Real numbers start at 1.
pub(super) const INLINE: i64 = 0;

/// A contiguous run of stored bytes.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) enum Segment {
    /// A file and its length.
    #[n(0)]
    File(#[n(0)] FileName, #[n(1)] u64),
    /// Bytes stored in the database.
    #[n(1)]
    Inline(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
}

impl Segment {
    pub(super) fn bytes(&self) -> u64 {
        match self {
            Self::File(_, bytes) => *bytes,
            Self::Inline(bytes) => bytes.len() as u64,
        }
    }
}

/// The segments of an object or part, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Segments(#[n(0)] pub(super) Vec<Segment>);

impl Segments {
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, StoreError> {
        minicbor::decode(bytes).map_err(|_| StoreError::Corrupt("the segment list of an object"))
    }

    fn encode(&self) -> Vec<u8> {
        encoded(self)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0
            .iter()
            .map(Segment::bytes)
            .fold(0, u64::saturating_add)
    }

    /// Fails unless the stored lengths are those of `size` bytes of content. There is either one
    /// piece, or a piece for each part and then the tail.
    pub(super) fn check_size(&self, size: u64) -> Result<(), StoreError> {
        let pieces = match self.0.as_slice() {
            [parts @ .., _tail] if !parts.is_empty() => parts,
            whole => whole,
        };
        let add = |sum: u64, piece: &Segment| sum.checked_add(content_bytes(piece.bytes())?);
        match pieces.iter().try_fold(0, add) == Some(size) {
            true => Ok(()),
            false => Err(StoreError::Corrupt("the size of an object")),
        }
    }

    /// Returns the concatenated inline segments.
    pub(super) fn inline_bytes(&self) -> Vec<u8> {
        let inline = self.0.iter().filter_map(|segment| match segment {
            Segment::Inline(bytes) => Some(bytes.as_slice()),
            Segment::File(..) => None,
        });
        inline.collect::<Vec<_>>().concat()
    }

    pub(super) fn have_files(&self) -> bool {
        self.files().next().is_some()
    }

    pub(super) fn files(&self) -> impl Iterator<Item = FileName> {
        self.0.iter().filter_map(|segment| match segment {
            Segment::File(name, _) => Some(*name),
            Segment::Inline(_) => None,
        })
    }
}

/// Encodes a value as CBOR.
pub(super) fn encoded<T: Encode<()>>(value: &T) -> Vec<u8> {
    let mut out = Vec::new();
    // Writing to memory cannot fail.
    let _ = minicbor::encode(value, &mut out);
    out
}

/// Inserts a content with a reference count of one, and returns its number.
pub(super) fn insert(database: &Connection, segments: &Segments) -> Result<i64, StoreError> {
    let insert = "INSERT INTO contents(users, has_files, segments) VALUES(1, ?1, ?2)";
    let mut insert = database.prepare_cached(insert)?;
    Ok(insert.insert(params![segments.have_files(), segments.encode()])?)
}

/// Increments the reference count of a content that has files. Inline content is copied instead.
pub(super) fn share(database: &Connection, content: i64) -> Result<(), StoreError> {
    // The caller's pin has kept the files, even if the source was deleted meanwhile.
    let share = "UPDATE contents SET users=users+1 WHERE number=?1 AND has_files=1";
    match database.prepare_cached(share)?.execute([content])? {
        0 => Err(StoreError::Replaced),
        _ => Ok(()),
    }
}

/// Decrements the reference count of a content. Content without files is deleted immediately, since
/// its readers hold all of it in memory.
pub(super) fn release(database: &Connection, content: i64) -> Result<(), StoreError> {
    if content == INLINE {
        return Ok(());
    }
    let delete = "DELETE FROM contents WHERE number=?1 AND has_files=0";
    if database.prepare_cached(delete)?.execute([content])? == 0 {
        let release = "UPDATE contents SET users=users-1 WHERE number=?1";
        database.prepare_cached(release)?.execute([content])?;
    }
    Ok(())
}

/// Returns whether any unreferenced content still has files to remove.
pub(super) fn has_unused(database: &Connection) -> Result<bool, StoreError> {
    let unused = "SELECT 1 FROM contents WHERE users=0 LIMIT 1";
    Ok(database.prepare_cached(unused)?.exists([])?)
}

/// Removes a part's content row and returns its segments, whose files the caller then owns.
pub(super) fn take(database: &Connection, content: i64) -> Result<Segments, StoreError> {
    let mut take =
        database.prepare_cached("DELETE FROM contents WHERE number=?1 RETURNING segments")?;
    let segments: Vec<u8> = take.query_row([content], |row| row.get(0))?;
    Segments::decode(&segments)
}
