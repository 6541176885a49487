//! Runs the senders, and keeps the list of logs true. The list changes only when a node joins,
//! leaves or falls behind, so calls cause no commits.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_core::audit::copies::Lag;
use strongroom_core::audit::log::{LogPosition, segments};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::nodes::{Member, Nodes};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_store::{StoreError, Table};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::ending::{self, SIGN_OFF, SIGN_ON};
use super::registry::{Coverage, Log, Registry, is_writable};
use super::{flush, forks, health, mirror, shipping, sources};

const INTERVAL: Duration = Duration::from_millis(500);
/// The pause while the node does not serve, so that it lists its log as soon as it does.
const STARTING_INTERVAL: Duration = Duration::from_millis(50);
/// How often the copies are inspected although the list is unchanged.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(5);
/// How long a node may be silent before the list records that its copy is behind.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// How long a node that starts or stops waits for that commit.
const LAST_COMMIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long it waits for running calls before it stops without signing off.
const LAST_CALLS_TIMEOUT: Duration = Duration::from_secs(2);

/// Refuses calls while the log may end signed off.
#[derive(Default)]
struct Gate(Mutex<Option<Box<dyn Send>>>);

/// Where the log ended when this node was unsealed.
#[derive(Default)]
struct Start(OnceLock<LogPosition>);

/// Runs until `core` is closed. `check` replaces the log if it was reverted; a single server with one
/// log has nothing else to do.
pub(crate) async fn run<F>(weak: Weak<Core>, check: impl Fn(Arc<Core>) -> F)
where
    F: Future<Output = Result<(), Failure>>,
{
    let (mut senders, mut peers) = (JoinSet::new(), BTreeSet::new());
    let mut inspected = None;
    let mut gate = None;
    if let Some(core) = weak.upgrade() {
        start(&core);
        gate = sign_on(&core).await;
    }
    while let Some(core) = weak.upgrade() {
        let is_current = core.is_current();
        if is_writable(&core) {
            let failure = check(Arc::clone(&core)).await.err();
            core.record_job(
                "the check for a reverted audit log",
                failure.as_ref().filter(|failure| is_lasting(failure)),
            );
        }
        if core.nodes().is_none()
            && forks::is_checked(&core)
            && Registry::read(&core).is_ok_and(|list| list == Registry::default())
        {
            drop(core);
            sleep(INTERVAL).await;
            continue;
        }
        let changes = core
            .nodes()
            .map(|nodes| [Table::Nodes, Table::AuditLogs].map(|table| nodes.changes(table)));
        while senders.try_join_next().is_some() {}
        if let Some(nodes) = core.nodes().filter(|nodes| nodes.copies_audit_log()) {
            for member in others(nodes).filter(|member| peers.insert(member.id)) {
                senders.spawn(shipping::run(Arc::downgrade(&core), member.id));
            }
        }
        if gate.is_some() && is_start_copied(&core) {
            gate = None;
        } else if gate.is_some() && is_current {
            publish_end(&core).await;
            gate = None;
        }
        core.health.post("audit copies", health::lags(&core));
        let failure = reconcile(&core, SILENCE_MAX).await.err();
        core.record_job(
            "the list of audit logs",
            failure.as_ref().filter(|failure| is_lasting(failure)),
        );

        let (registry, now) = (Registry::read(&core).ok(), core.env.clock.monotonic());
        if inspected
            .as_ref()
            .is_none_or(|(seen, time)| *seen != registry || now.since(*time) >= INSPECTION_INTERVAL)
        {
            inspected = Some((registry, now));
            let failure = inspect(&core).await.err();
            core.record_job(
                "the copies of audit logs",
                failure.as_ref().filter(|failure| is_lasting(failure)),
            );
        }
        let pause = if core.is_current() && gate.is_none() {
            INTERVAL
        } else {
            STARTING_INTERVAL
        };
        drop(core);
        match changes {
            Some([mut roster, mut logs]) => tokio::select! {
                _ = roster.changed() => {}
                _ = logs.changed() => {}
                () = sleep(pause) => {}
            },
            None => sleep(pause).await,
        }
    }
}

