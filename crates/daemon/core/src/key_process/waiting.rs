//! The pending calls of one connection. Each occupies a reusable slot of a table, so that a call
//! allocates no memory of its own.

use std::task::{Context, Poll, Waker};

use tokio::time::Instant;

/// The most calls that may wait for their reply at one time.
pub const CALLS_WAITING_MAX: usize = 1 << PLACE_BITS;
/// The number of low bits of a call's id that hold its slot index. The higher bits hold its
/// sequence number.
const PLACE_BITS: u32 = 12;

/// The pending calls, by id. Ids are never reused, so the reply to a cancelled call cannot reach
/// another call.
#[derive(Default)]
pub(super) struct Waiting {
    places: Vec<Place>,
    free: Vec<usize>,
    begun: u64,
    ended: bool,
}

struct Place {
    id: u64,
    since: Instant,
    state: State,
}

enum State {
    Free,
    Waiting(Option<Waker>),
    Answered(Reply),
}

/// The raw reply of the key process.
#[derive(Default)]
pub struct Reply {
    pub(super) status: u16,
    pub(super) body: Vec<u8>,
}

/// The reason why a call cannot begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refused {
    /// Too many calls are waiting.
    Full,
    /// The connection has ended.
    Ended,
}

impl Waiting {
    /// Registers a call, and returns its id.
    pub(super) fn begin(&mut self, since: Instant) -> Result<u64, Refused> {
        if self.ended {
            return Err(Refused::Ended);
        }
        let index = match self.free.pop() {
            Some(index) => index,
            None => self.add_place(since)?,
        };
        self.begun += 1;
        let id = self.begun << PLACE_BITS | index as u64;
        let state = State::Waiting(None);
        if let Some(place) = self.places.get_mut(index) {
            *place = Place { id, since, state };
        }
        Ok(id)
    }

    fn add_place(&mut self, since: Instant) -> Result<usize, Refused> {
        let index = self.places.len();
        if index >= CALLS_WAITING_MAX {
            return Err(Refused::Full);
        }
        self.places.push(Place {
            id: 0,
            since,
            state: State::Free,
        });
        Ok(index)
    }

    /// Polls for the reply to call `id`. `None` means that no reply will arrive.
    pub(super) fn poll(&mut self, id: u64, context: &Context<'_>) -> Poll<Option<Reply>> {
        let Some(place) = self.place(id) else {
            return Poll::Ready(None);
        };
        match &mut place.state {
            State::Waiting(waker) => {
                if !waker
                    .as_ref()
                    .is_some_and(|waker| waker.will_wake(context.waker()))
                {
                    *waker = Some(context.waker().clone());
                }
                Poll::Pending
            }
            State::Free | State::Answered(_) => Poll::Ready(self.leave(id)),
        }
    }

    /// Stores the reply to call `id`, and returns the call's start time and waker. Returns `None`
    /// if the call is no longer waiting.
    pub(super) fn answer(&mut self, id: u64, reply: Reply) -> Option<(Instant, Option<Waker>)> {
        let place = self.place(id)?;
        let State::Waiting(waker) = &mut place.state else {
            return None;
        };
        let waker = waker.take();
        place.state = State::Answered(reply);
        Some((place.since, waker))
    }

    /// Frees the slot of call `id`, and returns its reply if that has arrived.
    pub(super) fn leave(&mut self, id: u64) -> Option<Reply> {
        let place = self.place(id)?;
        let state = std::mem::replace(&mut place.state, State::Free);
        place.id = 0;
        self.free.push(index(id));
        match state {
            State::Answered(reply) => Some(reply),
            State::Free | State::Waiting(_) => None,
        }
    }

    /// Marks the connection as ended, and returns the wakers of all waiting calls.
    pub(super) fn end(&mut self) -> Vec<Waker> {
        self.ended = true;
        let places = std::mem::take(&mut self.places);
        self.free.clear();
        let wakers = places.into_iter().filter_map(|place| match place.state {
            State::Waiting(waker) => waker,
            State::Free | State::Answered(_) => None,
        });
        wakers.collect()
    }

    /// Returns the number of calls without a reply.
    pub(super) fn count(&self) -> usize {
        self.unanswered().count()
    }

    /// Returns the number of calls that have begun so far.
    pub(super) fn begun(&self) -> u64 {
        self.begun
    }

    /// Returns whether any of the first `begun` calls has no reply.
    pub(super) fn any_of_first(&self, begun: u64) -> bool {
        self.unanswered()
            .any(|place| place.id >> PLACE_BITS <= begun)
    }

    fn unanswered(&self) -> impl Iterator<Item = &Place> {
        let places = self.places.iter();
        places.filter(|place| matches!(place.state, State::Waiting(_)))
    }

    fn place(&mut self, id: u64) -> Option<&mut Place> {
        let place = self.places.get_mut(index(id))?;
        (place.id == id).then_some(place)
    }
}

/// Returns the slot index of call `id`.
fn index(id: u64) -> usize {
    let index = id & ((1 << PLACE_BITS) - 1);
    usize::try_from(index).unwrap_or(CALLS_WAITING_MAX)
}

#[cfg(test)]
mod tests;
