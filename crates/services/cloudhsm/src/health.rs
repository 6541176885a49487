//! The health of HSMs as the API reports it, including those that run on other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::nodes::{Message, NodeId};
use strongroom_core::unsealed::Core;

use super::placement;
use super::records::{HostedHsmRecord, HsmClusterRecord, HsmStage};
use super::registry::{HsmRegistry, RunState};

/// A node that takes longer to report is described as unreachable.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The condition of an HSM's process.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) enum Health {
    #[n(0)]
    Starting,
    #[n(1)]
    Sealed,
    #[n(2)]
    Uninitialized,
    #[n(3)]
    Serving,
    /// It does not serve, for this reason.
    #[n(4)]
    Failing(#[n(0)] String),
    #[n(5)]
    Zeroized,
}

/// The health of a node's HSMs, by id.
type Report = BTreeMap<String, Health>;

/// Asks a node for its report. The reply is `None` if the node does not serve.
#[derive(Encode, Decode)]
struct ReportHsms;

impl Message for ReportHsms {
    const KIND: &'static str = "hsm.report";
    type Reply = Option<Report>;
}

/// The reports that the last [`refresh`] received.
#[derive(Default)]
struct Reports(Mutex<BTreeMap<NodeId, Report>>);

impl Reports {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Report>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Answers the other nodes' requests for the health of this node's HSMs.
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, ReportHsms| async move { report(&core) });
}

/// Asks the other nodes for the health of their HSMs.
pub(super) async fn refresh(core: &Core) {
    let Some(nodes) = core.nodes() else {
        return;
    };
    let replies = nodes.ask_others(&ReportHsms, REPORT_TIMEOUT).await;
    let reports = replies
        .into_iter()
        .filter_map(|(node, reply)| Some((node, reply.ok()??)));
    *core.extensions.get::<Reports>().lock() = reports.collect();
}

/// Returns the health of an HSM. For another node's HSM, it is as old as the last [`refresh`].
pub(super) fn of(core: &Core, hsm: &HostedHsmRecord) -> Health {
    let Some(nodes) = core.nodes().filter(|_| !placement::is_local(core, hsm)) else {
        let state = HsmRegistry::of(core).state(&hsm.id);
        return state.map_or(Health::Starting, Health::from);
    };
    let Some(node) = placement::node_of(nodes, hsm) else {
        return Health::Failing(format!(
            "The HSM's node has left the cluster. Add a node to {}, or delete the HSM.",
            hsm.zone
        ));
    };
    match core.extensions.get::<Reports>().lock().get(&node.id) {
        Some(report) => report.get(&hsm.id).cloned().unwrap_or(Health::Starting),
        None => Health::Failing(format!(
            "The HSM's node, {}, is sealed or unreachable. Run `strongroom status --all`.",
            node.name
        )),
    }
}

/// Counts the Availability Zones in which an HSM of `cluster` serves now.
pub async fn serving_zones(core: &Core, cluster: &HsmClusterRecord) -> usize {
    refresh(core).await;
    let hsms = cluster.hsms.iter();
    let serving =
        hsms.filter(|hsm| hsm.stage != HsmStage::Deleting && of(core, hsm) == Health::Serving);
    serving.map(|hsm| &hsm.zone).collect::<BTreeSet<_>>().len()
}

fn report(core: &Core) -> Option<Report> {
    let hsms = HsmRegistry::of(core).all().into_iter();
    let report = hsms.map(|(id, entry)| (id, entry.state.into())).collect();
    core.nodes()?.check_lease().then_some(report)
}

impl From<RunState> for Health {
    fn from(state: RunState) -> Self {
        match state {
            RunState::Idle | RunState::Starting | RunState::Fetching(_) => Self::Starting,
            RunState::Sealed(_) => Self::Sealed,
            RunState::Uninitialized => Self::Uninitialized,
            RunState::Serving => Self::Serving,
            RunState::Failing(reason) => Self::Failing(reason),
            RunState::Zeroized => Self::Zeroized,
        }
    }
}
