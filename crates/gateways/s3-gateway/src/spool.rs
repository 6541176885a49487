//! Buffers content of unknown length, because stores need the length before the first byte. Large
//! content goes to an unnamed file, encrypted under a key that exists only in memory.

use std::fs::File;
use std::future::Future;
use std::io;
use std::os::unix::fs::FileExt;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use strongroom_aws::s3::{Code, Error};

use crate::body::ContentSource;
use crate::gateway::Gateway;
use crate::object::{ContentKey, Piece, open_bytes, seal_bytes, stored_bytes};

/// How much content is held in memory, and written or read at a time.
const BLOCK_BYTES: usize = 256 << 10;
/// The free space that spools leave on their file system, so that deletions can still succeed.
const FREE_BYTES_MIN: u64 = 64 << 20;

/// Content that is written once and then read once.
pub(crate) struct Spool {
    gateway: Arc<Gateway>,
    key: ContentKey,
    file: Option<Arc<File>>,
    blocks_written: u16,
    blocks_read: u16,
    /// The content after the last block.
    tail: BytesMut,
}

impl Spool {
    pub(crate) fn new(gateway: &Arc<Gateway>) -> Self {
        Self {
            gateway: Arc::clone(gateway),
            key: gateway.keys.generate_content_key(),
            file: None,
            blocks_written: 0,
            blocks_read: 0,
            tail: BytesMut::new(),
        }
    }

    /// Appends `data`. Fails with ServiceUnavailable if the file cannot be written.
    pub(crate) async fn write(&mut self, data: &[u8]) -> Result<(), Error> {
        self.tail.extend_from_slice(data);
        while self.tail.len() > BLOCK_BYTES {
            let (file, number) = (self.file().await?, self.blocks_written);
            let salt = self.gateway.env.random_bytes();
            let sealed = seal_bytes(
                &self.key,
                Piece::Part(number),
                &salt,
                &self.tail.split_to(BLOCK_BYTES),
            );
            blocking(move || write_block(&file, number, &sealed)).await?;
            self.blocks_written = number.checked_add(1).ok_or(Code::EntityTooLarge)?;
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<Option<Bytes>, Error> {
        let number = self.blocks_read;
        if number == self.blocks_written {
            return Ok(Some(self.tail.split().freeze()).filter(|tail| !tail.is_empty()));
        }
        let (file, key) = (self.file().await?, Arc::clone(&self.key));
        self.blocks_read = number.saturating_add(1);
        blocking(move || read_block(&file, number, &key))
            .await
            .map(Some)
    }

    async fn file(&mut self) -> Result<Arc<File>, Error> {
        if let Some(file) = &self.file {
            return Ok(Arc::clone(file));
        }
        let folder = self.gateway.store.scratch_folder();
        let file = blocking(move || tempfile::tempfile_in(folder)).await?;
        Ok(Arc::clone(self.file.insert(Arc::new(file))))
    }
}

impl ContentSource for Spool {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>> {
        Box::pin(self.read())
    }
}

fn write_block(file: &File, number: u16, sealed: &[u8]) -> io::Result<()> {
    let space = rustix::fs::fstatvfs(file)?;
    if space.f_bavail.saturating_mul(space.f_frsize) < FREE_BYTES_MIN {
        return Err(io::ErrorKind::StorageFull.into());
    }
    file.write_all_at(sealed, offset(number))
}

fn read_block(file: &File, number: u16, key: &ContentKey) -> io::Result<Bytes> {
    let mut sealed = vec![0; usize::try_from(offset(1)).map_err(io::Error::other)?];
    file.read_exact_at(&mut sealed, offset(number))?;
    let block = open_bytes(key, Piece::Part(number), &sealed);
    block
        .map(Bytes::from)
        .map_err(|_| io::ErrorKind::InvalidData.into())
}

fn offset(block: u16) -> u64 {
    stored_bytes(BLOCK_BYTES as u64).saturating_mul(block.into())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    let done = strongroom_workers::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
        tracing::error!(%error, "cannot buffer a form upload; check --folder, or TMPDIR with --store");
        Error::new(Code::ServiceUnavailable, "The gateway cannot buffer the upload.")
    })
}