/// Accepts all gaps, including that of a node that was removed just now. Returns each node's name
/// with the cause.
pub async fn accept_gaps(core: &Core) -> Result<Vec<(String, String)>, Failure> {
    reconcile(core, SILENCE_MAX).await?;
    sources::accept_gaps(core).await
}

/// Refuses calls until the node has signed on.
pub(super) fn refuse_calls(core: &Core) {
    if let Some(nodes) = core.nodes().filter(|nodes| nodes.copies_audit_log()) {
        *locked(&core.extensions.get::<Gate>().0) = Some(Box::new(nodes.refuse_calls()));
    }
}

/// Stops serving, signs off and sends the rest of the log, before this node stops or is removed.
pub async fn hand_over(core: &Core) {
    let Some(nodes) = core.nodes() else {
        return;
    };
    refuse_calls(core);
    if nodes.copies_audit_log() && nodes.wait_until_idle(LAST_CALLS_TIMEOUT).await {
        ending::mark(core, SIGN_OFF).await;
    }
    core.outbox.holders.retry();
    publish_end(core).await;
}

/// Reverses [`hand_over`], for a node that was not removed after all.
pub async fn serve_again(core: &Core) {
    if core
        .nodes()
        .is_some_and(|nodes| nodes.members().iter().any(|member| member.id == nodes.id()))
    {
        let _gate = sign_on(core).await;
        publish_end(core).await;
    }
}

/// Returns the guard that refuses calls. Keep it until the sign-on would outlive this node.
async fn sign_on(core: &Core) -> Option<Box<dyn Send>> {
    let gate = locked(&core.extensions.get::<Gate>().0).take()?;
    ending::mark(core, SIGN_ON).await;
    Some(gate)
}

/// Returns whether another node has a record from after the unsealing.
fn is_start_copied(core: &Core) -> bool {
    core.nodes().is_some_and(|nodes| {
        others(nodes).any(|member| core.outbox.holders.get(member.id).end > Some(start(core)))
    })
}

/// Sends the rest of the log, and records where it ends if a node lacks some of it.
async fn publish_end(core: &Core) {
    flush(core).await;
    let noted = timeout(LAST_COMMIT_TIMEOUT, reconcile(core, Duration::ZERO)).await;
    if let Err(failure) = noted.unwrap_or(Err(StoreError::Uncertain.into())) {
        tracing::warn!(%failure, "cannot record where this node's audit log ends");
    }
}

/// Other conditions report a store that is slow or full.
fn is_lasting(failure: &Failure) -> bool {
    use StoreError::{Busy, Full, SharedFull, Uncertain};
    !matches!(
        failure,
        Failure::Internal(Cause::Store(Busy | Full | SharedFull | Uncertain))
    )
}

pub(super) fn start(core: &Core) -> LogPosition {
    *core
        .extensions
        .get::<Start>()
        .0
        .get_or_init(|| core.audit.durable_end())
}

fn others(nodes: &Nodes) -> impl Iterator<Item = Member> {
    nodes
        .members()
        .into_iter()
        .filter(|member| member.id != nodes.id())
}

/// Prunes the copies, reports gaps, and records how much of each former node's log exists.
async fn inspect(core: &Core) -> Result<(), Failure> {
    let mirrored = mirror::update(core).await;
    if !core.is_current() {
        return mirrored;
    }
    let mut logs = Registry::read(core)?.unattended(core);
    logs.retain(Log::is_detached);
    let sources = sources::locate(core, logs).await;
    core.health.post(
        health::GAPS,
        sources
            .iter()
            .filter_map(|source| health::gap(core, source).or_else(|| health::flaw(source))),
    );
    // The log of a standby grows all the time.
    let former = sources.iter().filter(|source| source.log.ended.is_some());
    for source in former.filter(|_| is_writable(core)) {
        let held = source.extent.filter(|_| source.holder.is_none());
        if let Some(end) = held.map(|extent| extent.end) {
            Registry::update_log(core, source.log.id, None, &|log| log.end = log.end.max(end))
                .await?;
        }
    }
    mirrored
}

