//! A pool of keep-alive connections. It discards them before the server's idle timeout can.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::{Clock, Instant};

use crate::PerWorker;

/// Servers close idle connections after a few seconds; Strongroom does after five.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of idle connections per worker.
const CONNECTIONS_MAX: usize = 16;

/// Idle connections. Each stays with the worker that opened it.
pub struct ConnectionPool<C> {
    clock: Arc<dyn Clock>,
    /// Each connection with the time at which it became idle.
    connections: PerWorker<Mutex<Vec<(C, Instant)>>>,
}

impl<C> ConnectionPool<C> {
    /// Returns an empty pool.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            connections: PerWorker::new(Mutex::default),
        }
    }

    /// Takes the most recently used connection that is still usable.
    pub fn take(&self, is_ready: impl Fn(&C) -> bool) -> Option<C> {
        let now = self.clock.monotonic();
        let mut all = self.connections();
        all.retain(|(connection, since)| now.since(*since) < IDLE_TIMEOUT && is_ready(connection));
        all.pop().map(|(connection, _)| connection)
    }

    /// Returns a connection to the pool after its response has been read.
    pub fn put(&self, connection: C) {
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
