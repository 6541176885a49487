//! The connections that have not yet sent an authenticated request. When there are too many, the
//! address with the most connections loses its oldest connection, so slow clients cannot keep AWS
//! KMS from connecting.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_core::threads::sharded::locked;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The maximum number of unauthenticated connections.
const CONNECTIONS_MAX: usize = 512;

/// The unauthenticated connections of a listener.
#[derive(Default)]
pub(super) struct Unauthenticated {
    /// The address and eviction signal of each connection, keyed by a number that increases with
    /// each arrival.
    connections: Mutex<BTreeMap<u64, (IpAddr, Arc<Notify>)>>,
    next_number: AtomicU64,
}

/// The authentication state of one connection.
pub(super) struct Admission {
    list: Arc<Unauthenticated>,
    number: u64,
    evicted: Arc<Notify>,
    authenticated_requests: AtomicU64,
}

impl Unauthenticated {
    /// Adds a new connection, and evicts another if necessary.
    pub(super) fn admit(self: &Arc<Self>, address: IpAddr) -> Admission {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let evicted = Arc::new(Notify::new());
        let mut connections = locked(&self.connections);
        if connections.len() >= CONNECTIONS_MAX {
            let all = connections.iter();
            let victim = choose_victim(all.map(|(number, (address, _))| (*number, *address)));
            if let Some((_, signal)) = victim.and_then(|victim| connections.remove(&victim)) {
                signal.notify_one();
            }
        }
        connections.insert(number, (address, Arc::clone(&evicted)));
        Admission {
            list: Arc::clone(self),
            number,
            evicted,
            authenticated_requests: AtomicU64::new(0),
        }
    }
}

impl Admission {
    /// Counts a request with a valid signature. The first such request protects the connection from
    /// eviction.
    pub(super) fn note_authenticated_request(&self) {
        if self.authenticated_requests.fetch_add(1, Ordering::Relaxed) == 0 {
            locked(&self.list.connections).remove(&self.number);
        }
    }

    /// Completes if the connection is still unauthenticated when it is evicted or `limit` has passed.
    pub(super) async fn rejected(&self, limit: Duration) {
        let _ = timeout(limit, self.evicted.notified()).await;
        if self.requests() > 0 {
            std::future::pending::<()>().await;
        }
    }

    /// Completes after a whole `period` without an authenticated request.
    pub(super) async fn idle(&self, period: Duration) {
        loop {
            let before = self.requests();
            sleep(period).await;
            if self.requests() == before {
                return;
            }
        }
    }

    fn requests(&self) -> u64 {
        self.authenticated_requests.load(Ordering::Relaxed)
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        locked(&self.list.connections).remove(&self.number);
    }
}

/// Returns the oldest connection of the address with the most connections. `connections` must be
/// sorted oldest first.
fn choose_victim(connections: impl Iterator<Item = (u64, IpAddr)>) -> Option<u64> {
    let mut by_address = BTreeMap::new();
    for (number, address) in connections {
        let (count, _oldest) = by_address.entry(address).or_insert((0_usize, number));
        *count += 1;
    }
    let counted = by_address.into_values();
    let most = counted.max_by_key(|(count, oldest)| (*count, std::cmp::Reverse(*oldest)));
    most.map(|(_, oldest)| oldest)
}

#[cfg(test)]
mod tests;
