//! Connections that stay open for the next request, as long as the other side surely has them open, too.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::{Clock, Instant};
use strongroom_workers::PerWorker;

/// Servers end connections that are quiet for some seconds; ours does after five.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How many stay open when nobody asks, of each worker.
const CONNECTIONS_MAX: usize = 16;

/// Connections without a request. Each stays with the worker that made it.
pub(crate) struct ConnectionPool<C> {
    clock: Arc<dyn Clock>,
    /// Each with the time since when it is idle.
    connections: PerWorker<Mutex<Vec<(C, Instant)>>>,
}

impl<C> ConnectionPool<C> {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            connections: PerWorker::new(Mutex::default),
        }
    }

    /// The one that was used last, of those that are still ready.
    pub(crate) fn take(&self, is_ready: impl Fn(&C) -> bool) -> Option<C> {
        let now = self.clock.monotonic();
        let mut all = self.connections();
        all.retain(|(connection, since)| now.since(*since) < IDLE_TIMEOUT && is_ready(connection));
        all.pop().map(|(connection, _)| connection)
    }

    /// Keeps one whose request is answered.
    pub(crate) fn put(&self, connection: C) {
        let since = self.clock.monotonic();
        let mut all = self.connections();
        if all.len() < CONNECTIONS_MAX {
            all.push((connection, since));
        }
    }

    fn connections(&self) -> MutexGuard<'_, Vec<(C, Instant)>> {
        let here = self.connections.here();
        here.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
