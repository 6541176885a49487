//! The queue in front of every resource that accounts share (docs/design/fairness.md).
//!
//! A *turn* is one call's use of the resource. A [`Party`] is the owner of a fair share, usually an
//! account. The queue lets a limited number of turns run at once, and gives the next turn to the
//! party that has used the resource least. While accounts compete, the queue *narrows*: it lowers
//! that number, which shortens waits. Waiting is cancel-safe.
//!
//! A turn at a shared resource is never returned to the caller: the queue or the call's [`scope`]
//! keeps it. A caller therefore cannot hold the turn, and block other parties, while it waits for
//! something else.

pub mod body;
mod resource;
mod shares;

use std::future::poll_fn;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{Instant, timeout};

use super::abandonment::is_abandoned;
use super::scope;
use super::sharded::locked;

use resource::Limits;
pub use resource::{Counters, Resource, SLOW_WAIT_MAX, WAIT_MAX};
pub use shares::Party;
use shares::{Capacity, Shares};

/// The maximum number of calls of one party in one queue. Further calls are refused at once.
pub const BACKLOG_MAX: usize = 4096;
/// How long a queue stays narrowed. It narrows when a party without calls in the queue arrives, and
/// a competing party has more calls there than the `narrow` limit.
const NARROW_TIME: Duration = Duration::from_secs(5);

/// A fair queue. Clones refer to the same queue.
#[derive(Clone)]
pub struct Queue(Arc<Inner>);

/// Limits the concurrent calls of each party. Each party has its own slots, so a call that holds a
/// [`Place`] blocks no other party, and may wait for anything.
pub(crate) struct PartyLimit(Queue);

/// A place within a [`PartyLimit`], until it is dropped.
pub(crate) struct Place {
    _turn: QueueTurn,
}

/// A turn, which ends when it is dropped.
pub(super) struct QueueTurn {
    queue: Queue,
    party: Party,
    /// The turn's ticket in the waiting line. It is cleared once the call has seen its turn start.
    ticket: Option<u64>,
    /// When the wait began or, once the turn has started, when the turn began.
    since: Instant,
    is_measured: bool,
    has_waited: bool,
}

/// The call gets no turn, because its party has too many calls in the queue or because its client
/// has disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Throttled;

/// Aligned so that the queues of different workers share no cache line.
#[repr(align(128))]
struct Inner {
    resource: Resource,
    limits: Limits,
    created: Instant,
    /// When the `narrow` limit ends, in microseconds since `created`.
    narrow_until: Arc<AtomicU64>,
    shares: Mutex<Shares>,
}

impl Queue {
    /// Creates an empty queue with the limits of `resource`.
    pub fn new(resource: Resource) -> Self {
        Self(Arc::new(Inner {
            resource,
            limits: resource.limits(),
            created: Instant::now(),
            narrow_until: Arc::default(),
            shares: Mutex::default(),
        }))
    }

    /// Creates another queue for the same resource. Whenever either queue narrows, so does the
    /// other.
    pub(crate) fn sibling(&self) -> Self {
        Self(Arc::new(Inner {
            narrow_until: Arc::clone(&self.0.narrow_until),
            shares: Mutex::default(),
            ..*self.0
        }))
    }

    /// Waits for a turn and hands it to the call's [`scope`]. The scope ends the turn as soon as
    /// the call waits for anything but this resource, so await the work on the resource next.
    /// Returns whether the call had to wait, in which case records may have changed.
    ///
    /// Without a `cost`, the party is charged for the duration of the turn.
    pub async fn wait(&self, cost: Option<Duration>) -> Result<bool, Throttled> {
        let turn = self.turn_of(scope::party(), cost).await?;
        let has_waited = turn.has_waited;
        scope::hold(turn);
        Ok(has_waited)
    }

    /// Runs `exchange`, one request to the resource, in a turn. Only the code that talks to the
    /// resource calls this, so that `exchange` waits for nothing else.
    pub async fn run<F: Future>(&self, exchange: F) -> Result<F::Output, Throttled> {
        let _turn = self.turn_of(scope::party(), None).await?;
        Ok(exchange.await)
    }

    /// As [`Self::run`], for a step that must not be refused.
    pub async fn run_assured<F: Future>(&self, exchange: F) -> F::Output {
        let _turn = self.assured_turn().await;
        exchange.await
    }

