//! Encrypts a stored object again under another content key. It keeps the parts and the checksums,
//! and buffers only a few frames.

use std::sync::Arc;

use bytes::Bytes;
use strongroom_base::{Env, Instant};

use crate::object::{ContentKey, Corrupt, Piece, Sealer, open_bytes, seal_bytes, stored_bytes};
use crate::reader::{ObjectReader, Opened};
use crate::sealing::require_timely;
use crate::store::{SealedStream, StoreError, StoreFuture, StoredObject, Summary};

/// The stored bytes of an object under a new content key.
pub(super) struct Reencryption {
    env: Env,
    key: ContentKey,
    /// When the move was authorized.
    started: Instant,
    reader: ObjectReader,
    /// The pieces that have not begun, with their plaintext sizes.
    pieces: std::vec::IntoIter<(Piece, u64)>,
    /// The sealer of the current piece, and the number of bytes that it still needs.
    current: Option<(Sealer, u64)>,
    /// Plaintext that belongs to the current piece, and plaintext after that.
    taken: Bytes,
    unassigned: Bytes,
    /// The index, padding and footer of a multipart object.
    tail: Option<Bytes>,
    summary: Summary,
}

impl Reencryption {
    pub(super) async fn new(
        env: &Env,
        stored: &StoredObject,
        opened: &Opened,
        key: ContentKey,
        started: Instant,
    ) -> Result<Self, StoreError> {
        let index = opened.index.as_ref();
        let checksum = match stored.attributes.checksum.as_slice() {
            [] => Vec::new(),
            sealed => {
                let checksums = open_bytes(&opened.key, Piece::Checksum, sealed)?;
                seal_bytes(&key, Piece::Checksum, &env.random_bytes(), &checksums)
            }
        };
        Ok(Self {
            env: env.clone(),
            started,
            reader: ObjectReader::new(stored, opened, 0..stored.size).await?,
            pieces: Vec::from(opened.layout.pieces()).into_iter(),
            current: None,
            taken: Bytes::new(),
            unassigned: Bytes::new(),
            tail: index.map(|index| index.seal(&key, &env.random_bytes())),
            summary: Summary {
                etag: stored.etag.clone(),
                checksum,
            },
            key,
        })
    }

    /// Returns the stored lengths of the pieces and the tail. Call it before the stream begins.
    pub(super) fn lengths(&self) -> Vec<u64> {
        let pieces = self.pieces.as_slice().iter();
        let tail = self.tail.iter().map(|tail| tail.len() as u64);
        pieces
            .map(|(_, size)| stored_bytes(*size))
            .chain(tail)
            .collect()
    }

    async fn next_sealed(&mut self) -> Result<Option<Bytes>, StoreError> {
        if self.current.is_none() {
            let (key, env) = (Arc::clone(&self.key), &self.env);
            let begin = |(piece, size)| (Sealer::new(&key, piece, &env.random_bytes(), size), size);
            self.current = self.pieces.next().map(begin);
        }
        let Some((sealer, missing)) = &mut self.current else {
            return Ok(self.tail.take());
        };
        loop {
            if let Some(frame) = sealer.push(&mut self.taken) {
                return Ok(Some(frame));
            }
            if *missing == 0 {
                break;
            }
            if self.unassigned.is_empty() {
                self.unassigned = self.reader.next().await?.ok_or(Corrupt)?;
            }
            let wanted = usize::try_from(*missing).unwrap_or(usize::MAX);
            self.taken = self.unassigned.split_to(wanted.min(self.unassigned.len()));
            *missing -= self.taken.len() as u64;
        }
        if self.pieces.len() == 0 {
            // This read authenticates the only frame of an empty object.
            if self.reader.next().await?.is_some() {
                return Err(Corrupt.into());
            }
            require_timely(&self.env, self.started)?;
        }
        Ok(self.current.take().map(|(sealer, _)| sealer.finish()))
    }
}

impl SealedStream for Reencryption {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_sealed())
    }

    fn summary(&mut self) -> Summary {
        self.summary.clone()
    }
}
