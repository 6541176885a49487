//! Finds the best copy of each log that no present node writes, and the gaps that remain.

use std::cmp::Reverse;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{Message, NodeId};
use strongroom_core::unsealed::Core;

use super::files::{Copies, Extent};
use super::registry::{Log, Registry, SINGLE_NAME};
use super::{LogId, blocking, mirror};

const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// A log with its best copy.
pub(crate) struct Source {
    pub(crate) log: Log,
    /// `None` if no node that answers has a copy.
    pub(crate) extent: Option<Extent>,
    /// The node that has it; `None` for this server.
    pub(crate) holder: Option<NodeId>,
    /// This server's copy.
    pub(crate) local: Option<Extent>,
}

/// Asks a node what it has of these logs.
#[derive(Encode, Decode)]
struct Extents(#[n(0)] Vec<LogId>);

impl Message for Extents {
    const KIND: &'static str = "audit-extents";
    type Reply = Option<Vec<Option<Extent>>>;
}

impl Source {
    /// Returns why records of a former node are missing, unless an operator has accepted that.
    pub(crate) fn gap(&self) -> Option<&'static str> {
        let is_open = self.log.is_detached() && !self.log.accepts(self.extent);
        self.log.shortfall(self.extent).filter(|_| is_open)
    }
}

/// Ends the reports of all present gaps, and records that. Returns each node's name with the cause.
/// The name is empty for an earlier log of a single server.
pub(super) async fn accept_gaps(core: &Core) -> Result<Vec<(String, String)>, Failure> {
    for log in Registry::read(core)?.unattended(core) {
        inspect(core, log.id, Copies::scan).await;
    }
    let mut accepted = Vec::new();
    for source in gaps(core, UnixMillis(i64::MIN)).await? {
        let cause = source.gap().unwrap_or_default();
        let event = source.log.event(core, "AcceptAuditGap", cause)?;
        Registry::update_log(core, source.log.id, Some(event), &|log| {
            log.accepted = Some(source.extent.unwrap_or(Extent::NONE))
        })
        .await?;
        let node = Some(source.log.name).filter(|name| name != SINGLE_NAME);
        accepted.push((node.unwrap_or_default(), cause.to_owned()));
    }
    mirror::update(core).await?;
    Ok(accepted)
}

/// Returns whether the trails have all that any copy of `log` holds.
pub async fn is_delivered(core: &Core, log: &Log) -> bool {
    let best = locate(core, vec![log.clone()]).await.pop();
    best.and_then(|source| source.extent)
        .map(|extent| extent.end)
        <= log.delivered
}

pub(super) fn register(core: &Arc<Core>) {
    core.handle(|core, Extents(logs)| async move { Some(local_extents(&core, logs).await) });
}

/// Returns the logs with a gap that may hide events from `start` on.
pub(crate) async fn gaps(core: &Core, start: UnixMillis) -> Result<Vec<Source>, Failure> {
    let mut logs = Registry::read(core)?.unattended(core);
    logs.retain(|log| log.is_detached() && log.ended.is_none_or(|ended| ended >= start.into()));
    let mut sources = locate(core, logs).await;
    sources.retain(|source| source.gap().is_some());
    Ok(sources)
}

/// Finds the longest of the least flawed copies of each log. Among equals, all nodes choose the same.
pub(crate) async fn locate(core: &Core, logs: Vec<Log>) -> Vec<Source> {
    let ids: Vec<_> = logs.iter().map(|log| log.id).collect();
    let local = local_extents(core, ids.clone()).await;
    let mut offers = vec![(None, local.clone())];
    if let Some(nodes) = core.nodes().filter(|_| !logs.is_empty()) {
        for (node, reply) in nodes.ask_others(&Extents(ids), ASK_TIMEOUT).await {
            offers.extend(reply.ok().flatten().map(|extents| (Some(node), extents)));
        }
    }
    let own = core.nodes().map(|nodes| nodes.id());
    let source = |(index, log): (usize, Log)| {
        let copies = offers
            .iter()
            .filter_map(|(holder, extents)| Some((*holder, (*extents.get(index)?)?)));
        let best = copies.max_by_key(|(holder, extent)| {
            (
                Reverse(extent.first.max(log.first)),
                !extent.is_damaged,
                extent.end,
                Reverse(holder.or(own)),
            )
        });
        Source {
            log,
            extent: best.map(|(_, extent)| extent),
            holder: best.and_then(|(holder, _)| holder),
            local: local.get(index).copied().flatten(),
        }
    };
    logs.into_iter().enumerate().map(source).collect()
}

/// Returns the extent of this server's copy of each log. One that cannot be read counts as missing.
async fn local_extents(core: &Core, logs: Vec<LogId>) -> Vec<Option<Extent>> {
    let mut extents = Vec::new();
    for log in logs {
        extents.push(local_extent(core, log).await);
    }
    extents
}

pub(crate) async fn local_extent(core: &Core, log: LogId) -> Option<Extent> {
    inspect(core, log, Copies::extent).await
}

/// Makes readers prefer other copies of `log` to this server's.
pub(crate) async fn note_damage(core: &Core, log: LogId) {
    inspect(core, log, Copies::note_damage).await;
}

/// Runs `work` on this server's copy of `log`, and logs a failure.
async fn inspect<T: Default + Send + 'static>(
    core: &Core,
    log: LogId,
    work: fn(&Copies, &Path) -> io::Result<T>,
) -> T {
    let copies = core.extensions.get::<Copies>();
    let folder = copy_folder(core.audit.folder(), &log);
    blocking(move || work(&copies, &folder))
        .await
        .unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot access the copy of an audit log");
            T::default()
        })
}
