//! Reads an object, and continues at the same byte if its response breaks or stalls.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Buf;
use http::header::{CONTENT_RANGE, ETAG, RANGE};
use http::{HeaderValue, Method};
use tokio::time::timeout;

use super::exchange::{Request, Response, Store};

const SILENCE_MAX: Duration = Duration::from_secs(2);

/// The content of an object.
pub(super) struct Download {
    store: Arc<Store>,
    path: String,
    response: Response,
    offset: u64,
    /// Whether the rest must be requested again. A broken body would otherwise look complete.
    is_broken: bool,
}

impl Download {
    /// Continues `response`, which answers a GET of `path`.
    pub(super) fn new(store: &Arc<Store>, path: String, response: Response) -> Self {
        Self {
            store: Arc::clone(store),
            path,
            response,
            offset: 0,
            is_broken: false,
        }
    }

    /// Each success brings a full buffer or the end, so a download cannot go on for ever.
    fn resume(&mut self) -> io::Result<()> {
        let mut request = Request::new(Method::GET, self.path.clone());
        let range = HeaderValue::try_from(format!("bytes={}-", self.offset));
        request
            .headers
            .insert(RANGE, range.map_err(io::Error::other)?);
        let rest = self.store.send(request)?;
        let start = format!("bytes {}-", self.offset);
        let is_rest = |range: &HeaderValue| range.as_bytes().starts_with(start.as_bytes());
        if !rest.headers.get(CONTENT_RANGE).is_some_and(is_rest)
            || rest.headers.get(ETAG) != self.response.headers.get(ETAG)
        {
            return Err(io::Error::other(
                "a download broke off, and the store did not send its rest",
            ));
        }
        (self.response, self.is_broken) = (rest, false);
        Ok(())
    }
}

impl Read for Download {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.response.received.is_empty() {
            if self.is_broken {
                self.resume()?;
                continue;
            }
            let receiving = self.store.receive(&mut self.response);
            match self
                .store
                .runtime()?
                .block_on(async { timeout(SILENCE_MAX, receiving).await })
            {
                Ok(Ok(Some(data))) => self.response.received = data,
                Ok(Ok(None)) => return Ok(0),
                Ok(Err(_)) | Err(_) => self.is_broken = true,
            }
        }
        let count = (&mut self.response.received).reader().read(out)?;
        self.offset += count as u64;
        Ok(count)
    }
}
