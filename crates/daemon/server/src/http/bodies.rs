//! Receives request bodies within a shared memory limit. A body is charged only for the bytes that
//! have arrived, so a client that announces a large body, or stalls halfway, blocks no other.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Body;
use strongroom_base::memory;
use strongroom_core::threads::queue::body::{BodyBudget, BodyMemory};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::BODY_BYTES_MAX;
use super::faults::Fault;

/// The memory limit for all bodies that are still arriving. The bodies of running calls have a
/// second budget of the same size.
///
/// If the process has a low memory limit, this size, [`LONG_BODY_ROOM_BYTES`] and
/// [`LONG_BODY_BYTES`] are scaled down.
pub(crate) const BODY_ROOM_BYTES: usize = 256 << 20;
/// The part of [`BODY_ROOM_BYTES`] for the bytes of a body beyond [`LONG_BODY_BYTES`]. Shorter
/// bodies never wait for this part.
pub(crate) const LONG_BODY_ROOM_BYTES: usize = 64 << 20;
const LONG_BODY_BYTES: usize = 64 << 10;
/// The least that [`LONG_BODY_BYTES`] is scaled down to, so that an Encrypt of 4 KiB never counts
/// as long.
const LONG_BODY_BYTES_MIN: usize = 8 << 10;
/// The CRL and ACME listeners each get the API's memory for bodies divided by this number. Their
/// connection limits are smaller in the same proportion.
const PKI_DIVISOR: usize = 4;
const ROOM_UNIT_BYTES: usize = 1 << 10;
/// The memory for the bodies of calls, divided by this number, is reserved for accounts that use
/// little of that memory.
const RESERVE_DIVISOR: usize = 4;
/// The minimum number of bytes that a long body must deliver each second while others wait for
/// memory.
const PACE_BYTES: usize = 64 << 10;
const PACE_TIME: Duration = Duration::from_secs(1);

/// The memory budget for request bodies.
pub(super) struct Bodies {
    /// The budget for the first `long_from` bytes of each body.
    begun: Arc<Semaphore>,
    /// The budget for the remainder of long bodies.
    long: Arc<Semaphore>,
    /// A permit that lets one body at a time exceed the budget. Without it, partly received bodies
    /// could fill the budget and wait for each other forever.
    last: Arc<Semaphore>,
    waiting: AtomicUsize,
    /// The length beyond which a body is long.
    long_from: usize,
    /// The budget for the bodies of running calls, whose accounts are known.
    of_calls: Arc<BodyBudget>,
}

/// The memory that a body has reserved. Dropping it releases the reservation.
#[derive(Default)]
pub(super) struct Held {
    begun: Option<OwnedSemaphorePermit>,
    long: Option<OwnedSemaphorePermit>,
    last: Option<OwnedSemaphorePermit>,
}

impl Bodies {
    pub(super) fn for_api() -> Self {
        Self::scaled(1)
    }

    pub(super) fn for_pki() -> Self {
        Self::scaled(PKI_DIVISOR)
    }

    /// Scales the budget to the process's memory limit, and divides it by `divisor`. The threshold
    /// for long bodies shrinks with the memory limit too, so that filling the budget takes the same
    /// number of stalled bodies at any limit.
    fn scaled(divisor: usize) -> Self {
        let [all, long] =
            [BODY_ROOM_BYTES, LONG_BODY_ROOM_BYTES].map(|bytes| memory::scale(bytes) / divisor);
        Self {
            long_from: memory::scale(LONG_BODY_BYTES).max(LONG_BODY_BYTES_MIN),
            ..Self::with(all - long, long)
        }
    }

    fn with(begun_bytes: usize, long_bytes: usize) -> Self {
        let room = |bytes: usize| Arc::new(Semaphore::new(bytes / ROOM_UNIT_BYTES));
        let reserve = (begun_bytes + long_bytes) / RESERVE_DIVISOR;
        Self {
            of_calls: BodyBudget::new(begun_bytes + long_bytes - reserve, reserve),
            begun: room(begun_bytes),
            long: room(long_bytes),
            last: Arc::new(Semaphore::new(1)),
            waiting: AtomicUsize::new(0),
            long_from: LONG_BODY_BYTES,
        }
    }

