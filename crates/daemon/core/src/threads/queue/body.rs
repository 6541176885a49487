//! Accounts for the memory of the current request's body, which is charged to a party, usually the
//! caller's account, before the call waits.
//!
//! A listener receives bodies into memory that all clients share, because it does not know their
//! senders yet. A call that kept that memory while it waited would block the requests of other
//! accounts.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use strongroom_workers::budget::{Budget, Reservation};

use super::{Party, Resource, Throttled};

/// A body up to this size is not counted, because the other memory of its request exceeds it.
pub const UNCOUNTED_BYTES_MAX: usize = 4 << 10;

tokio::task_local! {
    static BODY: RefCell<BodyMemory>;
}

/// The memory budget for request bodies. The owner `None` is charged for bodies that must be parsed
/// before their signature can be verified.
pub type BodyBudget = Budget<Option<Party>>;

/// The memory that a request's body takes.
pub struct BodyMemory {
    /// The listener's memory reservation, which is held until the body is charged to a party.
    room: Option<Box<dyn Send>>,
    /// The bytes that are not yet charged to a party.
    unowned_bytes: usize,
    budget: Arc<BodyBudget>,
    unverified: Option<Reservation<Option<Party>>>,
    owned: Vec<Reservation<Option<Party>>>,
}

impl BodyMemory {
    /// Creates the memory of a body of `bytes`. The listener's reservation `room` is kept until
    /// those bytes are charged to a party in `budget`.
    pub fn new(room: impl Send + 'static, bytes: usize, budget: &Arc<BodyBudget>) -> Self {
        Self {
            room: Some(Box::new(room)),
            unowned_bytes: bytes,
            budget: Arc::clone(budget),
            unverified: None,
            owned: Vec::new(),
        }
    }

    fn hold_unverified(&mut self, bytes: usize) -> Result<(), Throttled> {
        self.unverified = self.take(None, bytes)?;
        Ok(())
    }

    fn assign(&mut self, party: Party) -> Result<(), Throttled> {
        self.unverified = None;
        let reservation = self.take(Some(party), self.unowned_bytes)?;
        self.owned.extend(reservation);
        (self.room, self.unowned_bytes) = (None, 0);
        Ok(())
    }

    fn take(
        &self,
        owner: Option<Party>,
        bytes: usize,
    ) -> Result<Option<Reservation<Option<Party>>>, Throttled> {
        let taken = (bytes > UNCOUNTED_BYTES_MAX).then(|| self.budget.take(owner, bytes));
        taken.transpose().map_err(|_| {
            Resource::Workers.counters().throttled.fetch_add(1, Relaxed);
            Throttled
        })
    }
}

/// Runs `work`, which answers a request, and frees the memory of its body afterwards.
pub fn holding<F: Future>(memory: BodyMemory, work: F) -> impl Future<Output = F::Output> {
    BODY.scope(RefCell::new(memory), work)
}

/// Adds the size of the body's expanded or parsed form, which the next [`assign`] charges.
///
/// Until `assign` has succeeded, no limit covers this memory. Therefore await nothing between this
/// call and `assign`, or after `assign` has failed.
pub fn grow(bytes: usize) {
    let _ = BODY.try_with(|memory| memory.borrow_mut().unowned_bytes += bytes);
}

/// Charges the `bytes` of a parsed body to the owner `None`, until the next [`assign`]. This is for
/// a body that contains its own signature, so that its sender is unknown when it is parsed.
pub fn hold_unverified(bytes: usize) -> Result<(), Throttled> {
    BODY.try_with(|memory| memory.borrow_mut().hold_unverified(bytes))
        .unwrap_or(Ok(()))
}

/// Charges the uncharged part of the current request's body to `party`. Every queue calls this.
pub fn assign(party: Party) -> Result<(), Throttled> {
    BODY.try_with(|memory| memory.borrow_mut().assign(party))
        .unwrap_or(Ok(()))
}
