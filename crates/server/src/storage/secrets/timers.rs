//! The secrets of all accounts that need attention, by time. The view says when to look at a
//! secret; its record says what to do.

use std::collections::{BTreeSet, HashMap};

use strongroom_base::UnixMillis;
use strongroom_store::Cursor;

use super::SecretName;
use crate::failure::Failure;
use crate::storage::records::secrets::SecretTimerRecord;
use crate::storage::repository::Repository;
use crate::storage::scan::Listed;
use crate::storage::views::View;

/// The timers of secrets.
#[derive(Default)]
pub(crate) struct SecretTimers {
    by_time: BTreeSet<(UnixMillis, SecretName)>,
    by_name: HashMap<SecretName, UnixMillis>,
}

impl SecretTimers {
    /// Returns the secrets that are due at `now`, the longest overdue first.
    pub(crate) fn due(&self, now: UnixMillis) -> impl Iterator<Item = &SecretName> {
        let due = self.by_time.iter().take_while(move |(due, _)| *due <= now);
        due.map(|(_, name)| name)
    }
}

impl View for SecretTimers {
    type Scope = ();
    type Id = SecretName;
    type Record = SecretTimerRecord;

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretTimerRecord>, Failure> {
        records.list_secret_timers(after, limit)
    }

    fn read(
        records: &Repository,
        (): &(),
        name: &SecretName,
    ) -> Result<Option<SecretTimerRecord>, Failure> {
        Ok(records.secret_timer(name)?.map(|stored| stored.record))
    }

    fn insert(&mut self, timer: SecretTimerRecord) {
        let name = SecretName::at(&(timer.account, timer.region), &timer.name);
        self.by_time.insert((timer.due.into(), name.clone()));
        self.by_name.insert(name, timer.due.into());
    }

    fn remove(&mut self, name: &SecretName) {
        if let Some((name, due)) = self.by_name.remove_entry(name) {
            self.by_time.remove(&(due, name));
        }
    }
}
