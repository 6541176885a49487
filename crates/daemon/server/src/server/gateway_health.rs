//! The state of the S3 gateway. A development server runs the gateway as its child. In production
//! it is a separate service, which shows that it is alive by connecting to its service socket.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{Message, StoreFault};
use strongroom_core::key_process::failures::Failures;
use strongroom_health::{Condition, Finding};
use tokio::time::Instant;

use crate::server::notices::LoadedFiles;

/// How often a separate gateway connects to the server.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of object stores that are remembered for the gateways of this server.
const STORES_MAX: usize = 64;

/// A separate gateway sends this with each heartbeat while a file that it has loaded needs an
/// operator's attention.
impl Message for LoadedFiles {
    const PATH: &'static str = "/strongroom/s3/loaded-files";
    type Reply = ();
}

/// Where a separate gateway keeps its objects. It sends this with each heartbeat, so that scheduled
/// backups need no setting for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StoreLocation {
    /// In its own folder.
    Folder {
        /// The folder's random ID.
        id: String,
        /// Its path, without symbolic links.
        path: PathBuf,
    },
    /// In another S3 store.
    Remote,
}

impl StoreLocation {
    fn path(&self) -> Option<&Path> {
        match self {
            Self::Folder { path, .. } => Some(path),
            Self::Remote => None,
        }
    }
}

impl Message for StoreLocation {
    const PATH: &'static str = "/strongroom/s3/store-location";
    type Reply = ();
}

/// The state of the gateway.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GatewayState {
    /// The server has no service socket for S3.
    #[default]
    NotConfigured,
    /// A separate gateway is expected, but has not connected recently.
    Disconnected,
    /// The gateway is a child process, which starts with the first request.
    Idle,
    /// The gateway is running.
    Serving,
    /// The child exited or could not start.
    Failing,
}

/// The state and the failures of the gateway.
#[derive(Default)]
pub struct GatewayHealth(Mutex<Observed>);

#[derive(Default)]
struct Observed {
    state: GatewayState,
    last_connection: Option<Instant>,
    failures: Failures,
    /// The last report on its files, and its time.
    files: Option<(LoadedFiles, Instant)>,
    /// When each fault of its store was last reported.
    store_faults: BTreeMap<StoreFault, Instant>,
    /// When each store was first and last reported.
    locations: BTreeMap<StoreLocation, (Instant, Instant)>,
}

impl GatewayHealth {
    /// Records a change of state.
    pub fn set(&self, state: GatewayState) {
        self.observed().state = state;
    }

    /// Logs and records that the child exited or could not start.
    pub fn record_failure(&self, explanation: String) {
        tracing::error!("{explanation}");
        let mut observed = self.observed();
        observed.state = GatewayState::Failing;
        observed.failures.record(explanation);
    }

    /// Records a connection to the service socket of S3.
    pub(crate) fn record_connection(&self) {
        self.observed().last_connection = Some(Instant::now());
    }

    /// Returns whether a separate gateway has connected since the server started.
    pub fn has_connected(&self) -> bool {
        self.observed().last_connection.is_some()
    }

    /// Records a separate gateway's report on its files.
    pub(crate) fn record_files(&self, files: LoadedFiles) {
        self.observed().files = Some((files, Instant::now()));
    }

    /// Returns the report on the gateway's files, for as long as the gateway repeats it.
    pub(crate) fn files(&self) -> Option<LoadedFiles> {
        let (files, time) = self.observed().files.clone()?;
        (time.elapsed() < HEARTBEAT_TIMEOUT).then_some(files)
    }

    /// Records a separate gateway's report on its store.
    pub(crate) fn record_store_fault(&self, fault: StoreFault) {
        self.observed().store_faults.insert(fault, Instant::now());
    }

    /// Returns the conditions of the gateway's store, for as long as the gateway repeats them.
    pub(crate) fn store_findings(&self) -> Vec<Finding> {
        let faults = self.observed().store_faults.clone().into_iter();
        let recent = faults.filter(|(_, time)| time.elapsed() < HEARTBEAT_TIMEOUT);
        recent.map(|(fault, _)| store_finding(fault)).collect()
    }

    /// Records where a separate gateway keeps its objects.
    pub(crate) fn record_location(&self, location: StoreLocation) {
        let locations = &mut self.observed().locations;
        locations.retain(|_, (_, last)| last.elapsed() < HEARTBEAT_TIMEOUT);
        if locations.len() < STORES_MAX {
            let now = Instant::now();
            locations.entry(location).or_insert((now, now)).1 = now;
        }
    }

    /// Returns the stores of the separate gateways that are running.
    pub fn locations(&self) -> Vec<StoreLocation> {
        let locations = self.observed().locations.clone();
        // After a restore, a new gateway reports a folder with a new ID at the path of a gateway
        // that has only just stopped. The stopped gateway's folder is then omitted.
        let is_replaced = |location: &StoreLocation, last: Instant| {
            let mut others = locations.iter();
            others.any(|(other, (first, _))| *first > last && other.path() == location.path())
        };
        let current = locations.iter().filter(|(location, (_, last))| {
            last.elapsed() < HEARTBEAT_TIMEOUT && !is_replaced(location, *last)
        });
        current.map(|(location, _)| location.clone()).collect()
    }

    /// Returns the gateway's state and its recent failures.
    pub fn current(&self) -> (GatewayState, Failures) {
        let observed = self.observed();
        let is_recent = |time: Instant| time.elapsed() < HEARTBEAT_TIMEOUT;
        let state = match observed.state {
            GatewayState::Disconnected if observed.last_connection.is_some_and(is_recent) => {
                GatewayState::Serving
            }
            state => state,
        };
        (state, observed.failures.clone())
    }

    fn observed(&self) -> MutexGuard<'_, Observed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn store_finding(fault: StoreFault) -> Finding {
    let make_room = "delete objects, or enlarge the disk of the gateway's --folder";
    let (problem, next_step) = match fault {
        StoreFault::Filling => ("has little space left", make_room),
        StoreFault::Full => ("is full", make_room),
        StoreFault::Unusable => (
            "cannot be used",
            "check the gateway's --folder, or its --store and credentials; see the gateway's log",
        ),
        StoreFault::Unwritable => (
            "fails to store objects",
            "check the store's free space and its log, then upload an object",
        ),
        StoreFault::Rejected => (
            "is not that of the cluster",
            "restart the gateway with the cluster's store; the gateway's log has the cause",
        ),
    };
    let condition = match fault {
        StoreFault::Filling => Condition::DiskFilling,
        _ => Condition::ObjectStoreFailing,
    };
    condition.found(
        format!("the S3 gateway's object store {problem}"),
        next_step,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_folder_is_replaced_by_a_later_one_at_its_path_unless_its_gateway_still_reports() {
        let health = GatewayHealth::default();
        let [lost, restored] = ["1", "2"].map(|id| StoreLocation::Folder {
            id: id.to_owned(),
            path: "/srv/objects".into(),
        });
        for location in [&lost, &restored] {
            health.record_location(location.clone());
            tokio::time::advance(HEARTBEAT_INTERVAL).await;
        }
        assert_eq!(health.locations(), std::slice::from_ref(&restored));
        health.record_location(lost.clone());
        assert_eq!(health.locations(), [lost, restored]);
    }
}