    /// Receives all of `body`, and returns it with its reservation.
    pub(super) async fn receive<B>(&self, body: B) -> Result<(Bytes, Held), Fault>
    where
        B: Body<Data = Bytes>,
    {
        let mut body = pin!(body);
        let (mut first, mut more) = (Bytes::new(), BytesMut::new());
        let (mut length, mut held) = (0, Held::default());
        let mut pace = None;
        loop {
            let next = match &mut pace {
                None => body.frame().await,
                Some(pace) => self.in_time(body.frame(), pace, length).await?,
            };
            let Some(frame) = next else { break };
            let Ok(data) = frame.map_err(|_| Fault::Broken)?.into_data() else {
                continue;
            };
            length = data.len().saturating_add(length);
            if length > BODY_BYTES_MAX {
                return Err(Fault::TooLarge);
            }
            let asked = Instant::now();
            self.make_room(&mut held, length).await?;
            if let Some(pace) = &mut pace {
                // Time spent waiting for memory does not count against the sender.
                pace.end += asked.elapsed();
            }
            // Most bodies arrive in one frame, which is not copied.
            if first.is_empty() {
                first = data;
            } else {
                more.extend_from_slice(&data);
            }
            if length > self.long_from {
                pace.get_or_insert_with(|| Pace::from(length));
            }
        }
        if more.is_empty() {
            return Ok((first, held));
        }
        Ok(([first, more.freeze()].concat().into(), held))
    }

    /// Transfers the reservation of a complete body to its call.
    pub(super) fn memory(&self, held: Held, length: usize) -> BodyMemory {
        BodyMemory::new(held, length, &self.of_calls)
    }

    /// Extends `held` to cover a body of `length` bytes.
    async fn make_room(&self, held: &mut Held, length: usize) -> Result<(), Fault> {
        let begun = length.min(self.long_from);
        let parts = [
            (&self.begun, &mut held.begun, begun),
            (&self.long, &mut held.long, length - begun),
        ];
        for (room, known, bytes) in parts {
            let has = known.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
            let more = bytes.div_ceil(ROOM_UNIT_BYTES).saturating_sub(has);
            if more == 0 || held.last.is_some() {
                continue;
            }
            match self.room(room, more).await? {
                Room::Taken(taken) => match known {
                    Some(known) => known.merge(taken),
                    None => *known = Some(taken),
                },
                Room::Last(last) => held.last = Some(last),
            }
        }
        Ok(())
    }

    async fn room(&self, room: &Arc<Semaphore>, units: usize) -> Result<Room, Fault> {
        let units = u32::try_from(units).map_err(|_| Fault::TooLarge)?;
        if let Ok(taken) = Arc::clone(room).try_acquire_many_owned(units) {
            return Ok(Room::Taken(taken));
        }
        let _waiting = Waiting::begin(&self.waiting);
        let taken = tokio::select! {
            taken = Arc::clone(room).acquire_many_owned(units) => taken.map(Room::Taken),
            last = Arc::clone(&self.last).acquire_owned() => last.map(Room::Last),
        };
        // The semaphores are never closed.
        taken.map_err(|_| Fault::Broken)
    }

    /// Returns the output of `next`. Fails if the sender is too slow while other bodies wait for
    /// memory.
    async fn in_time<T>(
        &self,
        next: impl Future<Output = T>,
        pace: &mut Pace,
        length: usize,
    ) -> Result<T, Fault> {
        let mut next = pin!(next);
        loop {
            tokio::select! {
                output = next.as_mut() => return Ok(output),
                () = tokio::time::sleep_until(pace.end) => {}
            }
            let is_slow = length.saturating_sub(pace.length) < PACE_BYTES;
            if is_slow && self.waiting.load(Ordering::Relaxed) > 0 {
                return Err(Fault::Slow);
            }
            *pace = Pace::from(length);
        }
    }
}

enum Room {
    /// The requested permits.
    Taken(OwnedSemaphorePermit),
    /// The permission to exceed the budget.
    Last(OwnedSemaphorePermit),
}

/// The end of the current interval of `PACE_TIME`, in which a long body must grow by `PACE_BYTES`,
/// and the length of the body at the start of that interval.
struct Pace {
    end: Instant,
    length: usize,
}

impl Pace {
    fn from(length: usize) -> Self {
        let end = Instant::now() + PACE_TIME;
        Self { end, length }
    }
}

/// A guard that counts a body as waiting for memory.
struct Waiting<'b>(&'b AtomicUsize);

impl<'b> Waiting<'b> {
    fn begin(waiting: &'b AtomicUsize) -> Self {
        waiting.fetch_add(1, Ordering::Relaxed);
        Self(waiting)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
