//! The memory of the current request's body, which becomes part of a share before the call waits.
//!
//! A listener receives bodies in memory without shares, because it does not know their senders yet.
//! A call that kept that memory while it waited would keep other accounts' requests from arriving.

use std::cell::RefCell;
use std::sync::Arc;

use strongroom_workers::budget::{Budget, Reservation};

use super::{Party, Throttled};

tokio::task_local! {
    static BODY: RefCell<Option<BodyMemory>>;
}

/// The memory that a request's body takes.
pub struct BodyMemory(Holder);

enum Holder {
    Listener {
        _room: Box<dyn Send>,
        bytes: usize,
        budget: Arc<Budget<Party>>,
    },
    Party {
        _reservation: Reservation<Party>,
    },
}

impl BodyMemory {
    /// Keeps the listener's `room` until the `bytes` are counted in `budget`.
    pub fn new(room: impl Send + 'static, bytes: usize, budget: &Arc<Budget<Party>>) -> Self {
        Self(Holder::Listener {
            _room: Box::new(room),
            bytes,
            budget: Arc::clone(budget),
        })
    }
}

/// Runs `work`, which answers a request, and frees the memory of its body afterwards.
pub fn holding<F: Future>(memory: Option<BodyMemory>, work: F) -> impl Future<Output = F::Output> {
    BODY.scope(RefCell::new(memory), work)
}

/// Counts the current request's body for `party`, unless it has an owner. Every queue does this.
pub fn assign(party: Party) -> Result<(), Throttled> {
    let assigned = BODY.try_with(|memory| {
        if let Some(BodyMemory(holder)) = &mut *memory.borrow_mut()
            && let Holder::Listener { bytes, budget, .. } = holder
        {
            let reservation = budget.take(party, *bytes).map_err(|_| Throttled)?;
            *holder = Holder::Party {
                _reservation: reservation,
            };
        }
        Ok(())
    });
    assigned.unwrap_or(Ok(()))
}
