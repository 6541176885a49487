//! Connection slots, each of which admits one open connection. Their number is bounded by each
//! listener's limit, and by the file descriptors that the process does not need for itself.
//! [`Connections`] shares them between addresses.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use strongroom_core::metrics::Metrics;
use strongroom_workers::connections::{Connections, Slot};
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The default limit on public connections.
pub const CONNECTIONS_MAX: usize = 4096;
/// The maximum number of connections to each service socket. The S3 gateway needs a connection for
/// each request that waits for KMS.
pub(crate) const SERVICE_CONNECTIONS_MAX: usize = 1024;
/// The connection limit of the CRL listener, and separately of the ACME listener.
pub(super) const PKI_CONNECTIONS_MAX: usize = 1024;
/// The descriptors that the server reserves for itself: for the store, the audit log, the key
/// process, operators, backups and deliveries.
pub(crate) const OWN_DESCRIPTORS: usize = 256;
/// The minimum interval between log messages about refused connections.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The connection slots of one listener.
pub(super) struct ConnectionSlots {
    pub(super) connections: Connections,
    metrics: Arc<Metrics>,
    last_logged: Mutex<Option<Instant>>,
}

impl ConnectionSlots {
    /// Creates `count` slots. Each connection also needs a permit from `all`.
    pub(super) fn new(count: usize, all: &Arc<Semaphore>, metrics: &Arc<Metrics>) -> Self {
        Self {
            connections: Connections::within(count, Arc::clone(all)),
            metrics: Arc::clone(metrics),
            last_logged: Mutex::default(),
        }
    }

    /// Admits a connection from `address`. The metrics count it if it is refused, or if it evicts
    /// another connection.
    pub(super) fn take(&self, address: IpAddr) -> Option<Slot> {
        let slot = self.connections.admit(address);
        if slot.as_ref().is_none_or(Slot::has_evicted) {
            self.metrics.note_refused_connection();
            self.log_refusal();
        }
        slot
    }

    fn log_refusal(&self) {
        let mut last_logged = self
            .last_logged
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        if last_logged
            .is_none_or(|last_logged| now.saturating_duration_since(last_logged) >= LOG_INTERVAL)
        {
            *last_logged = Some(now);
            tracing::warn!(
                "closing connections of the busiest addresses: the connection limit is reached"
            );
        }
    }
}

/// Returns a semaphore with one permit for each connection that the descriptors allow, up to
/// `wanted`. Raises the process's limit on open files if necessary and possible.
pub(super) fn with_descriptors(wanted: usize) -> Arc<Semaphore> {
    let needed = wanted.saturating_add(OWN_DESCRIPTORS);
    let limit = raise(u64::try_from(needed).unwrap_or(u64::MAX));
    let places = places_within(limit, wanted);
    if places < wanted {
        tracing::warn!(
            limit,
            places,
            wanted,
            "the open file limit is too low for the maximum number of connections; raise it (ulimit -n, LimitNOFILE)"
        );
    }
    Arc::new(Semaphore::new(places.min(Semaphore::MAX_PERMITS)))
}

/// Raises the soft limit on open files to `needed`, as far as the hard limit allows. Returns the
/// resulting limit, or `None` if it is unlimited.
pub fn raise(needed: u64) -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    if limit.current.is_none_or(|current| current >= needed) {
        return limit.current;
    }
    let raised = Rlimit {
        current: Some(limit.maximum.map_or(needed, |maximum| maximum.min(needed))),
        ..limit
    };
    match setrlimit(Resource::Nofile, raised) {
        Ok(()) => raised.current,
        Err(_) => limit.current,
    }
}

/// Returns the number of connections that a limit on open files allows. Under a very low limit,
/// connections get a quarter of it, and the server gets less than its reserve.
fn places_within(limit: Option<u64>, wanted: usize) -> usize {
    let Some(limit) = limit.and_then(|limit| usize::try_from(limit).ok()) else {
        return wanted;
    };
    let left = limit.saturating_sub(OWN_DESCRIPTORS);
    left.max(limit / 4).min(wanted)
}

#[cfg(test)]
mod tests;
