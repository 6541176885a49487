//! Limits the cost of an unresponsive proxy. Each timeout closes a connection, so without a limit
//! every request would begin with a TLS handshake on a thread that other keys need.
//!
//! After a timeout, the external key is *stalled*: only one request for it, the *probe*, is sent at
//! a time. The other requests wait, within their own timeout, until a probe gets a response.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use strongroom_core::threads::sharded::locked;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The most stalled keys that are tracked. Requests for further keys are limited only by the limit
/// on connections.
const STALLED_MAX: usize = 4096;

/// The external keys of one store whose last request timed out.
#[derive(Default)]
pub(super) struct Stalls(Mutex<BTreeMap<String, Stall>>);

#[derive(Clone)]
struct Stall {
    /// Has one permit, for the request that is sent.
    probe: Arc<Semaphore>,
    /// Has no permits, and is closed when the stall ends.
    ended: Arc<Semaphore>,
}

impl Stalls {
    /// Waits until a request for `key` may be sent. Keep the returned permit until the request
    /// ends.
    pub(super) async fn admit(&self, key: &str) -> Option<OwnedSemaphorePermit> {
        let Stall { probe, ended } = locked(&self.0).get(key).cloned()?;
        // Only a newly arrived request becomes the probe, because a request that has waited has too
        // little of its timeout left.
        let probe = probe.try_acquire_owned().ok();
        if probe.is_none() {
            let _closed = ended.acquire().await;
        }
        probe
    }

    pub(super) fn note_response(&self, key: &str) {
        if let Some(stall) = locked(&self.0).remove(key) {
            stall.ended.close();
        }
    }

    /// Records that a request for `key` has timed out, and returns whether that begins a stall.
    pub(super) fn note_timeout(&self, key: &str) -> bool {
        let mut stalls = locked(&self.0);
        let begins = !stalls.contains_key(key) && stalls.len() < STALLED_MAX;
        if begins {
            let stall = Stall {
                probe: Arc::new(Semaphore::new(1)),
                ended: Arc::new(Semaphore::new(0)),
            };
            stalls.insert(key.to_owned(), stall);
        }
        begins
    }
}
