//! Replicas in memory, each behind its own unreliable connection to one shared store.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_base::env::SystemRandom;
use strongroom_store::replica::{Fault, HistoryId, NodeId, Replica, ReplicaParts, transfer};
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Expect, Feed, Memory, MemoryShared, Name, Outcome, Revision,
    Root, SharedCall, SharedError, SharedPage, SharedStore, SharedTransaction, SharedUsage,
    Statement, StoreError, StoreKeys, Table, Transaction,
};
use tokio::task::JoinHandle;

/// The duration of the leader's lease: twice the default.
pub(crate) const LEASE: Duration = Duration::from_secs(10);
pub(crate) const HISTORY: HistoryId = [1; 16];
const ROOT_KEY: [u8; 32] = [2; 32];

/// What happens to the next transaction of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mishap {
    RequestLost,
    ReplyLost,
    /// The transaction arrives only when the test calls [`Connection::deliver_delayed`].
    Delayed,
    Full,
}

#[derive(Default)]
pub(crate) struct Connection {
    shared: MemoryShared,
    pub(crate) mishaps: Mutex<Vec<Mishap>>,
    delayed: Mutex<Vec<SharedTransaction>>,
}

pub(crate) struct Node {
    pub(crate) replica: Arc<Replica>,
    pub(crate) connection: Arc<Connection>,
    pub(crate) copy: Arc<dyn Engine>,
    id: NodeId,
    running: JoinHandle<()>,
}

struct Counting(AtomicU64);

impl Anchor for Counting {
    fn advance(&self, _: u64, root: &Root) -> Result<Statement, StoreError> {
        Ok(Statement {
            sequence: self.0.fetch_add(1, Ordering::Relaxed),
            bytes: root.to_bytes().to_vec(),
        })
    }

    fn publish(&self, _: &Statement) -> std::io::Result<()> {
        Ok(())
    }
}

impl Connection {
    pub(crate) async fn deliver_delayed(&self) {
        let delayed = std::mem::take(&mut *self.delayed.lock().unwrap());
        for transaction in delayed {
            self.shared.commit(&transaction).await.unwrap();
        }
    }
}

impl SharedStore for Connection {
    fn commit<'s>(&'s self, sent: &'s SharedTransaction) -> SharedCall<'s, Option<Revision>> {
        let mishap = self.mishaps.lock().unwrap().pop();
        Box::pin(async move {
            match mishap {
                None => return self.shared.commit(sent).await,
                Some(Mishap::Full) => return Err(SharedError::Full("full".into())),
                Some(Mishap::RequestLost) => {}
                Some(Mishap::ReplyLost) => drop(self.shared.commit(sent).await),
                Some(Mishap::Delayed) => self.delayed.lock().unwrap().push(sent.clone()),
            }
            Err(SharedError::Unavailable("no answer".into()))
        })
    }

    fn confirm<'s>(&'s self, keys: &'s [&'s [u8]]) -> SharedCall<'s, SharedPage> {
        self.shared.confirm(keys)
    }

    fn read<'s>(
        &'s self,
        from: &'s [u8],
        until: &'s [u8],
        revision: Revision,
        limit: usize,
    ) -> SharedCall<'s, SharedPage> {
        self.shared.read(from, until, revision, limit.min(7))
    }

    fn watch(&self, revision: Revision) -> Box<dyn Feed> {
        self.shared.watch(revision)
    }

    fn compact(&self, revision: Revision) -> SharedCall<'_, ()> {
        self.shared.compact(revision)
    }

    fn usage(&self) -> SharedCall<'_, SharedUsage> {
        self.shared.usage()
    }
}

/// Attaches a fake anchor to `copy`, the engine that holds a node's local copy of the shared store,
/// and returns the engine.
pub(crate) async fn anchored(copy: impl Engine + 'static) -> Arc<dyn Engine> {
    let root = copy.measure(&Secret::new(ROOT_KEY)).unwrap().root;
    let anchor = Arc::new(Counting(AtomicU64::new(0)));
    let first = anchor.advance(0, &root).unwrap();
    copy.attach_anchor(anchor, first).await.unwrap();
    Arc::new(copy)
}

