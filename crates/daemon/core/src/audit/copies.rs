//! Where a node keeps the audit logs of other nodes, and how much of this node's log the others
//! have. A *holder* is another node that keeps a copy of this node's log. The CloudTrail service
//! does the copying; see `docs/design/audit.md`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use strongroom_base::{Instant, hex};
use tokio::sync::watch;
use tokio::time::timeout;

use super::log::LogPosition;
use crate::nodes::{NodeId, Nodes};

/// The subfolder of the audit folder that holds the copies.
pub const COPIES_FOLDER: &str = "copies";
/// How long [`Holders::wait`] waits for a node that has kept up so far.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Tracks the copies of this node's log on the other nodes.
#[derive(Default)]
pub struct Holders {
    holders: watch::Sender<BTreeMap<NodeId, Holder>>,
    requests: watch::Sender<()>,
}

/// The state of one node's copy.
#[derive(Clone, Default)]
pub struct Holder {
    /// The position up to which the copy is on that node's disk, as last reported.
    pub end: Option<LogPosition>,
    /// Why it is behind, and since when.
    pub lag: Option<(Lag, Instant)>,
    /// Whether [`Holders::wait`] skips this node until it has caught up.
    is_late: bool,
}

/// Why a copy is behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lag {
    /// It is receiving earlier records.
    Backlog,
    /// The node does not answer.
    Silent,
    /// The node is configured to keep no copies.
    Unsupported,
    /// Its disk is nearly full.
    NoRoom,
    /// This node's log is not a continuation of the copy, as after this node's disk was reverted to
    /// a snapshot.
    Diverged,
    /// A file cannot be read or written, for this reason.
    Failed(String),
}

/// Returns the folder that holds the copy of the log `id`. `log` is the folder of this node's own
/// log.
pub fn copy_folder(log: &Path, id: &[u8; 16]) -> PathBuf {
    log.join(COPIES_FOLDER).join(hex::encode(id))
}

impl Holders {
    /// Returns the state of the copy on `node`.
    pub fn get(&self, node: NodeId) -> Holder {
        self.holders
            .borrow()
            .get(&node)
            .cloned()
            .unwrap_or_default()
    }

    /// Records the outcome of sending the log to `node`.
    pub fn report(&self, node: NodeId, end: Option<LogPosition>, lag: Option<Lag>, now: Instant) {
        self.holders.send_modify(|holders| {
            let holder = holders.entry(node).or_default();
            let since = holder.lag.as_ref().map_or(now, |(_, since)| *since);
            *holder = Holder {
                end,
                is_late: lag.is_some(),
                lag: lag.map(|lag| (lag, since)),
            };
        });
    }

    /// Returns a receiver that changes whenever the log should be sent without delay.
    pub fn requests(&self) -> watch::Receiver<()> {
        self.requests.subscribe()
    }

    /// Makes the next [`Holders::wait`] include the nodes that were behind.
    pub fn retry(&self) {
        self.holders.send_modify(|holders| {
            holders
                .values_mut()
                .for_each(|holder| holder.is_late = false);
        });
    }

    /// Waits until every other present node has the log up to `end`, but at most `WAIT_MAX`. It
    /// skips the nodes that lag or have missed an earlier wait. Returns `false` if no other node
    /// has the log that far, although at least one is configured to keep a copy.
    pub async fn wait(&self, nodes: &Nodes, end: LogPosition) -> bool {
        if !nodes.copies_audit_log() {
            return true;
        }
        let is_done = |holder: &Holder| holder.is_late || holder.end >= Some(end);
        let mut awaited = nodes.present();
        awaited.retain(|node| *node != nodes.id() && !is_done(&self.get(*node)));
        if !awaited.is_empty() {
            self.requests.send_replace(());
        }
        let mut changes = self.holders.subscribe();
        let done = changes.wait_for(|holders| {
            awaited
                .iter()
                .all(|node| holders.get(node).is_some_and(is_done))
        });
        if timeout(WAIT_MAX, done).await.is_err() {
            self.holders.send_modify(|holders| {
                for node in awaited {
                    let holder = holders.entry(node).or_default();
                    holder.is_late |= holder.end < Some(end);
                }
            });
        }
        let others = nodes
            .members()
            .into_iter()
            .filter(|member| member.id != nodes.id());
        let others: Vec<_> = others.map(|member| self.get(member.id)).collect();
        others.iter().any(|holder| holder.end >= Some(end))
            || others
                .iter()
                .all(|holder| matches!(holder.lag, Some((Lag::Unsupported, _))))
    }
}
