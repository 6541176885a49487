//! Ends the lockouts of a protected cluster. Anyone can send wrong passwords for all its admins,
//! after which nobody could unlock any user.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_key_protocol::application::ATTEMPTS_MAX;

use crate::attempts::UNLOCK_USER;
use crate::changes::{AuditEvent, Change, Edit};
use crate::records::{Identity, Record, Records, user_record};
use crate::users::User;

/// PCI DSS 4.0.1, requirement 8.3.4, asks for at least this duration.
const LOCKOUT_DURATION: Duration = Duration::from_mins(30);

/// When this HSM first saw each record of a locked user. Every counted attempt writes a new record,
/// so no HSM ends a lockout early, whichever one received the attempts.
#[derive(Default)]
pub(crate) struct Lockouts(Mutex<BTreeMap<Identity, Instant>>);

impl Lockouts {
    /// Notes the lockouts in `records`, and returns the changes that end those that are due. If such
    /// a change fails, its lockout begins again.
    pub(crate) fn end_due(&self, records: &Records, now: Instant) -> Vec<Change> {
        let mut first_seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (earlier, mut changes) = (std::mem::take(&mut *first_seen), Vec::new());
        // A custom key store never uses the last attempt, so it is locked out one failure earlier.
        let is_locked = |user: &&Arc<User>| user.attempts >= ATTEMPTS_MAX - 1;
        for user in records.users_after(0).into_iter().filter(is_locked) {
            let Some(identity) = records.identity(user_record(user.index)) else {
                continue;
            };
            let since = earlier.get(identity).copied().unwrap_or(now);
            if now.since(since) < LOCKOUT_DURATION {
                first_seen.insert(*identity, since);
            } else {
                changes.push(unlock(records, user));
            }
        }
        changes
    }
}

fn unlock(records: &Records, user: &User) -> Change {
    let event = AuditEvent {
        operation: UNLOCK_USER,
        outcome: 0,
        user: String::new(),
        subject: user.name.clone(),
        object: 0,
        details: Default::default(),
    };
    let unlocked = Record::User(Arc::new(user.with_attempts(0)));
    Change {
        edits: vec![Edit::put(records, unlocked)],
        ..Change::audit(event, |_| {})
    }
}
