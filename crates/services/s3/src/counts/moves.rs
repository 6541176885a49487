//! Decides which gateway moves the objects of a bucket to another key, and for how long.
//!
//! INVARIANT: a move runs with the permissions of its caller, and ends [`LEASE`] after that caller
//! has last asked for it.

use std::collections::BTreeMap;
use std::time::Duration;

use strongroom_aws::s3::moving::{MoveEnd, MoveTask};
use strongroom_base::Instant;

/// How long a move goes on without a call of its caller.
const LEASE: Duration = Duration::from_secs(15);
/// The most moves of one account, whether they run or wait.
const ACCOUNT_MOVES_MAX: usize = 64;
/// The most moves that one gateway runs at a time, in all and for one account.
const RUNNING_MAX: usize = 4;
const ACCOUNT_RUNNING_MAX: usize = 2;

/// The moves, by the ID of their task. `C` is what the service keeps of a caller.
pub(crate) struct Moves<C>(BTreeMap<String, Entry<C>>);

struct Entry<C> {
    task: MoveTask,
    /// Distinguishes the credentials of callers, who do not share a move.
    credentials: String,
    caller: C,
    renewed: Instant,
    gateway: Option<String>,
    /// The number of moved versions that the caller has not been told yet.
    moved: u64,
    end: Option<MoveEnd>,
}

/// The account has [`ACCOUNT_MOVES_MAX`] moves.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TooMany;

impl<C> Default for Moves<C> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<C: Clone> Moves<C> {
    /// Begins `task`, or extends the same move of the same caller. Returns the ID of the move.
    pub(crate) fn renew(
        &mut self,
        now: Instant,
        task: MoveTask,
        (credentials, caller): (String, C),
    ) -> Result<String, TooMany> {
        self.expire(now);
        let is_same = |entry: &&mut Entry<C>| {
            let known = &entry.task;
            entry.credentials == credentials
                && known.bucket.id == task.bucket.id
                && (&known.source, &known.destination) == (&task.source, &task.destination)
        };
        if let Some(entry) = self.0.values_mut().find(is_same) {
            (entry.caller, entry.renewed) = (caller, now);
            return Ok(entry.task.id.clone());
        }
        let accounts = self.0.values().map(|entry| &entry.task.bucket.account);
        if accounts.filter(|it| **it == task.bucket.account).count() >= ACCOUNT_MOVES_MAX {
            return Err(TooMany);
        }
        let id = task.id.clone();
        let entry = Entry {
            task,
            credentials,
            caller,
            renewed: now,
            gateway: None,
            moved: 0,
            end: None,
        };
        self.0.insert(id.clone(), entry);
        Ok(id)
    }

    /// Returns all moves that `gateway` is to run, which include those of gateways that have stopped.
    pub(super) fn assign(
        &mut self,
        now: Instant,
        gateway: &str,
        is_running: impl Fn(&str) -> bool,
    ) -> Vec<MoveTask> {
        self.expire(now);
        let (mut tasks, mut waiting) = (Vec::new(), Vec::new());
        for entry in self.0.values_mut().filter(|entry| entry.end.is_none()) {
            match entry.gateway.as_deref() {
                Some(own) if own == gateway => tasks.push(entry.task.clone()),
                Some(other) if is_running(other) => {}
                _ => waiting.push(entry),
            }
        }
        for entry in waiting {
            let account = &entry.task.bucket.account;
            let of_account = tasks.iter().filter(|it| it.bucket.account == *account);
            if tasks.len() < RUNNING_MAX && of_account.count() < ACCOUNT_RUNNING_MAX {
                entry.gateway = Some(gateway.to_owned());
                tasks.push(entry.task.clone());
            }
        }
        tasks
    }

    /// Returns a move that is still wanted, and its caller.
    pub(crate) fn find(&mut self, now: Instant, id: &str) -> Option<(MoveTask, C)> {
        self.expire(now);
        let entry = self.0.get(id).filter(|entry| entry.end.is_none())?;
        Some((entry.task.clone(), entry.caller.clone()))
    }

    /// Takes a gateway's report. Returns the task, unless it has ended before.
    pub(super) fn report(
        &mut self,
        id: &str,
        moved: u64,
        end: Option<MoveEnd>,
    ) -> Option<&MoveTask> {
        let entry = self.0.get_mut(id).filter(|entry| entry.end.is_none())?;
        (entry.moved, entry.end) = (entry.moved.saturating_add(moved), end);
        Some(&entry.task)
    }

    pub(crate) fn has_ended(&self, id: &str) -> bool {
        self.0.get(id).is_some_and(|entry| entry.end.is_some())
    }

    /// Returns the number of versions moved since the last call, and the end, which removes the move.
    pub(crate) fn collect(&mut self, id: &str) -> (u64, Option<MoveEnd>) {
        let Some(entry) = self.0.get_mut(id) else {
            return (0, None);
        };
        let moved = std::mem::take(&mut entry.moved);
        match &entry.end {
            // A refusal carries no number, so it follows in the next result.
            Some(end) if moved == 0 || *end == MoveEnd::default() => {
                (moved, self.0.remove(id).and_then(|entry| entry.end))
            }
            _ => (moved, None),
        }
    }

    fn expire(&mut self, now: Instant) {
        self.0.retain(|_, entry| now.since(entry.renewed) < LEASE);
    }
}

#[cfg(test)]
mod tests;
