//! Ranged reads of one object in a remote store. They never return bytes of a replacement.

use std::ops::Range;
use std::sync::Arc;

use bytes::BytesMut;
use http::{Method, StatusCode};

use super::Inner;
use super::body::empty_body;
use super::client::{Client, Response, header_map};
use super::errors::failed;
use super::response::etag;
use super::target::Target;
use crate::object::content_bytes;
use crate::store::{Data, DataReader, Source, StoreError, StoreFuture, read_footer};

/// The stored bytes of the object with this ETag.
#[derive(Clone)]
pub(super) struct RemoteData {
    client: Arc<Client>,
    target: Target,
    etag: String,
    length: u64,
}

impl RemoteData {
    pub(super) fn new(inner: &Inner, target: Target, etag: String, length: u64) -> Self {
        Self {
            client: Arc::clone(&inner.client),
            target,
            etag,
            length,
        }
    }

    /// Returns the plaintext size, from the stored length or the footer of a multipart object.
    pub(super) async fn content_size(&self, inner: &Inner) -> Result<u64, StoreError> {
        if let Some(size) = content_bytes(self.length) {
            return Ok(size);
        }
        let name = format!("{} {}", self.etag, self.target.path());
        if let Some(size) = inner.lengths.get(&name) {
            return Ok(size);
        }
        let size = read_footer(self, self.length).await?.size;
        inner.lengths.insert(name, size);
        Ok(size)
    }

    async fn get(&self, range: &Range<u64>) -> Result<Response, StoreError> {
        let bytes = format!("bytes={}-{}", range.start, range.end.saturating_sub(1));
        // No If-Match: SeaweedFS compares it with the current version, whichever is requested.
        let headers = header_map(&[("range", &bytes)])?;
        let response = self
            .client
            .send(Method::GET, &self.target, headers, empty_body());
        let response = response.await.map_err(as_replaced)?;
        if etag(&response.headers)? != self.etag {
            return Err(StoreError::Replaced);
        }
        if response.status != StatusCode::PARTIAL_CONTENT && *range != (0..self.length) {
            return Err(failed(&"the Range header was ignored"));
        }
        Ok(response)
    }
}

/// Maps the errors that show that an object changed since its lookup to [`StoreError::Replaced`].
pub(super) fn as_replaced(error: StoreError) -> StoreError {
    match error {
        StoreError::PreconditionFailed | StoreError::NoSuchObject => StoreError::Replaced,
        other => other,
    }
}

impl Data for RemoteData {
    fn read(&self, range: Range<u64>) -> Box<dyn DataReader> {
        Box::new(RemoteReader {
            data: self.clone(),
            range,
            response: None,
        })
    }

    fn source(&self) -> Source {
        Source::Remote(self.target.clone())
    }
}

struct RemoteReader {
    data: RemoteData,
    /// The bytes that have not arrived yet.
    range: Range<u64>,
    response: Option<Response>,
}

impl DataReader for RemoteReader {
    fn next(&mut self) -> StoreFuture<'_, Option<BytesMut>> {
        Box::pin(async move {
            if self.range.is_empty() {
                return Ok(None);
            }
            let response = match &mut self.response {
                Some(response) => response,
                None => self.response.insert(self.data.get(&self.range).await?),
            };
            let bytes = response
                .next()
                .await?
                .ok_or_else(|| failed(&"a response is too short"))?;
            let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
            self.range.start = self.range.start.saturating_add(length);
            if self.range.is_empty() {
                // Reading the end of the body returns the connection to the pool.
                response.next().await?;
            }
            Ok(Some(bytes.into()))
        })
    }
}
