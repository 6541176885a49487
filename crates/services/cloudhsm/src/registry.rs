//! The run-time state of hosted HSMs, shared by the API, the operator commands and `hsm_hosting`.
//! It also carries requests to the reconciler, and unseal secrets to HSMs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use strongroom_base::UnixMillis;
use strongroom_core::key_process::failures::Failures;
use strongroom_core::key_process::{CallError, Client};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command::UnsealProgress;
use strongroom_key_protocol::status::Status;
use tokio::sync::{Notify, mpsc, oneshot};

/// The state of an HSM's process.
#[derive(Clone, Debug)]
pub enum RunState {
    /// It starts when an application connects.
    Idle,
    /// It is starting.
    Starting,
    /// It waits for auto-unseal, and accepts secrets from operators in the meantime.
    Fetching(UnsealEndpoint),
    /// It waits for operators to unseal it.
    Sealed(UnsealEndpoint),
    /// It waits for InitializeCluster.
    Uninitialized,
    /// It serves applications.
    Serving,
    /// It failed for this reason, and will be restarted.
    Failing(String),
    /// It erased its keys and does not start again.
    Zeroized,
}

impl RunState {
    /// Every value of [`RunState::name`].
    pub const NAMES: [&str; 7] = [
        "idle",
        "starting",
        "sealed",
        "uninitialized",
        "serving",
        "failing",
        "zeroized",
    ];

    /// Returns the endpoint for unseal secrets, if the HSM accepts any.
    pub fn unseal_endpoint(&self) -> Option<&UnsealEndpoint> {
        match self {
            Self::Fetching(endpoint) | Self::Sealed(endpoint) => Some(endpoint),
            _ => None,
        }
    }

    /// Returns its name in `strongroom status` and in the metrics.
    pub fn name(&self) -> &'static str {
        let [
            idle,
            starting,
            sealed,
            uninitialized,
            serving,
            failing,
            zeroized,
        ] = Self::NAMES;
        match self {
            Self::Idle => idle,
            Self::Starting | Self::Fetching(_) => starting,
            Self::Sealed(_) => sealed,
            Self::Uninitialized => uninitialized,
            Self::Serving => serving,
            Self::Failing(_) => failing,
            Self::Zeroized => zeroized,
        }
    }
}

/// The run-time state of an HSM.
#[derive(Clone)]
pub struct HsmEntry {
    pub cluster: String,
    pub state: RunState,
    pub failures: Failures,
    /// The connection to its most recent process.
    pub client: Option<Client>,
    /// When the trust anchors for mutual TLS expire, as it last reported.
    pub(crate) trust_anchor_expiries: Vec<UnixMillis>,
}

/// A handle for sending unseal secrets to a sealed HSM.
#[derive(Clone, Debug)]
pub struct UnsealEndpoint {
    /// The public key to encrypt the secrets to.
    pub exchange_key: [u8; 32],
    requests: mpsc::Sender<UnsealRequest>,
}

/// An encrypted unseal secret, and the channel for the result.
pub(crate) struct UnsealRequest {
    pub(crate) encrypted_secret: Vec<u8>,
    pub(crate) reply: oneshot::Sender<Result<UnsealProgress, CallError>>,
}

/// An operator's request for an immediate backup.
pub(crate) struct BackupRequest {
    /// The id of the cluster.
    pub(crate) cluster: String,
    /// Receives the backup's id or an error message. Dropped if the cluster is unknown.
    pub(crate) reply: oneshot::Sender<Result<String, String>>,
}

/// Returns the path of an HSM's socket, from the ids of its cluster and of the HSM.
type SocketPath = Box<dyn Fn(&str, &str) -> PathBuf + Send + Sync>;

/// The hosted HSMs, by id.
#[derive(Default)]
pub struct HsmRegistry {
    entries: Mutex<BTreeMap<String, HsmEntry>>,
    backup_requests: Mutex<Vec<BackupRequest>>,
    reconcile: Notify,
    socket_path: OnceLock<SocketPath>,
    /// Held while an HSM process starts. Processes that obtain secret memory at the same time can
    /// each get too little of it.
    pub(crate) start_lock: tokio::sync::Mutex<()>,
    /// The number of clusters whose daily backup this node skips, as the leader, to save space.
    pub skipped_backups: AtomicUsize,
}

impl HsmRegistry {
    /// Returns the registry of an open server.
    pub fn of(core: &Core) -> Arc<Self> {
        core.extensions.get()
    }

    /// Asks the reconciler for another pass, after a change to the stored clusters.
    pub fn request_reconcile(&self) {
        self.reconcile.notify_one();
    }

    /// Waits for [`HsmRegistry::request_reconcile`]. A request made since the last call is not
    /// lost.
    pub(crate) async fn reconcile_requested(&self) {
        self.reconcile.notified().await;
    }

