//! Places for connections: as many as may be open, and as the process has descriptors for besides those that it needs itself.
//! [`Connections`] shares them between addresses.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use strongroom_core::metrics::Metrics;
use strongroom_workers::connections::{Connections, Slot};
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Connections of everybody, unless another number is given.
pub const CONNECTIONS_MAX: usize = 4096;
/// The connections of each service to its own socket. The S3 gateway needs one for each request that
/// waits for KMS.
pub(crate) const SERVICE_CONNECTIONS_MAX: usize = 1024;
/// The connections of the CRL listener, and those of the ACME listener.
pub(super) const PKI_CONNECTIONS_MAX: usize = 1024;
/// What the server needs itself: files of the store and the log, sockets of the key process, operators, backups and deliveries.
pub(crate) const OWN_DESCRIPTORS: usize = 256;
/// How often the log is told of refused connections.
const TOLD_PAUSE: Duration = Duration::from_secs(60);

/// The places of one listener.
pub(super) struct Places {
    pub(super) connections: Connections,
    metrics: Arc<Metrics>,
    told: Mutex<Option<Instant>>,
}

impl Places {
    /// So many places, as long as `all` has any.
    pub(super) fn new(count: usize, all: &Arc<Semaphore>, metrics: &Arc<Metrics>) -> Self {
        Self {
            connections: Connections::within(count, Arc::clone(all)),
            metrics: Arc::clone(metrics),
            told: Mutex::default(),
        }
    }

    /// Admits a connection from `address`, and counts any that is refused or evicted.
    pub(super) fn take(&self, address: IpAddr) -> Option<Slot> {
        let slot = self.connections.admit(address);
        if slot.as_ref().is_none_or(Slot::has_evicted) {
            self.metrics.note_refused_connection();
            self.tell();
        }
        slot
    }

    fn tell(&self) {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        if told.is_none_or(|told| now.saturating_duration_since(told) >= TOLD_PAUSE) {
            *told = Some(now);
            tracing::warn!(
                "closing connections of the busiest addresses: the connection limit is reached"
            );
        }
    }
}

/// As many places as there are descriptors for, `wanted` at most. Raises the limit of this process for it as far as that goes.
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

/// Has this process be allowed to open `needed` files, if it can. Tells how many it may open.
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

/// The places for which a limit of open files has room. Where it is very low, both sides have to make do.
fn places_within(limit: Option<u64>, wanted: usize) -> usize {
    let Some(limit) = limit.and_then(|limit| usize::try_from(limit).ok()) else {
        return wanted;
    };
    let left = limit.saturating_sub(OWN_DESCRIPTORS);
    left.max(limit / 4).min(wanted)
}

#[cfg(test)]
mod tests;
