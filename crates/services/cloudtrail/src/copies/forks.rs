//! Finds where this node's log leaves its copies, and lists a log that was replaced for that reason.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::audit::copies::{Lag, copy_folder};
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::replacement::{Replaced, diverged_folder};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::nodes::{LinkError, Message, NodeId, Nodes};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;

use super::files::{self, Tail};
use super::registry::{Coverage, Log, Registry, SINGLE_NAME};
use super::{LogId, blocking, mirror, shipping, upkeep};

const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether the log has passed the check for a revert since the unsealing.
#[derive(Default)]
pub(crate) struct Checked(pub(crate) AtomicBool);

/// The listed end of this server's log, before this run could change it.
#[derive(Default)]
struct Listed(OnceLock<Option<(LogId, LogPosition)>>);

/// A log of this server, and the end of its copy in the backup target, which it does not continue.
#[derive(Default)]
struct LongerCopy(Mutex<Option<(LogId, LogPosition)>>);

/// Asks a node what [`files::holds`] says of its copy.
#[derive(Encode, Decode)]
struct Holds {
    #[cbor(n(0), with = "minicbor::bytes")]
    log: LogId,
    #[n(1)]
    tail: Tail,
}

#[derive(Encode, Decode)]
struct Held(#[n(0)] Option<bool>);

impl Message for Holds {
    const KIND: &'static str = "audit-holds";
    type Reply = Option<Held>;
}

pub(super) fn register(core: &Arc<Core>) {
    core.handle(|core, Holds { log, tail }| async move {
        let folder = copy_folder(core.audit.folder(), &log);
        blocking(move || files::holds(&folder, &tail))
            .await
            .ok()
            .map(Held)
    });
}

pub(crate) fn is_checked(core: &Core) -> bool {
    core.extensions.get::<Checked>().0.load(Ordering::SeqCst)
}

/// Returns the listed end of the log, if that is beyond its end at the unsealing. The present length
/// proves nothing, because a reverted node writes the same positions again.
pub(crate) fn unreached_end(core: &Core) -> Option<LogPosition> {
    let read = || {
        let registry = Registry::read(core).ok()?;
        let log = registry.get(core.audit.id())?;
        log.ended.is_none().then_some((log.id, log.end))
    };
    let (id, end) = (*core.extensions.get::<Listed>().0.get_or_init(read))?;
    (id == core.audit.id() && end > upkeep::start(core)).then_some(end)
}

/// Has this server's `log` replaced, because the backup target has records up to `end` that it lacks.
pub fn note_longer_copy(core: &Core, log: LogId, end: LogPosition) {
    *locked(&core.extensions.get::<LongerCopy>().0) = Some((log, end));
}

/// Returns the end of the copy in the backup target, if the present log does not continue it.
pub(crate) fn longer_copy(core: &Core) -> Option<LogPosition> {
    let (log, end) = (*locked(&core.extensions.get::<LongerCopy>().0))?;
    (log == core.audit.id()).then_some(end)
}

/// Returns whether a sender has met a copy that the log does not continue.
pub(crate) fn is_suspected(core: &Core) -> bool {
    let has_diverged = |node| matches!(core.outbox.holders.get(node).lag, Some((Lag::Diverged, _)));
    longer_copy(core).is_some()
        || core
            .nodes()
            .is_some_and(|nodes| nodes.present().into_iter().any(has_diverged))
}

/// Finds the longest copy that the log does not continue. Returns where they part, and its end.
pub(crate) async fn find(core: &Core) -> io::Result<Option<(LogPosition, LogPosition)>> {
    let Some(nodes) = core.nodes() else {
        return Ok(None);
    };
    let mut tails = shipping::tails(nodes, core.audit.id(), ASK_TIMEOUT).await;
    tails.sort_by_key(|(_, tail)| tail.end);
    while let Some((holder, tail)) = tails.pop() {
        let (folder, end) = (core.audit.folder().to_owned(), tail.end);
        if blocking(move || files::holds(&folder, &tail)).await? == Some(false) {
            return Ok(Some((shared_end(core, nodes, holder).await?, end)));
        }
    }
    Ok(None)
}

/// Lists the replaced log as ended, and this server's log as its successor.
pub(crate) async fn list(core: &Core, replaced: Replaced) -> Result<(), Failure> {
    let fork = replaced.fork;
    let copy = copy_folder(core.audit.folder(), &fork.log);
    let own = core.audit.folder().to_owned();
    let read = blocking(move || {
        let first = |folder| files::list(folder).map(|all| all.first().map(|(number, _)| *number));
        let stray = first_tail_after(&diverged_folder(&copy), fork.at)?;
        Ok(([first(&copy)?, first(&own)?], stray))
    });
    let (firsts, stray) = read.await.map_err(|error| Cause::Log(error.kind()))?;
    let now = core.env.clock.now();
    let change = |registry: &mut Registry| {
        for (id, first) in [fork.log, core.audit.id()].into_iter().zip(firsts) {
            if registry.get(id).is_none() {
                registry.logs.push(Log {
                    id,
                    name: core
                        .nodes()
                        .map_or(SINGLE_NAME, |nodes| nodes.name())
                        .to_owned(),
                    coverage: Coverage::Copied,
                    first: first.unwrap_or(fork.at.segment),
                    ..Log::default()
                });
            }
        }
        if let Some(log) = registry.logs.iter_mut().find(|log| log.id == fork.log) {
            if log.coverage == Coverage::Diverged {
                log.coverage = Coverage::Copied;
            }
            log.end = log
                .ended
                .map_or(fork.reached, |_| log.end.max(fork.reached));
            log.ended.get_or_insert(now.into());
            log.delivered = None;
            log.stray.clone_from(&stray);
            if replaced.is_doubtful {
                (log.doubtful_from, log.accepted) = (Some(fork.at), None);
            }
        }
        if let Some(nodes) = core.nodes() {
            upkeep::list_own(core, nodes, registry, now);
        }
    };
    for member in core.nodes().iter().flat_map(|nodes| nodes.members()) {
        core.outbox
            .holders
            .report(member.id, None, None, core.env.clock.monotonic());
    }
    Registry::update(core, None, &change).await?;
    mirror::update(core).await
}

/// Returns the position before which the copy on `holder` has all frames of the log.
async fn shared_end(core: &Core, nodes: &Arc<Nodes>, holder: NodeId) -> io::Result<LogPosition> {
    let folder = core.audit.folder().to_owned();
    let mut at = core.audit.opened_at();
    for (segment, _) in blocking(move || files::list(&folder))
        .await?
        .into_iter()
        .rev()
    {
        let folder = core.audit.folder().to_owned();
        let ends = blocking(move || files::frame_ends(&folder, segment)).await?;
        // A check value depends on all earlier frames, so the shared ones come first.
        let (mut unknown, mut shared) = (ends.as_slice(), None);
        while let (before, [middle, after @ ..]) = unknown.split_at(unknown.len() / 2) {
            if is_shared(core, nodes, holder, *middle).await? {
                (unknown, shared) = (after, Some(*middle));
            } else {
                unknown = before;
            }
        }
        match shared {
            Some(end) => return Ok(end),
            None => at = LogPosition::start_of(segment),
        }
    }
    Ok(at)
}

async fn is_shared(
    core: &Core,
    nodes: &Arc<Nodes>,
    holder: NodeId,
    end: LogPosition,
) -> io::Result<bool> {
    let (log, folder) = (core.audit.id(), core.audit.folder().to_owned());
    let tail = blocking(move || files::tail_at(&folder, end)).await?;
    match nodes.ask(holder, &Holds { log, tail }, ASK_TIMEOUT).await {
        Ok(Some(Held(Some(is_held)))) => Ok(is_held),
        // The node has pruned that segment, or runs an older version.
        Ok(Some(Held(None))) | Err(LinkError::NotSent(_)) => Ok(end < core.audit.opened_at()),
        Ok(None) | Err(LinkError::Lost) => Err(ErrorKind::TimedOut.into()),
    }
}

fn first_tail_after(folder: &Path, at: LogPosition) -> io::Result<Option<Tail>> {
    for (segment, _) in files::list(folder)? {
        if let Some(end) = files::frame_ends(folder, segment)?
            .into_iter()
            .find(|end| *end > at)
        {
            return files::tail_at(folder, end).map(Some);
        }
    }
    Ok(None)
}