    /// Runs `work` on a blocking thread in a turn of `party`. The turn lasts until `work` ends,
    /// even if the returned future is dropped.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        party: Party,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Result<T, JoinError>, Throttled> {
        let turn = self.turn_of(party, None).await?;
        let running = spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        Ok(running.await)
    }

    async fn turn_of(&self, party: Party, cost: Option<Duration>) -> Result<QueueTurn, Throttled> {
        if body::assign(party).is_err() && may_refuse(party) {
            return Err(Throttled);
        }
        let (mut turn, backlog) = self.enter(party, cost);
        if turn.has_waited {
            // Boxed, so that its timer does not enlarge the future of every call.
            Box::pin(turn.start_or_refuse(backlog)).await?;
        }
        Ok(turn)
    }

    /// Waits for a turn that is never refused. [`Party::Server`] needs none.
    pub(super) async fn assured_turn(&self) -> Option<QueueTurn> {
        let party = scope::party();
        if party == Party::Server {
            return None;
        }
        let (mut turn, _) = self.enter(party, None);
        turn.start(|| false).await;
        Some(turn)
    }

    /// Joins the queue. Returns a turn that may not have started yet, and the number of calls that
    /// the party already had in the queue.
    fn enter(&self, party: Party, cost: Option<Duration>) -> (QueueTurn, usize) {
        let (inner, now) = (&*self.0, Instant::now());
        let mut shares = locked(&inner.shares);
        let backlog = shares.calls_of(party);
        if backlog == 0 && shares.has_busy_competitor(party, inner.limits.narrow) {
            inner
                .narrow_until
                .store(micros(now + NARROW_TIME - inner.created), Relaxed);
        }
        let capacity = inner.capacity(now);
        let ticket = shares.enter(party, cost, capacity);
        let wakers = shares.dispatch(capacity);
        let ticket = ticket.filter(|ticket| shares.waker(party, *ticket).is_some());
        drop(shares);
        wakers.into_iter().for_each(Waker::wake);
        if ticket.is_some() {
            inner.resource.counters().waiting.fetch_add(1, Relaxed);
        }
        // Release the previous turn only after queueing, so that a call that finishes one part of
        // its work competes for the next turn.
        scope::release();
        let turn = QueueTurn {
            queue: self.clone(),
            party,
            ticket,
            since: now,
            is_measured: cost.is_none(),
            has_waited: ticket.is_some(),
        };
        (turn, backlog)
    }
}

impl PartyLimit {
    pub(crate) fn new(resource: Resource) -> Self {
        Self(Queue::new(resource))
    }

    /// Waits for a place for the current call.
    pub(crate) async fn admit(&self) -> Result<Place, Throttled> {
        let turn = self.0.turn_of(scope::party(), None).await?;
        Ok(Place { _turn: turn })
    }
}

impl Inner {
    fn capacity(&self, now: Instant) -> Capacity {
        let until = self.narrow_until.load(Relaxed);
        let slots = match until > 0 && micros(now - self.created) < until {
            true => self.limits.narrow,
            false => self.limits.wide,
        };
        // The reserve is a number of extra turns for parties that have no running turn. Just after
        // the queue has narrowed, up to `wide` turns are still running. Enlarge the reserve by the
        // number of slots that narrowing has removed, so that those turns do not use it up.
        let reserve = match self.limits.reserve {
            0 => 0,
            reserve => reserve + self.limits.wide - slots,
        };
        Capacity {
            slots,
            reserve,
            is_per_party: self.limits.is_per_party,
        }
    }
}

impl QueueTurn {
    pub(super) fn resource(&self) -> Resource {
        self.queue.0.resource
    }

    async fn start_or_refuse(&mut self, backlog: usize) -> Result<(), Throttled> {
        let (limits, counters) = (self.queue.0.limits, self.resource().counters());
        let may_refuse = may_refuse(self.party);
        let may_drop = may_refuse && !self.party.is_urgent();
        let starting = self.start(move || may_drop && is_abandoned());
        // INVARIANT: a call is throttled only if its own party's calls would fill every slot of the
        // narrowed queue.
        let is_started = if !may_refuse || backlog < limits.narrow {
            Some(starting.await)
        } else if backlog < BACKLOG_MAX {
            timeout(limits.wait_max, starting).await.ok()
        } else {
            None
        };
        let refusals = match is_started {
            Some(true) => return Ok(()),
            Some(false) => &counters.abandoned,
            None => &counters.throttled,
        };
        refusals.fetch_add(1, Relaxed);
        Err(Throttled)
    }

    /// Waits until the turn starts. Returns false if it finds `is_unwanted` true before that.
    async fn start(&mut self, is_unwanted: impl Fn() -> bool) -> bool {
        poll_fn(move |context| {
            let Some(ticket) = self.ticket else {
                return Poll::Ready(true);
            };
            if is_unwanted() {
                return Poll::Ready(false);
            }
            if let Some(waker) = locked(&self.queue.0.shares).waker(self.party, ticket) {
                *waker = Some(context.waker().clone());
                return Poll::Pending;
            }
            self.end_wait(Instant::now());
            Poll::Ready(true)
        })
        .await
    }

    fn end_wait(&mut self, now: Instant) -> Option<u64> {
        let ticket = self.ticket.take()?;
        let counters = self.resource().counters();
        counters.waiting.fetch_sub(1, Relaxed);
        counters.waits.fetch_add(1, Relaxed);
        counters
            .wait_micros
            .fetch_add(micros(now - self.since), Relaxed);
        self.since = now;
        Some(ticket)
    }
}

impl Drop for QueueTurn {
    fn drop(&mut self) {
        let now = Instant::now();
        let ticket = self.end_wait(now);
        let measured = match self.is_measured {
            true => now - self.since,
            false => Duration::ZERO,
        };
        let mut shares = locked(&self.queue.0.shares);
        shares.leave(self.party, ticket, measured);
        let wakers = shares.dispatch(self.queue.0.capacity(now));
        // Unlock before waking. Waking a task of a stopped runtime drops the task and its turns,
        // and dropping a turn takes this lock.
        drop(shares);
        wakers.into_iter().for_each(Waker::wake);
    }
}

pub(crate) fn may_refuse(party: Party) -> bool {
    party != Party::Server && !scope::has_committed()
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