/// Commits what this server knows of the logs. A copy counts as behind after `silence`.
async fn reconcile(core: &Core, silence: Duration) -> Result<(), Failure> {
    if !is_writable(core) {
        return Ok(());
    }
    let now = core.env.clock.now();
    let change = |registry: &mut Registry| {
        // The entry of a reverted log must not get positions of its new branch.
        if let Some(nodes) = core.nodes().filter(|_| forks::is_checked(core)) {
            list_own(core, nodes, registry, now);
            note_lags(core, nodes, registry, silence);
        }
        if core.lead().is_some() {
            let is_former = |log: &&mut Log| {
                log.id != core.audit.id() && !is_of_member(core, log) && !log.is_of_standby()
            };
            registry
                .logs
                .iter_mut()
                .filter(is_former)
                .for_each(|log| end(log, now));
        }
    };
    Registry::update(core, None, &change).await
}

fn is_of_member(core: &Core, log: &Log) -> bool {
    core.nodes().is_some_and(|nodes| {
        nodes
            .members()
            .iter()
            .any(|member| log.node_in(nodes) == Some(member.id))
    })
}

fn end(log: &mut Log, now: UnixMillis) {
    if log.ended.is_none() {
        // Stopped trails were not delivered while the node could return.
        (log.ended, log.delivered) = (Some(now.into()), None);
    }
}

/// Lists this node's log, in place of any other under its number.
pub(super) fn list_own(core: &Core, nodes: &Nodes, registry: &mut Registry, now: UnixMillis) {
    let id = core.audit.id();
    let has_own_number = |log: &Log| log.node_in(nodes) == Some(nodes.id());
    if !registry
        .get(id)
        .is_some_and(|log| has_own_number(log) && log.ended.is_none())
    {
        let standby = registry.get(id).and_then(|log| log.standby);
        let is_placeholder = |log: &Log| has_own_number(log) && log.coverage == Coverage::Unnamed;
        registry
            .logs
            .retain(|log| log.id != id && !is_placeholder(log));
        for log in registry.logs.iter_mut().filter(|log| has_own_number(log)) {
            end(log, now);
        }
        let listed = segments(core.audit.folder()).unwrap_or_default();
        registry.logs.push(Log {
            id,
            history: nodes.history(),
            node: nodes.id(),
            first: listed.first().map_or(1, |(number, _)| *number),
            standby,
            ..Log::default()
        });
    }
    let has_diverged = |member: Member| {
        matches!(
            core.outbox.holders.get(member.id).lag,
            Some((Lag::Diverged, _))
        )
    };
    let coverage = match nodes.copies_audit_log() {
        true if others(nodes).any(has_diverged) => Coverage::Diverged,
        true => Coverage::Copied,
        false => Coverage::Uncopied,
    };
    if let Some(own) = registry.logs.iter_mut().find(|log| log.id == id) {
        nodes.name().clone_into(&mut own.name);
        if own.coverage != coverage {
            (own.coverage, own.end) = (coverage, core.audit.durable_end());
        }
    }
}

/// Makes the list reveal each copy of this log that is behind, and each node that sends none.
fn note_lags(core: &Core, nodes: &Nodes, registry: &mut Registry, silence: Duration) {
    let (now, durable) = (core.env.clock.monotonic(), core.audit.durable_end());
    for member in others(nodes).filter(|_| nodes.copies_audit_log()) {
        let holder = core.outbox.holders.get(member.id);
        let lag = holder
            .lag
            .filter(|(lag, since)| *lag != Lag::Silent || now.since(*since) >= silence);
        if lag.is_none() && !silence.is_zero() {
            continue;
        }
        // A node that has not answered since the unsealing has nothing that was written since.
        let copied = holder.end.unwrap_or_else(|| start(core));
        if let Some(own) = registry
            .logs
            .iter_mut()
            .find(|log| log.id == core.audit.id())
            && (own.end..durable).contains(&copied)
        {
            own.end = durable;
        }
        let is_its = |log: &&mut Log| log.node_in(nodes) == Some(member.id) && log.ended.is_none();
        match (registry.logs.iter_mut().find(is_its), lag) {
            (Some(log), Some((Lag::Unsupported, _))) if log.coverage != Coverage::Unnamed => {
                log.coverage = Coverage::Uncopied;
            }
            (None, Some((Lag::Unsupported | Lag::Silent, _))) => registry.logs.push(Log {
                id: core.env.random_bytes(),
                name: member.name,
                history: nodes.history(),
                node: member.id,
                ..Log::default()
            }),
            _ => {}
        }
    }
}
