//! The memory of the current request's body, which becomes part of a share before the call waits.
//!
//! A listener receives bodies in memory without shares, because it does not know their senders yet.
//! A call that kept that memory while it waited would keep other accounts' requests from arriving.

use std::cell::RefCell;
use std::sync::Arc;

use strongroom_workers::budget::{Budget, Reservation};

use super::{Party, Throttled};

/// A smaller body is not counted, because the rest of its request is larger.
const UNCOUNTED_BYTES_MAX: usize = 4 << 10;

tokio::task_local! {
    static BODY: RefCell<BodyMemory>;
}

/// The memory that a request's body takes.
pub struct BodyMemory {
    /// The listener's memory, until the body has an owner.
    room: Option<Box<dyn Send>>,
    uncounted_bytes: usize,
    budget: Arc<Budget<Party>>,
    reservations: Vec<Reservation<Party>>,
}

impl BodyMemory {
    /// Keeps the listener's `room` until the `bytes` are counted in `budget`.
    pub fn new(room: impl Send + 'static, bytes: usize, budget: &Arc<Budget<Party>>) -> Self {
        Self {
            room: Some(Box::new(room)),
            uncounted_bytes: bytes,
            budget: Arc::clone(budget),
            reservations: Vec::new(),
        }
    }

    fn assign(&mut self, party: Party) -> Result<(), Throttled> {
        if self.uncounted_bytes > UNCOUNTED_BYTES_MAX {
            let reservation = self.budget.take(party, self.uncounted_bytes);
            self.reservations.push(reservation.map_err(|_| Throttled)?);
            self.uncounted_bytes = 0;
        }
        self.room = None;
        Ok(())
    }
}

/// Runs `work`, which answers a request, and frees the memory of its body afterwards.
pub fn holding<F: Future>(memory: BodyMemory, work: F) -> impl Future<Output = F::Output> {
    BODY.scope(RefCell::new(memory), work)
}

/// Adds the size of the body's expanded or parsed form. The next [`assign`] counts it.
pub fn grow(bytes: usize) {
    let _ = BODY.try_with(|memory| memory.borrow_mut().uncounted_bytes += bytes);
}

/// Counts for `party` the part of the current request's body that has no owner. Every queue does this.
pub fn assign(party: Party) -> Result<(), Throttled> {
    BODY.try_with(|memory| memory.borrow_mut().assign(party))
        .unwrap_or(Ok(()))
}
