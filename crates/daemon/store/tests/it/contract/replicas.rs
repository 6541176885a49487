//! Three replicas as one engine: each read goes to the next replica, and the replicas take turns as
//! the leader.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use strongroom_base::Secret;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Page, Pending, SCAN_ENTRIES_MAX, Statement,
    StoreError, Table,
};
use tokio::runtime::Runtime;

use crate::replica::cluster::{Node, cluster};

/// The rows that replicas keep for themselves.
const OWN_ROWS: [&[u8]; 2] = [&[Table::Head.number()], &[Table::Terms.number()]];
/// How many commits a replica makes as the leader before the next replica takes over. A takeover
/// uses up a sequence number, so a test that checks sequence numbers must fit within this many
/// commits.
const COMMITS_PER_TERM: usize = 5;

pub(super) struct Replicas {
    nodes: [Node; 3],
    calls: AtomicUsize,
    commits: Mutex<usize>,
    runtime: Runtime,
}

impl Replicas {
    pub(super) fn new() -> Self {
        let runtime = Runtime::new().unwrap();
        Self {
            nodes: runtime.block_on(cluster()).1,
            calls: AtomicUsize::new(0),
            commits: Mutex::new(0),
            runtime,
        }
    }

    fn on_next<T: Send>(&self, call: impl AsyncFnOnce(&Node) -> T + Send) -> T {
        self.on(self.calls.fetch_add(1, Ordering::Relaxed), call)
    }

    /// Runs `call` with the node that `turn` selects, once that node has caught up. It uses a new
    /// thread, which is outside any async runtime.
    fn on<T: Send>(&self, turn: usize, call: impl AsyncFnOnce(&Node) -> T + Send) -> T {
        let node = &self.nodes[turn % 3];
        let run = || {
            self.runtime.block_on(node.catch_up()).unwrap();
            self.runtime.block_on(call(node))
        };
        std::thread::scope(|scope| scope.spawn(run).join().unwrap())
    }
}

impl Engine for Replicas {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.on_next(async |node| node.replica.get(key))
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        self.on_next(async |node| {
            let mut entries = node.replica.scan(prefix, after, usize::MAX)?.entries;
            if let Some((last, _)) = entries.last().cloned() {
                entries.extend(node.replica.scan(prefix, Some(&last), 3)?.entries);
            }
            entries.retain(|(key, _)| !OWN_ROWS.contains(&key.as_slice()));
            let limit = limit.min(SCAN_ENTRIES_MAX);
            let more = entries.len() > limit;
            entries.truncate(limit);
            Ok(Page { entries, more })
        })
    }

    fn commit(&self, commit: Commit) -> Pending {
        let mut commits = self.commits.lock().unwrap();
        let turn = *commits / COMMITS_PER_TERM;
        *commits += 1;
        Pending::ready(self.on(turn, async |node| {
            if !node.replica.progress().is_leading {
                node.lead().await;
            }
            node.replica.commit(commit).await
        }))
    }

    fn health(&self) -> Health {
        self.on_next(async |node| node.replica.health())
    }

    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        self.nodes[0].replica.measure(key)
    }

    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending {
        self.nodes[0].replica.attach_anchor(anchor, statement)
    }

    fn renew_statement(&self) -> Pending {
        self.nodes[0].replica.renew_statement()
    }
}
