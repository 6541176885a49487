//! Audits the logins that tickets restore. Applications must be able to fail over while nothing can
//! be stored, so such a login does not wait for its event, which is retried instead.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_key_protocol::error::ErrorCode;

use crate::changes::{AuditEvent, Change, CommitQueue};

const TICKET_LOGIN: &str = "CN_TICKET_LOGIN";
/// The most events that wait for a retry. Identical ones count once.
const UNSTORED_MAX: usize = 1024;
/// Events wait while this many changes are queued, so that they do not crowd out those of users.
const BACKLOG_MAX: usize = 256;
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// A client checks the availability of other HSMs with short connections, each of which logs in.
const REPEAT_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Beyond this many recent logins, repeats are audited again.
const RECENT_MAX: usize = 1024;

/// An application, the name of its user, and whether its ticket was refused.
type Repeat = ([u8; 16], String, bool);

/// The name of a ticket's user, and the reason if the ticket was refused.
pub(crate) type TicketLogin = (String, Option<ErrorCode>);

/// The recent events, and those that could not be stored yet.
#[derive(Default)]
pub(crate) struct TicketLogins {
    /// Each with the time of its last attempt.
    unstored: Mutex<Vec<(TicketLogin, Instant)>>,
    has_unstored: AtomicBool,
    recent: Mutex<HashMap<Repeat, Instant>>,
}

impl TicketLogins {
    /// Returns whether `application` had no such login in the last hour, and then remembers it.
    pub(crate) fn is_new(&self, application: [u8; 16], login: &TicketLogin, now: Instant) -> bool {
        let (user, error) = login;
        let key = (application, user.clone(), error.is_some());
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent
            .get(&key)
            .is_some_and(|time| now.since(*time) < REPEAT_PAUSE)
        {
            return false;
        }
        if recent.len() >= RECENT_MAX {
            recent.clear();
        }
        recent.insert(key, now);
        true
    }

    pub(crate) fn audit(self: &Arc<Self>, changes: &CommitQueue, login: TicketLogin, now: Instant) {
        if changes.backlog() >= BACKLOG_MAX {
            return self.defer(login, now);
        }
        let (user, error) = login.clone();
        let event = AuditEvent {
            operation: TICKET_LOGIN,
            outcome: error.map_or(0, ErrorCode::number),
            user,
            subject: String::new(),
            object: 0,
            details: Default::default(),
        };
        let logins = Arc::clone(self);
        changes.submit(Change::audit(event, move |stored| {
            if stored.is_err() {
                logins.defer(login, now);
            }
        }));
    }

    /// Submits the events whose pause is over. It is cheap if there are none.
    pub(crate) fn retry(self: &Arc<Self>, changes: &CommitQueue, now: Instant) {
        if !self.has_unstored.load(Ordering::Relaxed) {
            return;
        }
        let mut unstored = self.unstored();
        let due: Vec<_> = unstored
            .extract_if(.., |(_, tried)| now.since(*tried) >= RETRY_PAUSE)
            .collect();
        self.has_unstored
            .store(!unstored.is_empty(), Ordering::Relaxed);
        drop(unstored);
        for (login, _) in due {
            self.audit(changes, login, now);
        }
    }

    fn defer(&self, login: TicketLogin, tried: Instant) {
        let mut unstored = self.unstored();
        if unstored.len() < UNSTORED_MAX && unstored.iter().all(|(other, _)| *other != login) {
            unstored.push((login, tried));
        }
        self.has_unstored.store(true, Ordering::Relaxed);
    }

    fn unstored(&self) -> MutexGuard<'_, Vec<(TicketLogin, Instant)>> {
        self.unstored.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
