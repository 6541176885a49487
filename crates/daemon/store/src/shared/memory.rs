//! A shared store in memory, for tests. It keeps its whole history, so that a test can compact it
//! or restore an earlier revision.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use tokio::sync::watch;

use super::{
    Feed, Revision, SHARED_BYTES_MAX, SHARED_WRITES_MAX, SharedCall, SharedCommit, SharedError,
    SharedPage, SharedRow, SharedStore, SharedTransaction, SharedUsage,
};

/// The quota that [`SharedStore::usage`] reports. It is not enforced.
const QUOTA_BYTES: u64 = 1 << 31;

/// A shared store in memory. Clones refer to the same store.
#[derive(Clone, Default)]
pub struct MemoryShared(Arc<watch::Sender<History>>);

#[derive(Default)]
struct History {
    /// The commit of revision `n` is at `n - 1`.
    commits: Vec<SharedCommit>,
    rows: Rows,
    compacted: Revision,
}

type Rows = BTreeMap<Vec<u8>, SharedRow>;

struct MemoryFeed {
    history: watch::Receiver<History>,
    after: Revision,
}

impl MemoryShared {
    /// Returns the last revision.
    pub fn revision(&self) -> Revision {
        self.0.borrow().revision()
    }

    /// Discards everything after `revision`, as restoring a snapshot does.
    pub fn restore(&self, revision: Revision) {
        self.0.send_modify(|history| {
            history.rows = history.rows_at(revision);
            history.commits.retain(|commit| commit.revision <= revision);
            history.compacted = revision;
        });
    }
}

impl History {
    fn revision(&self) -> Revision {
        self.commits.len() as u64
    }

    fn rows_at(&self, revision: Revision) -> Rows {
        let mut rows = Rows::new();
        for commit in self.commits.iter().take_while(|it| it.revision <= revision) {
            apply(&mut rows, commit);
        }
        rows
    }

    fn commit(&mut self, transaction: &SharedTransaction) -> Result<Option<Revision>, SharedError> {
        let writes = &transaction.writes;
        let sizes = writes.iter();
        let sizes = sizes.map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len));
        let distinct: BTreeMap<_, _> = writes.iter().cloned().collect();
        if writes.len() > SHARED_WRITES_MAX.min(distinct.len())
            || sizes.sum::<usize>() > SHARED_BYTES_MAX
        {
            let text = "the transaction is too large, or writes a key twice";
            return Err(SharedError::Rejected(text.to_owned()));
        }
        let guard = self.rows.get(&transaction.guard);
        if guard.map_or(0, |row| row.revision) != transaction.guard_revision {
            return Ok(None);
        }
        let effective = distinct.into_iter();
        let effective = effective.filter(|(key, to)| to.is_some() || self.rows.contains_key(key));
        let commit = SharedCommit {
            revision: self.revision() + 1,
            writes: effective.collect(),
        };
        apply(&mut self.rows, &commit);
        self.commits.push(commit);
        Ok(Some(self.revision()))
    }
}

fn apply(rows: &mut Rows, commit: &SharedCommit) {
    for (key, value) in commit.writes.iter().cloned() {
        let revision = commit.revision;
        match value {
            Some(value) => rows.insert(
                key.clone(),
                SharedRow {
                    key,
                    value,
                    revision,
                },
            ),
            None => rows.remove(&key),
        };
    }
}

impl SharedStore for MemoryShared {
    fn commit<'s>(
        &'s self,
        transaction: &'s SharedTransaction,
    ) -> SharedCall<'s, Option<Revision>> {
        let mut result = Ok(None);
        self.0
            .send_modify(|history| result = history.commit(transaction));
        Box::pin(ready(result))
    }

    fn confirm<'s>(&'s self, keys: &'s [&'s [u8]]) -> SharedCall<'s, SharedPage> {
        let history = self.0.borrow();
        let rows = keys.iter().filter_map(|key| history.rows.get(*key));
        Box::pin(ready(Ok(SharedPage {
            revision: history.revision(),
            rows: rows.cloned().collect(),
            more: false,
        })))
    }

    fn read<'s>(
        &'s self,
        from: &'s [u8],
        until: &'s [u8],
        revision: Revision,
        limit: usize,
    ) -> SharedCall<'s, SharedPage> {
        let history = self.0.borrow();
        let revision = match revision {
            0 => history.revision(),
            given => given,
        };
        if !(history.compacted..=history.revision()).contains(&revision) {
            return Box::pin(ready(Err(SharedError::Compacted)));
        }
        let rows = history.rows_at(revision).into_values();
        let mut rows = rows.filter(|row| (from..until).contains(&row.key.as_slice()));
        Box::pin(ready(Ok(SharedPage {
            revision,
            rows: rows.by_ref().take(limit).collect(),
            more: rows.next().is_some(),
        })))
    }

    fn watch(&self, revision: Revision) -> Box<dyn Feed> {
        Box::new(MemoryFeed {
            history: self.0.subscribe(),
            after: revision,
        })
    }

    fn compact(&self, revision: Revision) -> SharedCall<'_, ()> {
        self.0
            .send_modify(|history| history.compacted = history.compacted.max(revision));
        Box::pin(ready(Ok(())))
    }

    fn usage(&self) -> SharedCall<'_, SharedUsage> {
        let history = self.0.borrow();
        let sizes = history.rows.values().map(|row| row.value.len() as u64);
        Box::pin(ready(Ok(SharedUsage {
            used_bytes: sizes.sum(),
            quota_bytes: QUOTA_BYTES,
        })))
    }
}

impl Feed for MemoryFeed {
    fn next(&mut self) -> SharedCall<'_, SharedCommit> {
        Box::pin(async move {
            let after = self.after;
            let history = self.history.wait_for(|it| it.revision() > after).await;
            let history = history.map_err(|_| SharedError::Compacted)?;
            let next = usize::try_from(after).ok();
            let next = next.and_then(|next| history.commits.get(next));
            let next = next.filter(|next| next.revision >= history.compacted);
            let next = next.ok_or(SharedError::Compacted)?.clone();
            self.after = next.revision;
            Ok(next)
        })
    }
}
