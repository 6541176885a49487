//! Refuses calls while a node that is being removed delivers the rest of its audit log. The events
//! of further calls would never reach a `CloudTrail` trail. The node keeps its lease, because the
//! delivery needs it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Nodes;

/// How long an accepted call may need to pass authentication. Only then is it counted as running,
/// so `wait_for_running_calls` waits this long before it looks at the count.
const START_TIME: Duration = Duration::from_secs(1);
const RUNNING_CALLS_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The node refuses calls until this is dropped.
pub struct Draining(Arc<Nodes>);

impl Drop for Draining {
    fn drop(&mut self) {
        self.0.drains.fetch_sub(1, Ordering::SeqCst);
    }
}

/// A call whose audit record is not yet written.
pub(crate) struct RunningCall<'n>(&'n Nodes);

impl Drop for RunningCall<'_> {
    fn drop(&mut self) {
        self.0.running_calls.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Nodes {
    /// Refuses calls for as long as the result exists.
    pub fn refuse_calls(self: &Arc<Self>) -> Draining {
        self.drains.fetch_add(1, Ordering::SeqCst);
        Draining(Arc::clone(self))
    }

    /// Returns whether the node holds a lease and is not being removed.
    pub(crate) fn accepts_calls(&self) -> bool {
        self.check_lease() && self.drains.load(Ordering::SeqCst) == 0
    }

    /// Counts a call as running for as long as the result exists.
    pub(crate) fn count_call(&self) -> RunningCall<'_> {
        self.running_calls.fetch_add(1, Ordering::SeqCst);
        RunningCall(self)
    }

    /// Waits for the calls that the node has accepted. Returns false if some are still running.
    pub async fn wait_for_running_calls(&self) -> bool {
        sleep(START_TIME).await;
        self.wait_until_idle(RUNNING_CALLS_TIMEOUT).await
    }

    /// Waits up to `limit` until no authenticated call is running, and returns whether none is.
    pub async fn wait_until_idle(&self, limit: Duration) -> bool {
        let finished = async {
            while self.running_calls.load(Ordering::SeqCst) > 0 {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(limit, finished).await.is_ok()
    }
}
