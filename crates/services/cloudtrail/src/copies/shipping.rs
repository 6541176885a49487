//! Sends another node this node's log, and its copies of the logs that no present node writes.
//! A chunk names the tail that it follows, so repeated chunks and several senders do no harm.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::audit::copies::{Lag, copy_folder};
use strongroom_core::nodes::{LinkError, Message, NodeId, Nodes};
use strongroom_core::unsealed::Core;
use tokio::time::timeout;

use super::files::{self, Chunk, Copies, Extent, Next, Tail};
use super::health::RelayLags;
use super::registry::{Log, Registry};
use super::{LogId, blocking};

/// The pause between two batches, unless something waits for the copy.
const INTERVAL: Duration = Duration::from_millis(500);
/// After this many rounds, the node is asked again what it has.
const ROUNDS_PER_CHECK: usize = 20;
/// The most chunks of one log in a round.
const CHUNKS_MAX: usize = 16;
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Extends a copy, or only asks for its tail.
#[derive(Encode, Decode)]
struct Append {
    #[cbor(n(0), with = "minicbor::bytes")]
    log: LogId,
    #[n(1)]
    chunk: Option<Chunk>,
}

#[derive(Encode, Decode)]
enum Refusal {
    #[n(0)]
    NoRoom,
    #[n(1)]
    Failed(#[n(0)] String),
}

impl Message for Append {
    const KIND: &'static str = "audit-append";
    type Reply = Option<Result<Tail, Refusal>>;
}

/// The sender to one node.
struct Shipper {
    nodes: Arc<Nodes>,
    peer: NodeId,
    own: LogId,
    folder: PathBuf,
    copies: Arc<Copies>,
    /// The tails that the node has reported.
    tails: HashMap<LogId, Tail>,
}

pub(super) fn register(core: &Arc<Core>) {
    if core.nodes().is_some_and(|nodes| nodes.copies_audit_log()) {
        core.handle(|core, append: Append| async move { Some(receive(&core, append).await) });
    }
}

/// Keeps the copies on `peer` up to date until it is removed or `core` is closed.
pub(super) async fn run(core: Weak<Core>, peer: NodeId) -> Option<()> {
    let (mut shipper, outbox, relay_lags) = {
        let core = core.upgrade()?;
        let shipper = Shipper {
            nodes: Arc::clone(core.nodes()?),
            peer,
            own: core.audit.id(),
            folder: core.audit.folder().to_owned(),
            copies: core.extensions.get::<Copies>(),
            tails: HashMap::new(),
        };
        (
            shipper,
            Arc::clone(&core.outbox),
            core.extensions.get::<RelayLags>(),
        )
    };
    let mut requests = outbox.holders.requests();
    let mut was_present = false;
    for round in (0..ROUNDS_PER_CHECK).cycle() {
        // The records are not held during a transfer, because sealing waits for them.
        let (own, relayed, now) = {
            let core = core.upgrade()?;
            // The upkeep reports a list that cannot be read.
            let registry = Registry::read(&core).unwrap_or_default();
            // In this order, so that no segment of a new log is sent as part of the one it replaces.
            let end = core.audit.durable_end();
            shipper.own = core.audit.id();
            let own = Extent {
                first: registry.get(shipper.own).map_or(0, |log| log.first),
                end,
                ..Extent::default()
            };
            (own, registry.unattended(&core), core.env.clock.monotonic())
        };
        shipper
            .nodes
            .members()
            .iter()
            .find(|member| member.id == peer)?;
        let is_present = shipper.nodes.present().contains(&peer);
        if std::mem::replace(&mut was_present, is_present) != is_present || round == 0 {
            shipper.tails.clear();
        }
        let lag = shipper
            .send(shipper.own, shipper.folder.clone(), own)
            .await
            .err();
        let end = shipper.tails.get(&shipper.own).map(|tail| tail.end);
        let end = end.or(outbox.holders.get(peer).end);
        let end = end.filter(|_| lag != Some(Lag::Diverged));
        outbox.holders.report(peer, end, lag.clone(), now);

        let mut lags = Vec::new();
        if is_present && matches!(lag, None | Some(Lag::Diverged)) {
            for log in relayed {
                let sent = shipper.relay(&log).await;
                lags.extend(sent.err().map(|lag| (log.id, lag)));
            }
        }
        let has_backlog = lags
            .iter()
            .map(|(_, lag)| lag)
            .chain(&lag)
            .any(|lag| *lag == Lag::Backlog);
        relay_lags.set(peer, lags);
        if !has_backlog {
            let _woken = timeout(INTERVAL, requests.changed()).await;
        }
    }
    None
}

/// Returns the tails of the copies of `log` on the present nodes that answer within `limit`.
pub(super) async fn tails(nodes: &Arc<Nodes>, log: LogId, limit: Duration) -> Vec<(NodeId, Tail)> {
    let replies = nodes.ask_others(&Append { log, chunk: None }, limit).await;
    replies
        .into_iter()
        .filter_map(|(node, reply)| Some((node, reply.ok()??.ok()?)))
        .collect()
}

async fn receive(core: &Core, append: Append) -> Result<Tail, Refusal> {
    if append.log == core.audit.id() {
        return Err(Refusal::Failed(
            "that node writes a log with the same ID".to_owned(),
        ));
    }
    if append.chunk.is_some() && !core.has_disk_room() {
        return Err(Refusal::NoRoom);
    }
    let copies = core.extensions.get::<Copies>();
    let folder = copy_folder(core.audit.folder(), &append.log);
    let stored = blocking(move || match &append.chunk {
        Some(chunk) => copies.append(&folder, chunk),
        None => copies.tail(&folder),
    });
    stored.await.map_err(|error| match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Refusal::NoRoom,
        _ => Refusal::Failed(format!("it cannot write the copy: {error}")),
    })
}

