//! Applies the shared store's transactions to the copy as they arrive on the [`Feed`]. A
//! transaction is applied only if it is the authentic successor of the copy's last commit.

use std::time::Duration;

use super::head::digest;
use super::{Fault, Replica, layout, locked};
use crate::shared::{Feed, Revision, SharedCommit, SharedError, scale_to_lease};

/// How long the feed may be silent while the shared store is known to be ahead.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);
/// After this many stalls in a row, the copy is reloaded: all its rows are compared with the shared
/// store.
const STALLS_MAX: u32 = 3;
/// The pause after a transient fault. `FAULT_PAUSE` follows any other fault.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const FAULT_PAUSE: Duration = Duration::from_secs(2);

/// Where the feed resumes.
struct Cursor {
    /// `None` if the copy must be reloaded first.
    revision: Option<Revision>,
    stalls: u32,
}

impl Replica {
    /// Keeps the copy up to date. The leader follows too: that is how it learns of a takeover.
    pub(super) async fn follow(&self) {
        let head = locked(&self.held).head.clone();
        let mut cursor = Cursor {
            revision: head.map(|head| head.previous_revision),
            stalls: 0,
        };
        loop {
            let result = match cursor.revision {
                Some(revision) => self.stream(self.shared.watch(revision), &mut cursor).await,
                None => self.reload().await.map(|revision| {
                    (cursor.revision, cursor.stalls) = (Some(revision), 0);
                }),
            };
            *locked(&self.lag) = result.clone().err();
            let pause = match result {
                Err(Fault::Empty) | Ok(()) => RETRY_PAUSE,
                Err(fault) if fault.is_transient() => RETRY_PAUSE,
                Err(_) => FAULT_PAUSE,
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Applies transactions until the feed must be replaced.
    async fn stream(&self, mut feed: Box<dyn Feed>, cursor: &mut Cursor) -> Result<(), Fault> {
        // The timeout is created outside the loop, so that a feed that delivers only the leader's
        // heartbeats, and no commits, still counts as stalled.
        let mut stall = Box::pin(self.stall());
        loop {
            let next = tokio::select! {
                biased;
                next = feed.next() => next,
                () = &mut stall => {
                    cursor.stalls += 1;
                    cursor.revision = cursor.revision.filter(|_| cursor.stalls < STALLS_MAX);
                    return Ok(());
                }
            };
            let commit = match next {
                Err(SharedError::Compacted) => {
                    cursor.revision = None;
                    return Ok(());
                }
                next => next?,
            };
            let revision = commit.revision;
            match self.apply_next(commit).await {
                Ok(()) => (cursor.revision, cursor.stalls) = (Some(revision), 0),
                Err(fault @ Fault::Copy(_)) => return Err(fault),
                // The transaction is not the authentic successor. Reloading the copy shows whether
                // the shared store itself is wrong, or only its feed.
                Err(_) => {
                    cursor.revision = None;
                    return Ok(());
                }
            }
            *locked(&self.lag) = None;
        }
    }

    /// Completes when the shared store is known to be ahead of the copy, and the copy has then
    /// applied no commit for [`STALL_TIMEOUT`], scaled to the lease.
    async fn stall(&self) {
        let mut confirmed = self.confirmed.subscribe();
        loop {
            let _ahead = confirmed.wait_for(|it| *it > self.index()).await.is_ok();
            let before = self.index();
            tokio::time::sleep(scale_to_lease(STALL_TIMEOUT, self.lease)).await;
            if self.index() == before && *confirmed.borrow() > before {
                return;
            }
        }
    }

    async fn apply_next(&self, commit: SharedCommit) -> Result<(), Fault> {
        let (mut writes, others): (Vec<_>, Vec<_>) =
            (commit.writes.into_iter()).partition(|(key, _)| key.starts_with(layout::ROWS));
        let Some((_, sealed)) = others.into_iter().find(|(key, _)| key == layout::HEAD) else {
            return Ok(self.note_foreign(writes)?);
        };
        let sealed = sealed.ok_or(Fault::Empty)?;
        let head = self.open_head(&sealed)?;
        let _writing = self.writing.lock().await;
        let own = self.progress().position;
        if head.position.index <= own.index {
            return Ok(());
        }
        if head.previous != own {
            return Err(Fault::Diverged);
        }
        if digest(&mut writes) != head.writes {
            return Err(Fault::Altered);
        }
        locked(&self.altered).forget(&writes);
        let rows = writes.iter().map(layout::decode).collect::<Option<_>>();
        let rows = rows.ok_or(Fault::Altered)?;
        Ok(self.apply(rows, (head, sealed), commit.revision).await?)
    }
}