/// Returns a new shared store and its nodes, of which the first leads.
pub(crate) async fn cluster<const N: usize>() -> (MemoryShared, [Node; N]) {
    let (shared, mut nodes) = (MemoryShared::default(), Vec::new());
    for id in (1..).take(N) {
        let node = Node::start(&shared, id, anchored(Memory::new()).await);
        if id == 1 {
            transfer::upload(&*node.copy, &shared, &HISTORY)
                .await
                .unwrap();
            assert_eq!(
                node.replica.begin_history(Commit::default()).await,
                Ok(true)
            );
        }
        node.catch_up().await.unwrap();
        nodes.push(node);
    }
    (shared, nodes.try_into().ok().unwrap())
}

impl Node {
    pub(crate) fn start(shared: &MemoryShared, id: NodeId, copy: Arc<dyn Engine>) -> Self {
        let connection = Arc::new(Connection {
            shared: shared.clone(),
            ..Connection::default()
        });
        let replica = Replica::open(ReplicaParts {
            copy: Arc::clone(&copy),
            shared: connection.clone(),
            history: HISTORY,
            node: id,
            lease: LEASE,
            keys: StoreKeys {
                seal: Secret::new([3; 32]),
                name: Secret::new([4; 32]),
            },
            root_key: Secret::new(ROOT_KEY),
            random: Arc::new(SystemRandom),
        });
        let replica = Arc::new(replica.unwrap());
        let running = Arc::clone(&replica);
        Self {
            running: tokio::spawn(async move { running.run(Box::new(|_| {})).await }),
            replica,
            connection,
            copy,
            id,
        }
    }

    pub(crate) fn stop(&self) {
        self.running.abort();
    }

    pub(crate) fn restart(&mut self, shared: &MemoryShared) {
        self.stop();
        *self = Self::start(shared, self.id, Arc::clone(&self.copy));
    }

    /// Waits until the node's local copy has the shared store's last commit, or until a fault shows
    /// that it cannot catch up.
    pub(crate) async fn catch_up(&self) -> Result<(), Fault> {
        for _ in 0..10_000 {
            if self.replica.confirm().await?.position == self.replica.progress().position {
                return Ok(());
            }
            if let Some(fault) = self.replica.lag().filter(|fault| *fault != Fault::Empty) {
                return Err(fault);
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        panic!("node {} does not catch up", self.id)
    }

    pub(crate) async fn lead(&self) {
        self.catch_up().await.unwrap();
        assert_eq!(self.replica.take_over().await, Ok(true));
    }

    /// Returns the record `name`.
    pub(crate) fn get(&self, name: &str) -> Option<Vec<u8>> {
        let name = Name::new(Table::Keys, &[name.as_bytes()]);
        let record = self.replica.records().get(&name).unwrap();
        record.map(|record| record.bytes)
    }

    /// Replaces the record `name`, or deletes it.
    pub(crate) async fn set(&self, name: &str, value: Option<&[u8]>) -> Result<(), StoreError> {
        let (records, name) = (
            self.replica.records(),
            Name::new(Table::Keys, &[name.as_bytes()]),
        );
        let old = records.get(&name).unwrap();
        let expect = old.map_or(Expect::Absent, |old| Expect::At(old.version));
        let transaction = match value {
            Some(value) => Transaction::new().put(name, expect, value.to_vec()),
            None => Transaction::new().delete(name, expect),
        };
        let commit = records.seal_transaction(transaction).unwrap();
        match self.replica.commit(commit).await? {
            Outcome::Committed { .. } => Ok(()),
            Outcome::Conflict { .. } => Err(StoreError::Busy),
        }
    }

    pub(crate) fn rows(&self) -> Vec<(Vec<u8>, Entry)> {
        let page = self.copy.scan(&[], None, usize::MAX).unwrap();
        assert!(!page.more);
        page.entries
    }
}
