//! The data events of S3 requests that the server has *admitted*, that is, authorized for the S3
//! gateway, and whose outcome the gateway has yet to report.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::Instant;

/// The most requests that await their outcome. One gateway runs at most 512.
const REQUESTS_MAX: usize = 65_536;
/// After this time the events are written without an outcome, because the gateway may have crashed.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// How long a request stays known after its admission. The gateway can report its outcome until
/// then, so that a slow upload does not fail at its end.
const REPORT_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The part of a request that an event describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The request itself.
    Request,
    /// The read of a copy's source.
    CopySource,
    /// The object at this index in DeleteObjects.
    Deletion(usize),
}

/// The events of one request. A request that is admitted twice still has only one event for each
/// subject.
pub type Events<E> = BTreeMap<Subject, E>;

/// Too many requests await their outcome.
#[derive(Debug)]
pub struct Full;

/// Events by request ID.
pub struct PendingEvents<E>(Mutex<BTreeMap<String, (Instant, Events<E>)>>);

impl<E> PendingEvents<E> {
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Adds events to those of a request.
    pub fn add(&self, now: Instant, request_id: &str, events: Events<E>) -> Result<(), Full> {
        let mut requests = self.lock();
        if requests.len() >= REQUESTS_MAX {
            return Err(Full);
        }
        let (_, known) = requests
            .entry(request_id.to_owned())
            .or_insert((now, Events::new()));
        known.extend(events);
        Ok(())
    }

    /// Removes a request and returns its unwritten events, or `None` if it is unknown.
    pub fn take(&self, request_id: &str) -> Option<Events<E>> {
        self.lock().remove(request_id).map(|(_, events)| events)
    }

    /// Returns the events whose outcome is overdue.
    pub fn take_overdue(&self, now: Instant) -> Vec<E> {
        let mut overdue = Vec::new();
        self.lock().retain(|_, (admitted, events)| {
            let age = now.since(*admitted);
            if age >= OUTCOME_TIMEOUT {
                overdue.extend(std::mem::take(events).into_values());
            }
            age < REPORT_TIMEOUT
        });
        overdue
    }

    /// Takes the events of all requests. The requests stay known, so that a later report of their
    /// outcome succeeds.
    pub fn take_all(&self) -> Vec<E> {
        let mut all = Vec::new();
        for (_, events) in self.lock().values_mut() {
            all.extend(std::mem::take(events).into_values());
        }
        all
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Instant, Events<E>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Duration, Events, Instant, OUTCOME_TIMEOUT, PendingEvents, REPORT_TIMEOUT, Subject,
    };

    #[test]
    fn a_flush_releases_events_that_are_not_overdue() {
        let pending = PendingEvents::new();
        pending
            .add(
                Instant(Duration::ZERO),
                "a",
                [(Subject::Request, "put")].into(),
            )
            .unwrap();
        assert_eq!(pending.take_all(), ["put"]);
        assert_eq!(pending.take("a"), Some(Events::new()));
    }

    #[test]
    fn an_unreported_event_is_released_once() {
        let (pending, start) = (PendingEvents::new(), Instant(Duration::ZERO));
        for id in ["lost", "slow", "slow"] {
            pending
                .add(start, id, [(Subject::Request, id)].into())
                .unwrap();
        }
        assert!(pending.take_overdue(start).is_empty());
        assert_eq!(
            pending.take_overdue(Instant(OUTCOME_TIMEOUT)),
            ["lost", "slow"]
        );
        assert_eq!(pending.take("slow"), Some(Events::new()));
        assert!(pending.take_overdue(Instant(REPORT_TIMEOUT)).is_empty());
        assert_eq!(pending.take("lost"), None);
    }
}
