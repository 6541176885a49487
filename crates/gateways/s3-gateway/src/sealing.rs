//! Verifies and encrypts content on its way into a store. The last frame is sealed only after all
//! checks have passed, so rejected content never forms a valid object.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strongroom_aws::s3::{Code, Error};
use strongroom_base::{Env, Instant, hex};

use crate::body::{Content, Verified};
use crate::checksum::Checksum;
use crate::object::{ContentKey, Piece, Sealer, seal_bytes};
use crate::store::{SealedStream, StoreError, StoreFuture, Summary};

/// INVARIANT: this is far below the shortest waiting period of a key's deletion. A count that begins
/// after that period then misses no write that was admitted while the key was usable.
const WRITE_TIME_MAX: Duration = Duration::from_secs(3 * 24 * 60 * 60);
const TOO_SLOW: &str = "The request took more than three days. Upload the object in parts.";

/// Encrypts content as one piece of an object.
pub(crate) struct Sealing {
    env: Env,
    key: ContentKey,
    started: Instant,
    /// `content` and `sealer` are `None` once the last frame is sealed.
    content: Option<Content>,
    sealer: Option<Sealer>,
    data: Bytes,
    verified: Option<Verified>,
    keeps_client_checksum: bool,
}

impl Sealing {
    pub(crate) fn new(env: &Env, key: &ContentKey, piece: Piece, content: Content) -> Self {
        let sealer = Sealer::new(key, piece, &env.random_bytes(), content.length());
        Self {
            env: env.clone(),
            key: Arc::clone(key),
            started: env.clock.monotonic(),
            content: Some(content),
            sealer: Some(sealer),
            data: Bytes::new(),
            verified: None,
            keeps_client_checksum: false,
        }
    }

    /// Stores a second checksum: the client's, or the first again if the client sent no other.
    pub(crate) fn keep_client_checksum(&mut self) {
        self.keeps_client_checksum = true;
    }

    /// Returns the content's checksum, once it has been verified.
    pub(crate) fn checksum(&self) -> Option<&Checksum> {
        self.verified.as_ref().map(|verified| &verified.checksum)
    }

    async fn next_sealed(&mut self) -> Result<Option<Bytes>, StoreError> {
        let (Some(content), Some(sealer)) = (&mut self.content, &mut self.sealer) else {
            return Ok(None);
        };
        loop {
            if let Some(sealed) = sealer.push(&mut self.data) {
                return Ok(Some(sealed));
            }
            match content.next().await.map_err(StoreError::Client)? {
                Some(data) => self.data = data,
                None => break,
            }
        }
        require_timely(&self.env, self.started)?;
        let verified = self.content.take().map(Content::finish);
        self.verified = verified.transpose().map_err(StoreError::Client)?;
        Ok(self.sealer.take().map(Sealer::finish))
    }
}

impl SealedStream for Sealing {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_sealed())
    }

    fn summary(&mut self) -> Summary {
        let md5 = self.verified.as_ref().and_then(|verified| verified.md5);
        Summary {
            // Except for SSE-S3, the ETag is random and reveals nothing about the content.
            etag: hex::encode(&md5.unwrap_or_else(|| self.env.id())),
            checksum: self.verified.as_ref().map_or_else(Vec::new, |verified| {
                let first = &verified.checksum;
                let second = verified.client_checksum.as_ref().unwrap_or(first);
                match self.keeps_client_checksum {
                    true => seal_checksums(&self.env, &self.key, &[first, second]),
                    false => seal_checksums(&self.env, &self.key, &[first]),
                }
            }),
        }
    }
}

/// Fails if a write that began at `started` has taken too long to be completed.
pub(crate) fn require_timely(env: &Env, started: Instant) -> Result<(), StoreError> {
    if env.clock.monotonic().since(started) > WRITE_TIME_MAX {
        let error = Error::new(Code::RequestTimeout, TOO_SLOW);
        return Err(StoreError::Client(error));
    }
    Ok(())
}

/// Encrypts checksums for storage. In cleartext, they would let anyone with access to the store test
/// guesses of the content.
fn seal_checksums(env: &Env, key: &ContentKey, checksums: &[&Checksum]) -> Vec<u8> {
    let mut plaintext = Vec::new();
    for checksum in checksums {
        plaintext.push(checksum.algorithm.number());
        plaintext.extend_from_slice(&checksum.value);
    }
    seal_bytes(key, Piece::Checksum, &env.random_bytes(), &plaintext)
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::sync::Mutex;

    use strongroom_base::{Clock, Secret, UnixMillis};

    use super::*;
    use crate::body::{ContentSource, Declared};
    use crate::checksum::Algorithm;

    #[derive(Default)]
    struct SetClock(Mutex<Duration>);

    impl Clock for SetClock {
        fn now(&self) -> UnixMillis {
            UnixMillis(0)
        }

        fn monotonic(&self) -> Instant {
            Instant(*self.0.lock().unwrap())
        }
    }

    struct Empty;

    impl ContentSource for Empty {
        fn next(
            &mut self,
        ) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + '_>> {
            Box::pin(async { Ok(None) })
        }
    }

    async fn seal_after(time: Duration) -> Result<(), StoreError> {
        let clock = Arc::new(SetClock::default());
        let mut env = Env::system();
        env.clock = Arc::<SetClock>::clone(&clock);
        let declared = Declared::with_length(0, Algorithm::Crc64Nvme);
        let content = Content::new(Box::new(Empty), declared);
        let key: ContentKey = Arc::new(Secret::new([1; 32]));
        let mut sealing = Sealing::new(&env, &key, Piece::Whole, content);
        *clock.0.lock().unwrap() = time;
        while sealing.next_sealed().await?.is_some() {}
        Ok(())
    }

    #[tokio::test]
    async fn a_write_cannot_outlast_the_waiting_period_of_a_key() {
        seal_after(WRITE_TIME_MAX).await.unwrap();
        let late = seal_after(Duration::from_secs(6 * 24 * 60 * 60)).await;
        assert!(matches!(late, Err(StoreError::Client(it)) if it.code == Code::RequestTimeout));
    }
}