    /// Backs up a cluster at once. Returns the backup's id, or an error message for the operator.
    pub async fn back_up(&self, cluster: &str) -> Result<String, String> {
        let (reply, result) = oneshot::channel();
        let cluster = cluster.to_owned();
        self.backup_requests()
            .push(BackupRequest { cluster, reply });
        self.request_reconcile();
        let unknown = "this server has no such cluster; see `aws cloudhsmv2 describe-clusters`";
        result.await.unwrap_or_else(|_| Err(unknown.to_owned()))
    }

    /// Removes and returns the pending backup requests.
    pub(crate) fn take_backup_requests(&self) -> Vec<BackupRequest> {
        std::mem::take(&mut *self.backup_requests())
    }

    /// Returns the state of a registered HSM.
    pub fn state(&self, id: &str) -> Option<RunState> {
        Some(self.entries().get(id)?.state.clone())
    }

    /// Sets where the sockets of HSMs are.
    pub(crate) fn set_socket_path(&self, path: SocketPath) {
        self.socket_path.get_or_init(|| path);
    }

    /// Returns the path of an HSM's socket, unless this server hosts no HSMs.
    pub(crate) fn socket(&self, cluster: &str, hsm: &str) -> Option<PathBuf> {
        Some(self.socket_path.get()?(cluster, hsm))
    }

    /// Returns the sockets of this node's HSMs of `cluster` that accept applications.
    pub(crate) fn sockets(&self, cluster: &str) -> Vec<PathBuf> {
        let entries = self.entries();
        let accepting = entries.iter().filter(|(_, entry)| {
            entry.cluster == cluster && matches!(entry.state, RunState::Serving | RunState::Idle)
        });
        let paths = accepting.filter_map(|(id, _)| self.socket(cluster, id));
        paths.collect()
    }

    /// Returns a snapshot of all HSMs.
    pub fn all(&self) -> Vec<(String, HsmEntry)> {
        let entries = self.entries();
        let all = entries.iter();
        all.map(|(id, entry)| (id.clone(), entry.clone())).collect()
    }

    /// Adds an HSM of `cluster`, unless it is already registered.
    pub(crate) fn register(&self, id: &str, cluster: &str, state: RunState) {
        self.entries()
            .entry(id.to_owned())
            .or_insert_with(|| HsmEntry {
                cluster: cluster.to_owned(),
                state,
                failures: Failures::default(),
                client: None,
                trust_anchor_expiries: Vec::new(),
            });
    }

    /// Records a failure that does not change the state of an HSM.
    pub(crate) fn record_failure(&self, id: &str, explanation: String) {
        if let Some(entry) = self.entries().get_mut(id) {
            entry.failures.record(explanation);
        }
    }

    /// Sets the state of a registered HSM, and counts a failure if the state is `Failing`.
    pub(crate) fn set_state(&self, id: &str, state: RunState) {
        if let Some(entry) = self.entries().get_mut(id) {
            if let RunState::Failing(explanation) = &state {
                entry.failures.record(explanation.clone());
            }
            entry.state = state;
        }
    }

    /// Records the connection to the new process of a registered HSM.
    pub(crate) fn set_client(&self, id: &str, client: Client) {
        if let Some(entry) = self.entries().get_mut(id) {
            entry.client = Some(client);
        }
    }

    /// Records when the trust anchors of a registered HSM expire.
    pub(crate) fn set_trust_anchor_expiries(&self, id: &str, expiries: Vec<UnixMillis>) {
        if let Some(entry) = self.entries().get_mut(id) {
            entry.trust_anchor_expiries = expiries;
        }
    }

    /// Removes a deleted HSM.
    pub(crate) fn remove(&self, id: &str) -> Option<HsmEntry> {
        self.entries().remove(id)
    }

    fn backup_requests(&self) -> MutexGuard<'_, Vec<BackupRequest>> {
        self.backup_requests
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, HsmEntry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl UnsealEndpoint {
    /// Creates the endpoint for a sealed process, and the channel on which its secrets arrive.
    pub(crate) fn new(status: &Status) -> (Self, mpsc::Receiver<UnsealRequest>) {
        let (requests, receiver) = mpsc::channel(1);
        let exchange_key = status.exchange_key;
        (
            Self {
                exchange_key,
                requests,
            },
            receiver,
        )
    }

    /// Sends an unseal secret. Returns `None` if the HSM has stopped waiting for one.
    pub async fn submit(
        &self,
        encrypted_secret: Vec<u8>,
    ) -> Option<Result<UnsealProgress, CallError>> {
        let (reply, result) = oneshot::channel();
        self.requests
            .send(UnsealRequest {
                encrypted_secret,
                reply,
            })
            .await
            .ok()?;
        result.await.ok()
    }
}