impl Shipper {
    /// Sends this node's copy of `log`, unless that would spread a flaw.
    async fn relay(&mut self, log: &Log) -> Result<(), Lag> {
        let first = log.first;
        let folder = copy_folder(&self.folder, &log.id);
        let (copies, owned) = (Arc::clone(&self.copies), folder.clone());
        match blocking(move || copies.extent(&owned))
            .await
            .map_err(unreadable)?
        {
            Some(extent) if !log.rejects(extent) => {
                self.send(log.id, folder, Extent { first, ..extent }).await
            }
            _ => Ok(()),
        }
    }

    /// Sends what the node lacks of the part `extent` of the log in `folder`.
    async fn send(&mut self, log: LogId, folder: PathBuf, extent: Extent) -> Result<(), Lag> {
        let mut tail = match self.tails.get(&log) {
            Some(tail) if tail.end == extent.end => return Ok(()),
            Some(tail) => tail.clone(),
            None => self.append(log, None).await?,
        };
        for _ in 0..CHUNKS_MAX {
            let folder = folder.clone();
            let next = match tail.end > extent.end {
                true if log == self.own => Ok(Next::Diverged),
                true => Ok(Next::Nothing),
                false => blocking(move || files::next(&folder, extent, &tail)).await,
            };
            tail = match next.map_err(unreadable)? {
                Next::Chunk(chunk) => self.append(log, Some(chunk)).await?,
                Next::Nothing => return Ok(()),
                Next::Diverged => {
                    self.tails.remove(&log);
                    return Err(Lag::Diverged);
                }
            };
        }
        Err(Lag::Backlog)
    }

    async fn append(&mut self, log: LogId, chunk: Option<Chunk>) -> Result<Tail, Lag> {
        let message = Append { log, chunk };
        let mut reply = self.nodes.ask(self.peer, &message, SEND_TIMEOUT).await;
        let is_unsent = |reply: &Result<_, _>| matches!(reply, Err(LinkError::NotSent(_)));
        if is_unsent(&reply) && self.nodes.is_reachable(self.peer).await {
            // It may have started just now.
            reply = self.nodes.ask(self.peer, &message, SEND_TIMEOUT).await;
            if is_unsent(&reply) {
                return Err(Lag::Unsupported);
            }
        }
        match reply {
            Ok(Some(Ok(tail))) => {
                self.tails.insert(log, tail.clone());
                Ok(tail)
            }
            Ok(Some(Err(Refusal::NoRoom))) => Err(Lag::NoRoom),
            Ok(Some(Err(Refusal::Failed(reason)))) => Err(Lag::Failed(reason)),
            Ok(None) | Err(_) => {
                self.tails.remove(&log);
                Err(Lag::Silent)
            }
        }
    }
}

fn unreadable(error: io::Error) -> Lag {
    Lag::Failed(format!("this node cannot read the log: {error}"))
}
