//! Reads the stored bytes of an object.

use std::ops::Range;

use bytes::{Bytes, BytesMut};

use super::{StoreError, StoreFuture, remote};
use crate::object::{Corrupt, FOOTER_BYTES, Footer};

/// The stored bytes of an object. A read returns exactly these, or [`StoreError::Replaced`].
pub trait Data: Send + Sync {
    /// Reads `range`, which must lie within the object.
    fn read(&self, range: Range<u64>) -> Box<dyn DataReader>;

    /// Returns the location from which the store can copy the bytes.
    fn source(&self) -> Source;
}

/// The location of an object's bytes. It is meaningful only to the store that returned it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// A row of the folder store's `contents` table.
    Content(i64),
    /// The bytes themselves, for a small object.
    Bytes(Bytes),
    /// An object in a remote store.
    Remote(remote::Target),
}

/// Streams a range of stored bytes.
pub trait DataReader: Send {
    /// Returns the next bytes, at most a few frames, or `None` at the end.
    fn next(&mut self) -> StoreFuture<'_, Option<BytesMut>>;
}

/// Reads the footer of a multipart object.
pub(crate) async fn read_footer(data: &dyn Data, stored: u64) -> Result<Footer, StoreError> {
    let start = stored.saturating_sub(FOOTER_BYTES as u64);
    let last = read_all(data.read(start..stored)).await?;
    let last = last.last_chunk().ok_or(Corrupt)?;
    let footer = Footer::parse(stored, last)?;
    Ok(footer.ok_or(Corrupt)?)
}

pub(crate) async fn read_all(mut reader: Box<dyn DataReader>) -> Result<BytesMut, StoreError> {
    let mut all = BytesMut::new();
    while let Some(part) = reader.next().await? {
        match all.is_empty() {
            true => all = part,
            false => all.extend_from_slice(&part),
        }
    }
    Ok(all)
}
