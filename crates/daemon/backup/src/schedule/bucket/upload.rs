//! A file as the body of a request, which several attempts can send at once.

use std::error::Error;
use std::io::{self, Read, Seek, SeekFrom};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use strongroom_core::threads::sharded::locked;
use strongroom_crypto::digest::Sha256;

const CHUNK_BYTES: usize = 64 << 10;

/// A file to send. Each clone has its own position.
#[derive(Clone)]
pub(super) struct Upload {
    file: Arc<Mutex<dyn Content>>,
    offset: u64,
    pub(super) length: u64,
    pub(super) sha256: [u8; 32],
}

trait Content: Read + Seek + Send {}

impl<T: Read + Seek + Send> Content for T {}

impl Upload {
    /// Prepares to send all of `file`.
    pub(super) fn of(mut file: impl Read + Seek + Send + 'static) -> io::Result<Self> {
        file.rewind()?;
        Ok(Self {
            sha256: digest(&mut file)?,
            length: file.stream_position()?,
            offset: 0,
            file: Arc::new(Mutex::new(file)),
        })
    }

    /// Returns whether `object` has exactly this content.
    pub(super) fn equals(&self, object: impl Read) -> io::Result<bool> {
        Ok(digest(object.take(self.length + 1))? == self.sha256)
    }

    fn next_chunk(&mut self) -> io::Result<Option<Frame<Bytes>>> {
        let (mut file, mut chunk) = (locked(&self.file), vec![0; CHUNK_BYTES]);
        file.seek(SeekFrom::Start(self.offset))?;
        let count = file.read(&mut chunk)?;
        self.offset += count as u64;
        Ok((count > 0).then(|| Frame::data(Bytes::from(chunk).slice(..count))))
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    /// Blocks on the file, which delays only requests to the same bucket.
    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        Poll::Ready(self.get_mut().next_chunk().map_err(Into::into).transpose())
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.length.saturating_sub(self.offset))
    }
}

fn digest(mut source: impl Read) -> io::Result<[u8; 32]> {
    let (mut digest, mut chunk) = (Sha256::new(), vec![0; CHUNK_BYTES]);
    while let count @ 1.. = source.read(&mut chunk)? {
        digest.update(chunk.get(..count).unwrap_or_default());
    }
    Ok(digest.finish())
}
