//! Gathers the status of every node and standby for DescribeClusterStatus. Each server describes
//! itself, so the result does not depend on the node that is asked.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::strongroom::{
    CertificateFileList, HealthCondition, HealthConditionList, NodeDescription, NodeLines,
    NodeReport, StatusLineList,
};
use strongroom_core::nodes::{Message, NodeId, NodeStatus};
use strongroom_core::unsealed::Core;
use strongroom_health::Condition;
use strongroom_workers::BoxFuture;
use tokio::task::JoinSet;

use super::health::{self, ListedFinding};
use super::{Server, standby_status};
use crate::services::StatusSource;

const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// Longer than a node waits for an HSM or another node that hangs.
const LINES_TIMEOUT: Duration = Duration::from_secs(8);

/// Asks a node for its [`NodeReport`], in JSON.
#[derive(Encode, Decode)]
struct ReportStatus;

impl Message for ReportStatus {
    const KIND: &'static str = "report-status";
    type Reply = Option<String>;
}

/// Asks a node for its [`NodeLines`], in JSON. They are separate from its report, because they wait
/// for its processes.
#[derive(Encode, Decode)]
struct ListStatusLines;

impl Message for ListStatusLines {
    const KIND: &'static str = "list-status-lines";
    type Reply = Option<String>;
}

/// Returns the lines of `strongroom status`, which the layer above this crate assembles.
pub(super) type LineSource = fn(Arc<Server>) -> BoxFuture<'static, StatusLineList>;

impl Server {
    /// Sets the source of the lines that DescribeClusterStatus returns for this server.
    pub fn describe_with(&self, source: fn(Arc<Self>) -> BoxFuture<'static, StatusLineList>) {
        self.line_source.get_or_init(|| source);
    }

    /// Makes the status available to DescribeClusterStatus, both on `core` and on the other nodes.
    pub(super) fn share_status(&self, core: &Core) {
        self.handle(|server, _, ReportStatus| async move {
            String::from_utf8(shape::encode(&report(server).await?)).ok()
        });
        self.handle(|server, _, ListStatusLines| async move {
            let lines = lines(server).await?;
            String::from_utf8(shape::encode(&NodeLines { lines })).ok()
        });
        let server = self.itself.clone();
        core.extensions.get_or_insert_with(|| {
            StatusSource(Box::new(move |includes_lines| {
                let server = server.upgrade();
                Box::pin(async move { Some(describe_all(server?, includes_lines).await) })
            }))
        });
    }
}

async fn describe_all(server: Arc<Server>, includes_lines: bool) -> Vec<NodeDescription> {
    let endpoints = server.settings.standby_metrics.iter().cloned();
    let standbys = JoinSet::from_iter(endpoints.map(standby_status::describe));
    let mut nodes = describe_nodes(server, includes_lines).await;
    let mut standbys = standbys.join_all().await;
    standbys.sort_by_key(|standby| standby.name.as_ref().map(|name| name.as_str().to_owned()));
    nodes.append(&mut standbys);
    nodes
}

async fn describe_nodes(server: Arc<Server>, includes_lines: bool) -> Vec<NodeDescription> {
    let Some(nodes) = server.nodes() else {
        return vec![NodeDescription {
            name: None,
            address: None,
            zone: None,
            role: None,
            state: "serving".into(),
            version: Some(env!("CARGO_PKG_VERSION").into()),
            lines: match includes_lines {
                true => lines(Arc::clone(&server)).await,
                false => None,
            },
            report: Some(report(server).await.unwrap_or_else(missing_report)),
        }];
    };
    let ids = || nodes.members().iter().map(|member| member.id).collect();
    let (cluster, reports, all_lines) = tokio::join!(
        nodes.cluster_status(),
        nodes.ask_each(ids(), &ReportStatus, REPLY_TIMEOUT),
        nodes.ask_each(
            includes_lines.then(ids).unwrap_or_default(),
            &ListStatusLines,
            LINES_TIMEOUT
        )
    );
    let describe = |node: NodeStatus| {
        // An invited node is not asked.
        let was_asked = reports.iter().any(|(id, _)| *id == node.id);
        NodeDescription {
            report: reply_of(node.id, &reports).or_else(|| was_asked.then(missing_report)),
            lines: reply_of(node.id, &all_lines).map(|NodeLines { lines }| lines),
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

/// Decodes the reply of `node`, if it has sent one.
fn reply_of<S: Shape, E>(
    node: NodeId,
    replies: &[(NodeId, Result<Option<String>, E>)],
) -> Option<S> {
    let (_, reply) = replies.iter().find(|(id, _)| *id == node)?;
    shape::decode(reply.as_ref().ok()?.as_ref()?.as_bytes()).ok()
}

async fn lines(server: Arc<Server>) -> Option<StatusLineList> {
    let source = *server.line_source.get()?;
    Some(source(server).await)
}

/// Collects this node's report on a blocking thread, because the first read of a large store can be
/// slow.
async fn report(server: Arc<Server>) -> Option<NodeReport> {
    let reported = strongroom_workers::spawn_blocking(move || read_report(&server)).await;
    reported
        .inspect_err(|error| tracing::error!(%error, "cannot collect the status"))
        .ok()
}

fn missing_report() -> NodeReport {
    NodeReport {
        conditions: HealthConditionList(vec![condition(ListedFinding::unreported())]),
        certificates: CertificateFileList(Vec::new()),
    }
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
