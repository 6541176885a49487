//! Shares the connections of a listener between client addresses. One address may take them all,
//! but once they are taken, a newcomer replaces a connection of the address that has the most.
//!
//! The newcomer starts at once in a spare slot, while the evicted connection finishes its requests.
//! Only when such connections fill the spare slots can one of them be cut off.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// The shared descriptors that are kept for replacing connections, if there are enough.
pub const SPARE_DESCRIPTORS: usize = 256;
/// The most evicted connections of a listener that are still finishing their requests.
const DRAINING_MAX: usize = 64;
/// An address with fewer connections is admitted even if that cuts off a request.
const ASSURED_CONNECTIONS: usize = 4;
/// After this time, an evicted connection is cut off for any newcomer that needs its slot.
const DRAIN_TIME: Duration = Duration::from_secs(60);
/// While this fraction of the connections is not established, only those are evicted.
const UNPROVEN_DIVISOR: usize = 4;

/// The address of a connection, and its number in the order of arrival.
type Id = (IpAddr, u64);
type States = BTreeMap<Id, Arc<State>>;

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

/// The side of a [`Slot`] that the connection's protocol uses.
#[derive(Clone)]
pub struct SlotHandle(Arc<State>);

struct Table {
    serving_max: usize,
    draining_max: usize,
    spare_descriptors: usize,
    /// Also limits the connections that were cut off, but whose tasks have not ended yet.
    slots: Arc<Semaphore>,
    descriptors: Arc<Semaphore>,
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    serving: States,
    draining: States,
    arrivals: u64,
}

#[derive(Default)]
struct State {
    evicted: Notify,
    evicted_at: OnceLock<Instant>,
    cut_off: Notify,
    is_established: AtomicBool,
}

impl Connections {
    /// Allows `count` connections.
    pub fn new(count: usize) -> Self {
        Self::within(count, Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// Allows `count` connections, each of which also takes one of the shared `descriptors`.
    pub fn within(count: usize, descriptors: Arc<Semaphore>) -> Self {
        let spare_descriptors = SPARE_DESCRIPTORS.min(descriptors.available_permits() / 8);
        let draining_max = (count / 4)
            .min(spare_descriptors / 2)
            .clamp(1, DRAINING_MAX);
        let slots = count.saturating_add(2 * draining_max);
        Self(Arc::new(Table {
            serving_max: count,
            draining_max,
            spare_descriptors,
            slots: Arc::new(Semaphore::new(slots.min(Semaphore::MAX_PERMITS))),
            descriptors,
            open: Mutex::default(),
        }))
    }

    /// Admits a connection, unless the listener is full and `address` already has its share.
    pub fn admit(&self, address: IpAddr) -> Option<Slot> {
        let (table, address) = (&self.0, address.to_canonical());
        let permits = [
            Arc::clone(&table.slots).try_acquire_owned().ok()?,
            Arc::clone(&table.descriptors).try_acquire_owned().ok()?,
        ];
        let mut open = table.open();
        let is_full = open.serving.len() >= table.serving_max
            || table.descriptors.available_permits() < table.spare_descriptors;
        if is_full {
            open.evict_for(address, table.draining_max)?;
        }
        open.arrivals += 1;
        let (id, state) = ((address, open.arrivals), Arc::<State>::default());
        open.serving.insert(id, Arc::clone(&state));
        Some(Slot {
            table: Arc::clone(table),
            id,
            state,
            has_evicted: is_full,
            _permits: permits,
        })
    }

    /// Returns the number of connections from `address`, without the evicted ones.
    pub fn count(&self, address: IpAddr) -> usize {
        self.0.open().count(address.to_canonical())
    }
}

impl Slot {
    /// Runs `serving`, or drops it and returns `None` if it is cut off. Drop the slot afterwards.
    pub async fn hold<T>(&self, serving: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.state.cut_off.notified() => None,
            result = serving => Some(result),
        }
    }

    /// Returns the handle for the code that serves the connection.
    pub fn handle(&self) -> SlotHandle {
        SlotHandle(Arc::clone(&self.state))
    }

    /// Returns whether another connection was evicted for this one.
    pub fn has_evicted(&self) -> bool {
        self.has_evicted
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut open = self.table.open();
        open.serving.remove(&self.id);
        open.draining.remove(&self.id);
    }
}

impl SlotHandle {
    /// Marks a connection that has proved useful, for example by authenticating. That protects it
    /// from a flood of connections that never get this far.
    pub fn establish(&self) {
        self.0.is_established.store(true, Ordering::Relaxed);
    }

    /// Completes once, when the connection should finish its requests and close.
    pub async fn evicted(&self) {
        self.0.evicted.notified().await;
    }
}

impl Table {
    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Open {
    fn count(&self, address: IpAddr) -> usize {
        self.serving
            .range((address, 0)..=(address, u64::MAX))
            .count()
    }

    fn evict_for(&mut self, newcomer: IpAddr, draining_max: usize) -> Option<()> {
        let victim = choose_victim(&candidates(&self.serving), newcomer)?;
        if self.draining.len() >= draining_max {
            let laggard = self.choose_laggard(newcomer)?;
            self.draining.remove(&laggard)?.cut_off.notify_one();
        }
        let state = self.serving.remove(&victim)?;
        state.evicted_at.get_or_init(Instant::now);
        state.evicted.notify_one();
        self.draining.insert(victim, state);
        Some(())
    }

    /// Returns the evicted connection to cut off, unless refusing the newcomer does less harm.
    fn choose_laggard(&self, newcomer: IpAddr) -> Option<Id> {
        if self.count(newcomer) < ASSURED_CONNECTIONS {
            return choose_victim(&candidates(&self.draining), newcomer);
        }
        self.draining.iter().find_map(|(id, state)| {
            (state.evicted_at.get()?.elapsed() >= DRAIN_TIME).then_some(*id)
        })
    }
}

/// Returns the connections that are not established if there are many, and otherwise all.
fn candidates(states: &States) -> Vec<Id> {
    let unproven: Vec<Id> = states
        .iter()
        .filter(|(_, state)| !state.is_established.load(Ordering::Relaxed))
        .map(|(id, _)| *id)
        .collect();
    match unproven.len() * UNPROVEN_DIVISOR < states.len() {
        true => states.keys().copied().collect(),
        false => unproven,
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
