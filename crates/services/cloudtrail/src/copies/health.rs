//! The health conditions of copies: those that are behind, and logs with a gap.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::hex;
use strongroom_core::audit::copies::Lag;
use strongroom_core::nodes::NodeId;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};

use super::LogId;
use super::registry::{Coverage, SINGLE_NAME};
use super::sources::Source;

/// A shorter lag is normal while a node starts or joins.
const LAG_TIME_MAX: Duration = Duration::from_secs(10);

/// The source of the findings about the logs of former nodes.
pub(super) const GAPS: &str = "audit gaps";

/// By node, the copies of other nodes' logs that this node could not complete.
#[derive(Default)]
pub(super) struct RelayLags(Mutex<BTreeMap<NodeId, Vec<(LogId, Lag)>>>);

impl RelayLags {
    pub(super) fn set(&self, node: NodeId, lags: Vec<(LogId, Lag)>) {
        locked(&self.0).insert(node, lags);
    }
}

/// Reports the present nodes that lack records. An absent node has a condition of its own.
pub(super) fn lags(core: &Core) -> Vec<Finding> {
    let Some(nodes) = core.nodes() else {
        return Vec::new();
    };
    let (now, present) = (core.env.clock.monotonic(), nodes.present());
    let relay_lags = core.extensions.get::<RelayLags>();
    let mut findings = Vec::new();
    for member in nodes
        .members()
        .iter()
        .filter(|member| present.contains(&member.id))
    {
        if let Some((lag, since)) = core.outbox.holders.get(member.id).lag
            && (matches!(lag, Lag::NoRoom | Lag::Diverged) || now.since(since) >= LAG_TIME_MAX)
        {
            findings.push(lagging(&member.name, &core.audit.id(), &lag));
        }
        let relayed = locked(&relay_lags.0);
        let relayed = relayed.get(&member.id).into_iter().flatten();
        let lasting = relayed.filter(|(_, lag)| *lag != Lag::Silent);
        findings.extend(lasting.map(|(log, lag)| lagging(&member.name, log, lag)));
    }
    findings
}

/// Reports a gap from the replacement of the log until the next inspection of the copies.
pub(crate) fn announce_gap(core: &Core) {
    let finding = Condition::AuditGap.found(
        "the audit log has lost records, and a new log is replacing it",
        "run `strongroom status` again in a few seconds",
    );
    core.health.post(GAPS, Some(finding));
}

/// Reports the gap in the log of a former node, if it has one.
pub(super) fn gap(core: &Core, source: &Source) -> Option<Finding> {
    let (owner, cause) = (source.log.owner(), source.gap()?);
    let recovery = match source.log.coverage {
        _ if source.log.copied_until.is_some() || source.log.is_of_standby() => format!(
            "the backup target lacks these records; if you have that server's data folder, copy its audit/*.log into audit/copies/{}; otherwise",
            hex::encode(&source.log.id)
        ),
        // A single server never signs off, so no files can prove its earlier log complete.
        Coverage::Copied if source.log.name == SINGLE_NAME => format!(
            "find out what removed the records, put any segments that you still have into audit/copies/{}, and",
            hex::encode(&source.log.id)
        ),
        Coverage::Copied => format!(
            "{}put the log's segments into audit/copies/{}; if this lasts,",
            start_absent_nodes(core).unwrap_or_default(),
            hex::encode(&source.log.id)
        ),
        _ => "keep its data folder if you have it, and".to_owned(),
    };
    let last = source.extent.and_then(|extent| extent.ending.time);
    let last = last.map_or_else(String::new, |time| {
        format!("; the copy ends at {}", iso8601(time.into()))
    });
    Some(Condition::AuditGap.found(
        format!("the audit log of the {owner} is incomplete: {cause}{last}"),
        format!("{recovery} run `strongroom audit accept-gaps`"),
    ))
}

/// An absent member may have a longer copy. Former nodes must stay off, so the advice has names.
fn start_absent_nodes(core: &Core) -> Option<String> {
    let nodes = core.nodes()?;
    let (members, present) = (nodes.members(), nodes.present());
    let absent = members.iter().filter(|it| !present.contains(&it.id));
    let names: Vec<_> = absent.map(|it| format!("node {}", it.name)).collect();
    (!names.is_empty()).then(|| format!("start {}, or ", names.join(" and ")))
}

/// Reports this server's copy of a log if it is flawed, and another node's is not.
pub(super) fn flaw(source: &Source) -> Option<Finding> {
    let log = &source.log;
    (log.rejects(source.local?) && !log.rejects(source.extent?)).then(|| {
        Condition::AuditCopyLagging.found(
            format!("audit/copies/{} on this node is damaged or lacks segments", hex::encode(&log.id)),
            "check the disk, and move that folder out of the data folder; another node then sends its copy",
        )
    })
}

fn lagging(node: &str, log: &LogId, lag: &Lag) -> Finding {
    let (cause, next_step) = match lag {
        Lag::Backlog => (
            "it is still receiving earlier records",
            "wait before you replace another node",
        ),
        Lag::Silent => ("it does not answer", "check its disk and the network"),
        Lag::Unsupported => (
            "it keeps no copies",
            "remove copy_audit_log from its [cluster]",
        ),
        Lag::NoRoom => (
            "its disk has no room for the copy",
            "free space there or enlarge its disk, or set max_age or max_bytes in [audit] on all \
             nodes; copying then resumes",
        ),
        Lag::Diverged => (
            "it has records that this node lacks, as after a return to a snapshot",
            "leave that folder in place; the reverted node begins a new log once it reaches etcd \
             and has disk space",
        ),
        Lag::Failed(reason) => (
            reason.as_str(),
            "check the disk, and that the server's user owns the audit folder",
        ),
    };
    let log = hex::encode(log);
    Condition::AuditCopyLagging.found(
        format!("audit/copies/{log} on node {node} is behind: {cause}"),
        next_step,
    )
}
