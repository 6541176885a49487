//! Divides a stream of ciphertext into consecutive streams of given lengths.

use bytes::Bytes;

use super::{SealedStream, StoreError, StoreFuture, Summary};

/// A stream that ends after each section, and continues with [`Sections::take`].
pub(super) struct Sections<'s> {
    stream: &'s mut dyn SealedStream,
    buffered: Bytes,
    /// The number of bytes left in the current section.
    remaining: u64,
}

impl<'s> Sections<'s> {
    pub(super) fn new(stream: &'s mut dyn SealedStream) -> Self {
        Self {
            stream,
            buffered: Bytes::new(),
            remaining: 0,
        }
    }

    /// Returns a stream of the next `length` bytes. It fails if there are fewer.
    pub(super) fn take(&mut self, length: u64) -> &mut Self {
        self.remaining = length;
        self
    }

    /// Returns the summary. Fails unless the sections have covered the whole stream.
    pub(super) async fn finish(self) -> Result<Summary, StoreError> {
        match self.remaining == 0 && self.buffered.is_empty() && self.stream.next().await?.is_none()
        {
            true => Ok(self.stream.summary()),
            false => Err(wrong_length()),
        }
    }
}

impl SealedStream for Sections<'_> {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async {
            if self.remaining == 0 {
                return Ok(None);
            }
            while self.buffered.is_empty() {
                self.buffered = self.stream.next().await?.ok_or_else(wrong_length)?;
            }
            let wanted = usize::try_from(self.remaining).unwrap_or(usize::MAX);
            let bytes = self.buffered.split_to(wanted.min(self.buffered.len()));
            self.remaining -= bytes.len() as u64;
            Ok(Some(bytes))
        })
    }

    fn summary(&mut self) -> Summary {
        Summary::default()
    }
}

fn wrong_length() -> StoreError {
    StoreError::Corrupt("the size of an object")
}
