//! Waits for the work that is already running. Unlike a writer that waits for a read-write lock,
//! the waiter does not delay work that begins later.

use std::collections::BTreeSet;

use tokio::sync::watch;

/// The work that has begun and not ended.
#[derive(Default)]
pub(crate) struct InFlight(watch::Sender<Numbers>);

#[derive(Default)]
struct Numbers {
    next: u64,
    running: BTreeSet<u64>,
}

/// Work that is in flight until this is dropped.
#[must_use]
pub struct Entry<'f> {
    in_flight: &'f InFlight,
    number: u64,
}

impl InFlight {
    pub(crate) fn enter(&self) -> Entry<'_> {
        let mut number = 0;
        self.0.send_modify(|numbers| {
            number = numbers.next;
            numbers.next += 1;
            numbers.running.insert(number);
        });
        Entry {
            in_flight: self,
            number,
        }
    }

    /// Waits until the work that has already begun has ended.
    pub(crate) async fn wait_for_earlier(&self) {
        let mut receiver = self.0.subscribe();
        let next = receiver.borrow().next;
        let ended = receiver.wait_for(|numbers| numbers.running.range(..next).next().is_none());
        // Waiting fails only if the sender is dropped, and `self` owns the sender.
        drop(ended.await);
    }
}

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        self.in_flight
            .0
            .send_if_modified(|numbers| numbers.running.remove(&self.number));
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::InFlight;

    #[test]
    fn a_waiter_waits_for_all_earlier_work_and_no_later_work() {
        let (work, mut context) = (InFlight::default(), Context::from_waker(Waker::noop()));
        let (first, second) = (work.enter(), work.enter());
        let mut waiting = pin!(work.wait_for_earlier());
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        let _later = work.enter();
        drop(first);
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        drop(second);
        assert!(waiting.poll(&mut context).is_ready());
    }
}
