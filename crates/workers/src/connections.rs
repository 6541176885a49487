//! Shares the connections of a listener between client addresses. One address may take them all,
//! but once they are taken, a newcomer replaces a connection of the address that has the most.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// How long a newcomer waits for an evicted connection to close.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(1);
/// While this fraction of the connections is not [`Established`], only those are evicted.
const UNPROVEN_DIVISOR: usize = 4;

/// The address of a connection, and its number in the order of arrival.
type Id = (IpAddr, u64);

/// The open connections of a listener.
#[derive(Clone)]
pub struct Connections(Arc<Table>);

/// Counts as an open connection until it is dropped.
pub struct Slot {
    table: Arc<Table>,
    id: Id,
    state: Arc<State>,
    has_evicted: bool,
    _permits: [OwnedSemaphorePermit; 2],
}

/// Marks a connection that has proved useful, for example by authenticating.
#[derive(Clone)]
pub struct Established(Arc<State>);

struct Table {
    free: Arc<Semaphore>,
    descriptors: Arc<Semaphore>,
    open: Mutex<BTreeMap<Id, Arc<State>>>,
    arrivals: AtomicU64,
}

#[derive(Default)]
struct State {
    evicted: Notify,
    is_established: AtomicBool,
}

impl Connections {
    /// Allows `count` connections.
    pub fn new(count: usize) -> Self {
        Self::within(count, Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// Allows `count` connections, each of which also takes one of the shared `descriptors`.
    pub fn within(count: usize, descriptors: Arc<Semaphore>) -> Self {
        Self(Arc::new(Table {
            free: Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS))),
            descriptors,
            open: Mutex::default(),
            arrivals: AtomicU64::new(0),
        }))
    }

    /// Admits a connection, unless the listener is full and `address` already has its share.
    pub async fn admit(&self, address: IpAddr) -> Option<Slot> {
        let (table, address) = (&self.0, address.to_canonical());
        let is_full =
            table.free.available_permits() == 0 || table.descriptors.available_permits() == 0;
        if is_full {
            table.evict_for(address)?;
        }
        let acquire = async {
            let own = Arc::clone(&table.free).acquire_owned().await.ok()?;
            Some([
                own,
                Arc::clone(&table.descriptors).acquire_owned().await.ok()?,
            ])
        };
        let permits = timeout(EVICTION_TIMEOUT, acquire).await.ok()??;
        let id = (address, table.arrivals.fetch_add(1, Ordering::Relaxed));
        let state = Arc::<State>::default();
        table.open().insert(id, Arc::clone(&state));
        Some(Slot {
            table: Arc::clone(table),
            id,
            state,
            has_evicted: is_full,
            _permits: permits,
        })
    }

    /// Returns the number of connections from `address`.
    pub fn count(&self, address: IpAddr) -> usize {
        let address = address.to_canonical();
        self.0
            .open()
            .range((address, 0)..=(address, u64::MAX))
            .count()
    }
}

impl Slot {
    /// Runs `serving`, or drops it and returns `None` on eviction. Drop the slot afterwards.
    pub async fn hold<T>(&self, serving: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.state.evicted.notified() => None,
            result = serving => Some(result),
        }
    }

    /// Returns the handle that marks this connection as established.
    pub fn established(&self) -> Established {
        Established(Arc::clone(&self.state))
    }

    /// Returns whether another connection was closed for this one.
    pub fn has_evicted(&self) -> bool {
        self.has_evicted
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.table.open().remove(&self.id);
    }
}

impl Established {
    /// Protects the connection from a flood of connections that never get this far.
    pub fn set(&self) {
        self.0.is_established.store(true, Ordering::Relaxed);
    }
}

impl Table {
    fn open(&self) -> MutexGuard<'_, BTreeMap<Id, Arc<State>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn evict_for(&self, newcomer: IpAddr) -> Option<()> {
        let mut open = self.open();
        let unproven = open
            .iter()
            .filter(|(_, state)| !state.is_established.load(Ordering::Relaxed));
        let mut candidates: Vec<Id> = unproven.map(|(id, _)| *id).collect();
        if candidates.len() * UNPROVEN_DIVISOR < open.len() {
            candidates = open.keys().copied().collect();
        }
        let victim = choose_victim(&candidates, newcomer)?;
        open.remove(&victim)?.evicted.notify_one();
        Some(())
    }
}

/// Returns the oldest connection of the busiest address in the busiest network, unless the
/// newcomer has its share. `candidates` are sorted.
fn choose_victim(candidates: &[Id], newcomer: IpAddr) -> Option<Id> {
    let in_network = yielding_group(candidates, newcomer, network);
    let of_address = yielding_group(in_network, newcomer, |address| address);
    of_address
        .first()
        .copied()
        .filter(|(address, _)| *address != newcomer)
}

/// Returns the largest group, or the newcomer's own if the two would only change places.
fn yielding_group(ids: &[Id], newcomer: IpAddr, group_of: fn(IpAddr) -> IpAddr) -> &[Id] {
    let groups = || ids.chunk_by(|(one, _), (other, _)| group_of(*one) == group_of(*other));
    let largest = groups()
        .max_by_key(|group| {
            (
                group.len(),
                Reverse(group.first().map(|(_, arrival)| *arrival)),
            )
        })
        .unwrap_or_default();
    let is_own = |(address, _): &Id| group_of(*address) == group_of(newcomer);
    groups()
        .find(|group| group.first().is_some_and(is_own))
        .filter(|own| own.len() + 1 >= largest.len())
        .unwrap_or(largest)
}

/// One IPv6 host can use every address of its /64 (RFC 8981).
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
    }
}

#[cfg(test)]
mod tests;
