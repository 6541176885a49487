//! Gathers the status of every node and standby for DescribeClusterStatus. Each server describes
//! itself, so the result does not depend on the node that is asked.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_aws::shape;
use strongroom_aws::strongroom::{
    BackupSummary, CertificateFileList, EventTime, HealthCondition, HealthConditionList,
    JournalSummary, NodeDescription, NodeReport, StatusCount, Switch,
};
use strongroom_aws::time::parse_iso8601;
use strongroom_backup::journal::JournalStatus;
use strongroom_backup::schedule::BackupStatus;
use strongroom_core::nodes::{Message, NodeStatus};
use strongroom_core::unsealed::Core;
use strongroom_health::Condition;
use tokio::task::JoinSet;

use super::health::{self, ListedFinding};
use super::{Server, standby_status};
use crate::services::StatusSource;

const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// Asks a node for its [`NodeReport`], in JSON.
#[derive(Encode, Decode)]
struct ReportStatus;

impl Message for ReportStatus {
    const KIND: &'static str = "report-status";
    type Reply = Option<String>;
}

impl Server {
    /// Makes the status available to DescribeClusterStatus, both on `core` and on the other nodes.
    pub(super) fn share_status(&self, core: &Core) {
        self.handle(|server, _, ReportStatus| async move {
            String::from_utf8(shape::encode(&report(server).await?)).ok()
        });
        let server = self.itself.clone();
        core.extensions.get_or_insert_with(|| {
            StatusSource(Box::new(move || {
                let server = server.upgrade();
                Box::pin(async move { Some(describe_all(server?).await) })
            }))
        });
    }
}

async fn describe_all(server: Arc<Server>) -> Vec<NodeDescription> {
    let endpoints = server.settings.standby_metrics.iter().cloned();
    let standbys = JoinSet::from_iter(endpoints.map(standby_status::describe));
    let mut nodes = describe_nodes(server).await;
    let mut standbys = standbys.join_all().await;
    standbys.sort_by_key(|standby| standby.name.as_ref().map(|name| name.as_str().to_owned()));
    nodes.append(&mut standbys);
    nodes
}

async fn describe_nodes(server: Arc<Server>) -> Vec<NodeDescription> {
    let Some(nodes) = server.nodes() else {
        return vec![NodeDescription {
            name: None,
            address: None,
            zone: None,
            role: None,
            state: "serving".into(),
            version: Some(env!("CARGO_PKG_VERSION").into()),
            report: report(server).await,
        }];
    };
    let ids = nodes.members().iter().map(|member| member.id).collect();
    let (cluster, replies) = tokio::join!(
        nodes.cluster_status(),
        nodes.ask_each(ids, &ReportStatus, REPLY_TIMEOUT)
    );
    let describe = |node: NodeStatus| {
        let reply = replies.iter().find(|(id, _)| *id == node.id);
        let json = reply.and_then(|(_, reply)| reply.as_ref().ok()?.as_ref());
        NodeDescription {
            report: json.and_then(|json| shape::decode(json.as_bytes()).ok()),
            // The role of a node that does not answer is unknown.
            role: node.version.is_some().then(|| node.role.as_str().into()),
            name: Some(node.name.into()),
            address: Some(node.address.into()),
            zone: node.zone.map(Into::into),
            state: node.state.into(),
            version: node.version.map(Into::into),
        }
    };
    cluster.nodes.into_iter().map(describe).collect()
}

/// Collects this node's report on a blocking thread, because the first read of a large store can be
/// slow.
async fn report(server: Arc<Server>) -> Option<NodeReport> {
    let reported = strongroom_workers::spawn_blocking(move || read_report(&server)).await;
    reported
        .inspect_err(|error| tracing::error!(%error, "cannot collect the status"))
        .ok()
}

fn read_report(server: &Server) -> NodeReport {
    let mut findings = server.health();
    let of_accounts = findings.iter().filter(|finding| finding.account.is_some());
    let of_accounts = BTreeSet::from_iter(of_accounts.map(|finding| finding.condition));
    findings.retain(|finding| finding.account.is_none());
    let conditions = health::list(&findings).into_iter().map(condition);
    let conditions = conditions.chain(of_accounts.into_iter().map(account_condition));
    let (now, files) = (server.env.clock.now(), server.notices.noted().files);
    let gateway = server.gateway_health.files().unwrap_or_default();
    let certificates = files.certificates.iter().chain(&gateway.certificates);
    let certificates = certificates.filter_map(|expiry| expiry.describe(now));
    NodeReport {
        conditions: HealthConditionList(conditions.collect()),
        backup: server.backups.backup_status().map(backup),
        journal: server.backups.journal_status().map(journal),
        certificates: CertificateFileList(certificates.collect()),
    }
}

fn condition(finding: ListedFinding) -> HealthCondition {
    let known = Condition::ALL
        .iter()
        .find(|condition| condition.name() == finding.name);
    HealthCondition {
        summary: known.map_or("", |known| known.summary()).into(),
        name: finding.name.into(),
        severity: finding.severity.name().into(),
        cause: Some(finding.cause.into()),
        next_step: finding.next_step.into(),
    }
}

/// Describes a condition without its cause, which would name a tenant's resource.
fn account_condition(condition: Condition) -> HealthCondition {
    HealthCondition {
        name: condition.name().into(),
        severity: condition.severity().name().into(),
        summary: condition.summary().into(),
        cause: None,
        next_step: "open Status in that account, or run `strongroom status --all`".into(),
    }
}

fn backup(status: BackupStatus) -> BackupSummary {
    BackupSummary {
        target: status.target.into(),
        last: time(status.last.map(|last| last.time)),
        checked: time(status.checked),
        restorable_until: time(status.restorable_until),
        shares_disk: Switch(status.shares_disk),
    }
}

fn journal(status: JournalStatus) -> JournalSummary {
    let count = |count: u128| StatusCount(i32::try_from(count).unwrap_or(i32::MAX));
    let lag = status
        .lag_seconds
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    JournalSummary {
        mode: status.mode.into(),
        last_file: time(status.time),
        lag_milliseconds: lag.map(|lag| count(lag.as_millis())),
        uncopied_keys: status.uncopied_keys.map(|keys| count(keys.into())),
    }
}

fn time(text: Option<String>) -> Option<EventTime> {
    parse_iso8601(&text?).map(EventTime)
}
