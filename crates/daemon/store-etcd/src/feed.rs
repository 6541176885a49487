//! The feed of transactions: an etcd watch that resumes at the next member after a failure, and
//! never delivers part of a transaction.

use std::convert::Infallible;
use std::mem;
use std::sync::Arc;

use strongroom_store::{Feed, Revision, SharedCall, SharedCommit, SharedError};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::failure::{Failure, Failures, quote};
use crate::grpc::{Responses, ended};
use crate::keys::{Keys, from_wire, to_wire};
use crate::members::{Attempt, Members, within};
use crate::messages::{
    EVENT_DELETE, Event, Range, WATCH_PATH, WatchCreate, WatchRequest, WatchResponse,
};

/// Transactions that wait for the reader. Beyond them, HTTP/2 flow control holds etcd back.
const QUEUED_COMMITS_MAX: usize = 16;
/// A larger transaction was not written by a node.
const COMMIT_BYTES_MAX: usize = 32 << 20;

type Item = Result<SharedCommit, SharedError>;

/// A task runs the watch, so that a dropped [`Feed::next`] loses nothing.
pub(crate) struct EtcdFeed {
    unstarted: Option<Watcher>,
    /// Aborts the task when the feed is dropped.
    task: JoinSet<()>,
    commits: mpsc::Receiver<Item>,
}

struct Watcher {
    members: Arc<Members>,
    keys: Keys,
    /// The last revision that was delivered.
    revision: Revision,
    commits: mpsc::Sender<Item>,
}

impl EtcdFeed {
    pub(crate) fn new(members: Arc<Members>, keys: Keys, revision: Revision) -> Self {
        let (sender, commits) = mpsc::channel(QUEUED_COMMITS_MAX);
        let watcher = Watcher {
            members,
            keys,
            revision,
            commits: sender,
        };
        Self {
            unstarted: Some(watcher),
            task: JoinSet::new(),
            commits,
        }
    }
}

impl Feed for EtcdFeed {
    fn next(&mut self) -> SharedCall<'_, SharedCommit> {
        Box::pin(async {
            if let Some(watcher) = self.unstarted.take() {
                self.task.spawn(watcher.run());
            }
            let closed = || Err(SharedError::Unavailable("the feed has ended".to_owned()));
            self.commits.recv().await.unwrap_or_else(closed)
        })
    }
}

impl Watcher {
    /// Watches until all members in a row have failed without delivering anything.
    async fn run(mut self) {
        let failures = loop {
            let start = self.revision;
            let failures = self.follow_each_member().await;
            if self.revision == start || failures.last().is_some_and(Failure::is_final) {
                break failures;
            }
        };
        let _feed_dropped = self.commits.send(Err(failures.into())).await;
    }

    async fn follow_each_member(&mut self) -> Failures {
        let members = Arc::clone(&self.members);
        let mut failures = Failures::default();
        for mut attempt in members.attempts() {
            // Dropping the feed says nothing about the member.
            attempt.keep_member();
            let failure = tokio::select! {
                failure = attempt.superseded() => failure,
                Err(failure) = self.follow(&attempt) => failure,
            };
            if failure.is_final() {
                return Failures::of(&attempt.member, failure);
            }
            attempt.fail_over(&failure);
            failures.push(&attempt.member, failure);
        }
        failures
    }

    async fn follow(&mut self, attempt: &Attempt<'_>) -> Result<Infallible, Failure> {
        let mut responses = within(self.members.call_timeout(), self.open(attempt)).await?;
        let mut pending = Pending::default();
        loop {
            let response: WatchResponse = responses.next().await?.ok_or_else(ended)?;
            if response.compact_revision != 0 {
                return Err(Failure::Compacted);
            }
            if response.canceled {
                return Err(Failure::Interrupted(quote(&response.cancel_reason)));
            }
            for event in response.events {
                let complete = pending.add(&self.keys, event)?;
                self.deliver(complete).await?;
            }
            if !response.fragment {
                self.deliver(mem::take(&mut pending).commit).await?;
            }
        }
    }

    async fn open(&self, attempt: &Attempt<'_>) -> Result<Responses, Failure> {
        let channel = attempt.connection().await?.channel;
        // A watch waits silently for a revision that a restored etcd does not have yet, and older
        // versions omit the deletions of the revision that was compacted. A read fails in both cases.
        let exists = Range {
            key: self.keys.absent(),
            revision: to_wire(self.revision),
            ..Range::default()
        };
        channel.call(&exists).await?;
        let (key, range_end) = self.keys.all();
        let create = Some(WatchCreate {
            key,
            range_end,
            start_revision: to_wire(self.revision.saturating_add(1)),
            fragment: true,
        });
        channel.send(WATCH_PATH, &WatchRequest { create }).await
    }

    async fn deliver(&mut self, commit: Option<SharedCommit>) -> Result<(), Failure> {
        let Some(commit) = commit else {
            return Ok(());
        };
        let revision = commit.revision;
        if revision <= self.revision {
            let cause = "the watch repeated a revision";
            return Err(Failure::Interrupted(cause.to_owned()));
        }
        let sent = self.commits.send(Ok(commit)).await;
        sent.map_err(|_| ended())?;
        self.revision = revision;
        Ok(())
    }
}

/// The transaction whose events are still arriving.
#[derive(Default)]
struct Pending {
    commit: Option<SharedCommit>,
    bytes: usize,
}

impl Pending {
    /// Adds an event. Returns the previous transaction if the event begins a new one.
    fn add(&mut self, keys: &Keys, event: Event) -> Result<Option<SharedCommit>, Failure> {
        let row = event.kv.ok_or(Failure::NotEtcd)?;
        let revision = from_wire(row.mod_revision);
        let complete = self.commit.take_if(|commit| commit.revision != revision);
        if complete.is_some() {
            self.bytes = 0;
        }
        self.bytes += row.key.len() + row.value.len();
        if self.bytes > COMMIT_BYTES_MAX {
            return Err(Failure::ResponseTooLarge);
        }
        let key = keys.strip(&row.key).ok_or(Failure::NotEtcd)?;
        let value = (event.kind != EVENT_DELETE).then_some(row.value);
        let writes = Vec::new();
        let commit = self.commit.get_or_insert(SharedCommit { revision, writes });
        commit.writes.push((key, value));
        Ok(complete)
    }
}
