//! What everybody may know of the HSMs that run here: how each of them is, and which wait for a secret that unseals them. Who changes
//! what is stored of them wakes those who start and end them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_hsm_api::command::UnsealProgress;
use strongroom_hsm_api::status::Status;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::key_process::failures::Failures;
use crate::key_process::{CallError, Client};
use crate::kms::Kms;

/// How an HSM is.
#[derive(Clone, Debug)]
pub(crate) enum RunState {
    /// It starts when an application connects.
    Idle,
    /// It will soon be something else.
    Starting,
    /// It waits for the secret that `[seal]` names, and accepts one from operators meanwhile.
    Fetching(UnsealEndpoint),
    /// It waits for operators.
    Sealed(UnsealEndpoint),
    /// It waits for its cluster's certificate.
    Uninitialized,
    /// It answers applications.
    Serving,
    /// It could not be started, for this reason; it is tried again.
    Failing(String),
    /// It erased its keys and does not start again.
    Zeroized,
}

impl RunState {
    /// Every value of [`Condition::name`].
    pub(crate) const NAMES: [&str; 7] = [
        "idle",
        "starting",
        "sealed",
        "uninitialized",
        "serving",
        "failing",
        "zeroized",
    ];

    /// Returns the recipient of unseal secrets, if the HSM accepts any.
    pub(crate) fn unseal_endpoint(&self) -> Option<&UnsealEndpoint> {
        match self {
            Self::Fetching(endpoint) | Self::Sealed(endpoint) => Some(endpoint),
            _ => None,
        }
    }

    /// Returns its name in `strongroom status` and in the metrics.
    pub(crate) fn name(&self) -> &'static str {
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
pub(crate) struct HsmEntry {
    pub(crate) cluster: String,
    pub(crate) state: RunState,
    pub(crate) failures: Failures,
    /// The connection to its most recent process.
    pub(crate) client: Option<Client>,
}

/// An HSM that unseal secrets can be given to.
#[derive(Clone, Debug)]
pub(crate) struct UnsealEndpoint {
    /// What the secrets are boxed to.
    pub(crate) exchange_key: [u8; 32],
    requests: mpsc::Sender<UnsealRequest>,
}

/// An unseal secret in a box, and who wants to know what came of it.
pub(crate) struct UnsealRequest {
    pub(crate) encrypted_secret: Vec<u8>,
    pub(crate) reply: oneshot::Sender<Result<UnsealProgress, CallError>>,
}

/// Somebody who waits for a backup of a cluster that is to be made now.
pub(crate) struct BackupRequest {
    /// The cluster.
    pub(crate) cluster: String,
    /// Takes the id of the backup or the reason why there is none; dropped for an unknown cluster.
    pub(crate) reply: oneshot::Sender<Result<String, String>>,
}

/// The HSMs, by id.
#[derive(Default)]
pub(crate) struct HsmRegistry {
    entries: Mutex<BTreeMap<String, HsmEntry>>,
    backup_requests: Mutex<Vec<BackupRequest>>,
    reconcile: Notify,
    /// Held while an HSM process starts. Processes that obtain secret memory at the same time can
    /// each get too little of it.
    pub(crate) start_lock: tokio::sync::Mutex<()>,
}

impl HsmRegistry {
    /// Returns the registry of an open server.
    pub(crate) fn of(kms: &Kms) -> Arc<Self> {
        kms.extensions.get()
    }

    /// Says that what is stored of clusters has changed.
    pub(crate) fn request_reconcile(&self) {
        self.reconcile.notify_one();
    }

    /// Completes when [`HsmRegistry::wake`] was called since the last time.
    pub(crate) async fn reconcile_requested(&self) {
        self.reconcile.notified().await;
    }

    /// Has a cluster backed up now, and returns the id of the backup or the reason why there is none.
    pub(crate) async fn back_up(&self, cluster: &str) -> Result<String, String> {
        let (reply, result) = oneshot::channel();
        let cluster = cluster.to_owned();
        self.backup_requests()
            .push(BackupRequest { cluster, reply });
        self.request_reconcile();
        let unknown = "this server has no such cluster; see `aws cloudhsmv2 describe-clusters`";
        result.await.unwrap_or_else(|_| Err(unknown.to_owned()))
    }

    /// The backups that are to be made now.
    pub(crate) fn take_backup_requests(&self) -> Vec<BackupRequest> {
        std::mem::take(&mut *self.backup_requests())
    }

    /// How an HSM is, if it runs or ought to.
    pub(crate) fn state(&self, id: &str) -> Option<RunState> {
        Some(self.entries().get(id)?.state.clone())
    }

    /// How all of them are.
    pub(crate) fn all(&self) -> Vec<(String, HsmEntry)> {
        let entries = self.entries();
        let all = entries.iter();
        all.map(|(id, entry)| (id.clone(), entry.clone())).collect()
    }

    /// Adds an HSM of `cluster` in this condition, unless it is known.
    pub(crate) fn register(&self, id: &str, cluster: &str, state: RunState) {
        self.entries()
            .entry(id.to_owned())
            .or_insert_with(|| HsmEntry {
                cluster: cluster.to_owned(),
                state,
                failures: Failures::default(),
                client: None,
            });
    }

    /// Records a failure that does not change the condition of an HSM.
    pub(crate) fn record_failure(&self, id: &str, explanation: String) {
        if let Some(entry) = self.entries().get_mut(id) {
            entry.failures.record(explanation);
        }
    }

    /// Sets the condition of a registered HSM, and records it if it is a failure.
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

    /// Says that an HSM is gone.
    pub(crate) fn remove(&self, id: &str) {
        self.entries().remove(id);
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
    /// Creates the recipient for a sealed process, and the channel on which its secrets arrive.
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

    /// Gives the HSM an unseal secret. `None` when it does not wait for one any more.
    pub(crate) async fn submit(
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
