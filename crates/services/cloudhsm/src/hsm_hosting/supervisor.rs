//! Supervises one HSM: starts and unseals it, opens or creates its cluster, loads the stored
//! records, and commits its changes. Restarts the HSM if it exits.

use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{Shutdown, shutdown};
use strongroom_base::Secret;
use strongroom_core::key_process::{Client, warn_without_secret_memory};
use strongroom_core::protection::Protection;
use strongroom_core::restriction::Restriction;
use strongroom_core::runner::Backoff;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::control::{
    ClusterSeal, CreateInitialUsers, GetUsage, OpenCluster, SetProtection, TakeChanges, Usage,
};
use strongroom_key_protocol::mode::Mode;
use tokio::io::Interest;
use tokio::net::UnixDatagram;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::commits::RecordVersions;
use super::distributed::{self, Replica};
use super::lifecycle::{cluster, mark_started, own_cluster};
use super::process::Process;
use super::recorder::{Phase, Recording, STOP_TIMEOUT};
use super::replication::{CommitOutcome, Replicator};
use super::sockets::Socket;
use super::unsealing::SealedHsm;
use super::{HostContext, HsmError, metrics};
use crate::certificates;
use crate::queries::HsmQueries;
use crate::records::{HsmClusterRecord, HsmIdentityRecord, HsmStage};
use crate::registry::{HsmRegistry, RunState};

/// The bounds of the exponential backoff between restarts.
const RESTART_DELAY_MIN: Duration = Duration::from_millis(200);
const RESTART_DELAY_MAX: Duration = Duration::from_secs(10);
/// The poll interval for the cluster certificate when no notification arrives.
const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before a first start that the backup journal refused is recorded again.
const JOURNAL_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The interval between samples of an HSM's usage.
const METRICS_INTERVAL: Duration = Duration::from_secs(60);
/// How often an HSM is told whether its cluster is protected.
const PROTECTION_INTERVAL: Duration = Duration::from_secs(1);
/// How long an HSM that lacks a change may take to stop serving, before it is killed.
const LAGGING_STOP_TIMEOUT: Duration = Duration::from_millis(100);
const NO_WAIT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 0,
};

/// The supervisor of one HSM.
pub(super) struct Supervisor {
    pub(super) core_handle: Weak<Core>,
    pub(super) context: Weak<dyn HostContext>,
    pub(super) replicator: Arc<Replicator>,
    /// Notified when the cluster's record may have changed.
    pub(super) changed: Arc<Notify>,
    /// The HSM's id, `hsm-…`.
    pub(super) id: String,
    /// The cluster's id.
    pub(super) label: String,
    /// The PIN of the initial users. Set only for a development server's built-in HSM, which starts
    /// on demand.
    pub(super) development_pin: Option<Arc<Secret<String>>>,
}

/// Records the failure of an HSM for `strongroom status` and the metrics.
pub(super) fn record_failure(core: &Core, id: &str, error: &HsmError) {
    core.metrics.note_hsm_failure();
    HsmRegistry::of(core).set_state(id, RunState::Failing(error.to_string()));
}

impl Supervisor {
    /// Keeps the HSM running until it is zeroized or deleted, or the server is sealed.
    ///
    /// `standby` is its first process, if that was started while the server was sealed.
    pub(super) async fn supervise(self, mut socket: Socket, mut standby: Option<Process>) {
        let mut backoff = Backoff::default();
        loop {
            if self.development_pin.is_some()
                && wait_for_connection(&socket.listener).await.is_err()
            {
                return;
            }
            let result = self.run(&mut socket, standby.take(), &mut backoff).await;
            self.replicator.leave(&self.id).await;
            let was_serving = self.is_serving();
            match result {
                Ok(CommitOutcome::Zeroized) => {
                    self.set_state(RunState::Zeroized);
                    return self.request_reconcile();
                }
                Err(HsmError::Sealed | HsmError::Retired) => return self.request_reconcile(),
                // The socket's file stays, so that clients keep trying to reach the next server.
                Err(HsmError::Stopped) => return std::future::pending().await,
                Ok(CommitOutcome::Running) => {}
                Err(_)
                    if self
                        .core()
                        .map_or(true, |core| core.records.is(Restriction::Sealed)) =>
                {
                    return;
                }
                Err(error) => {
                    tracing::error!(hsm = self.id, %error, "an HSM stopped; restarting it");
                    if let Some(core) = self.core_handle.upgrade() {
                        record_failure(&core, &self.id, &error);
                    }
                    self.record_usage(None);
                }
            }
            let delay = backoff.after_failure(RESTART_DELAY_MIN, RESTART_DELAY_MAX);
            // Clients wait for an HSM that crashed, but not for one that cannot start.
            tokio::select! {
                () = tokio::time::sleep(delay) => {}
                never = reject_connections(&socket), if !was_serving => match never {},
            }
        }
    }

    fn set_state(&self, state: RunState) {
        if let Some(core) = self.core_handle.upgrade() {
            HsmRegistry::of(&core).set_state(&self.id, state);
        }
    }

    fn is_serving(&self) -> bool {
        let state = self
            .core_handle
            .upgrade()
            .and_then(|core| HsmRegistry::of(&core).state(&self.id));
        matches!(state, Some(RunState::Serving))
    }

    fn request_reconcile(&self) {
        if let Some(core) = self.core_handle.upgrade() {
            HsmRegistry::of(&core).request_reconcile();
        }
    }

    fn record_usage(&self, usage: Option<&Usage>) {
        if let Some(core) = self.core_handle.upgrade() {
            let cluster = &self.replicator.name;
            metrics::record_usage(&core, cluster, &self.id, usage);
        }
    }

    fn core(&self) -> Result<Arc<Core>, HsmError> {
        self.core_handle.upgrade().ok_or(HsmError::Sealed)
    }

    /// Reads the cluster. Fails with [`HsmError::Retired`] if this HSM was zeroized or deleted.
    fn own_cluster(&self) -> Result<HsmClusterRecord, HsmError> {
        own_cluster(&*self.core()?, &self.replicator.name, &self.id)
    }

    async fn run(
        &self,
        socket: &mut Socket,
        standby: Option<Process>,
        backoff: &mut Backoff,
    ) -> Result<CommitOutcome, HsmError> {
        self.own_cluster()?;
        self.set_state(RunState::Starting);
        let process = match standby {
            Some(process) => process,
            None => self.start(socket).await?,
        };
        HsmRegistry::of(&*self.core()?).set_client(&self.id, process.control.clone());
        self.unseal(&process, socket).await?;
        self.open_cluster(&process.control).await?;
        self.create_initial_users(&process.control).await?;
        let trust_anchor = process.while_running(self.wait_for_certificate()).await??;
        let (process, listener) = (Arc::new(process), socket.listener.try_clone()?);
        let (core, cluster) = (self.core()?, self.own_cluster()?);
        let recording = Recording::start(
            &core,
            cluster,
            &self.id,
            &process.control,
            Arc::clone(&process),
        )?;
        drop(core);
        recording.wait_for(Phase::Recording).await;
        let stopping = async {
            recording.server_stops().await;
            // New clients are refused as if the server had exited, so they try again or elsewhere.
            let _ = shutdown(&listener, Shutdown::Read);
            recording.finish(STOP_TIMEOUT).await;
        };
        let result = tokio::select! {
            result = self.serve(&process, &recording, socket, trust_anchor, backoff) => result,
            () = stopping => Err(HsmError::Stopped),
        };
        recording.finish(STOP_TIMEOUT).await;
        drop(process);
        recording.wait_for(Phase::Closed).await;
        result
    }

    /// Lets the HSM serve applications until it ends, and then logs its remaining uses of keys.
    async fn serve(
        &self,
        process: &Process,
        recording: &Recording,
        socket: &mut Socket,
        trust_anchor: Option<Vec<u8>>,
        backoff: &mut Backoff,
    ) -> Result<CommitOutcome, HsmError> {
        let evicted = Arc::new(Notify::new());
        self.report_protection(&process.control).await?;
        let replica = self.join(process, &evicted).await?;
        if let Some(trust_anchor) = trust_anchor {
            let trust_anchor = certificates::certificate(&trust_anchor);
            socket.write_client_files(&self.label, &trust_anchor)?;
        }
        socket.publish()?;
        self.set_state(RunState::Serving);
        backoff.reset();
        let replicating = async {
            match &replica {
                Some(replica) => replica.run(recording).await,
                None => self.commit_changes(process, recording).await,
            }
        };
        let result = tokio::select! {
            result = replicating => result,
            never = self.collect_metrics(&process.control) => match never {},
            never = self.follow_protection(&process.control) => match never {},
            () = evicted.notified() => Err(HsmError::Lagging),
        };
        // The replica is still alive, so other nodes wait for this HSM until it has stopped.
        match result {
            Err(HsmError::Lagging) => recording.finish(LAGGING_STOP_TIMEOUT).await,
            _ => recording.finish(STOP_TIMEOUT).await,
        }
        result
    }

    /// Loads the records and tells the HSM to serve. Returns its replica if this is a node.
    async fn join<'s>(
        &'s self,
        process: &'s Process,
        evicted: &Arc<Notify>,
    ) -> Result<Option<Replica<'s>>, HsmError> {
        if self.core()?.nodes().is_some() {
            let hsm = (&self.replicator.name, self.id.as_str());
            return Ok(Some(Replica::join(&self.core_handle, hsm, process).await?));
        }
        (self.replicator)
            .join(&self.core_handle, &self.id, &process.control, evicted)
            .await?;
        Ok(None)
    }

    async fn start(&self, socket: &Socket) -> Result<Process, HsmError> {
        let registry = HsmRegistry::of(&*self.core()?);
        let _guard = registry.start_lock.lock().await;
        let context = self.context.upgrade().ok_or(HsmError::Sealed)?;
        Process::start(&*context, &socket.listener).await
    }

    async fn unseal(&self, process: &Process, socket: &mut Socket) -> Result<(), HsmError> {
        let status = process.control.call(&GetStatus {}).await?;
        if self.core()?.settings.development.is_none() {
            warn_without_secret_memory(&self.id, &status);
        }
        let sealed = SealedHsm {
            id: &self.id,
            process,
            status,
            context: &self.context,
            registry: HsmRegistry::of(&*self.core()?),
        };
        sealed.unseal(socket).await
    }

    /// Opens the cluster, or creates it on the first start.
    ///
    /// The cluster's seal is stored before any record. The replicator's lock prevents two HSMs from
    /// both creating one.
    async fn open_cluster(&self, control: &Client) -> Result<(), HsmError> {
        let opening = async {
            let stored = self.own_cluster()?;
            let identity = stored.identity.as_ref();
            let token_label = crate::labels::of(&self.core()?.records, &stored.id)?;
            let opened = control
                .call(&OpenCluster {
                    seal: identity.map_or(&[][..], |identity| &identity.seal),
                    label: self.label.as_bytes(),
                    token_label: token_label.as_bytes(),
                    created: stored.created.0,
                    is_for_development: self.development_pin.is_some(),
                    mode: match stored.enforces_fips {
                        Some(true) => Mode::Fips,
                        Some(false) | None => Mode::Unrestricted,
                    },
                })
                .await?;
            let context = self.context.upgrade().ok_or(HsmError::Sealed)?;
            context.store_root_certificate(&opened.certificates.root)?;
            let mut hsms = stored.hsms.iter();
            let has_run = hsms.any(|hsm| hsm.id == self.id && hsm.stage == HsmStage::Started);
            if identity.is_some() && has_run {
                return Ok(None);
            }
            let identity = identity.cloned();
            let identity = identity.unwrap_or_else(|| new_identity(opened));
            drop(context);
            let name = &self.replicator.name;
            if self.core()?.nodes().is_some() {
                let hsm = (name, self.id.as_str());
                distributed::announce_start(&self.core_handle, hsm, identity).await?;
                return Ok(None);
            }
            self.record_start(identity).await
        };
        let mut refused = self.replicator.exclusively(opening).await?;
        // The HSM keeps running, because after a restart an operator may have to unseal it again.
        while let Some(identity) = refused {
            tokio::time::sleep(JOURNAL_RETRY_DELAY).await;
            refused = self
                .replicator
                .exclusively(self.record_start(identity))
                .await?;
        }
        Ok(())
    }

    /// Records the first start on a single server. Returns `identity` if the journal refuses it.
    async fn record_start(
        &self,
        identity: HsmIdentityRecord,
    ) -> Result<Option<HsmIdentityRecord>, HsmError> {
        let stored = self.own_cluster()?.identity;
        if stored.is_some_and(|stored| stored.seal != identity.seal) {
            return Err(HsmError::Superseded);
        }
        let (core, name, id) = (self.core()?, self.replicator.name.clone(), self.id.clone());
        // The commit must complete even if the supervisor is cancelled.
        let task = strongroom_workers::spawn(async move {
            match mark_started(&core, &name, &id, &identity).await {
                Ok(()) => Ok(None),
                Err(failure) if failure.is_restricted() => Ok(Some(identity)),
                Err(failure) => Err(HsmError::from(failure)),
            }
        });
        task.await.map_err(io::Error::from)?
    }

    /// Creates the initial users of the built-in HSM, unless its cluster already has records.
    async fn create_initial_users(&self, control: &Client) -> Result<(), HsmError> {
        let Some(pin) = &self.development_pin else {
            return Ok(());
        };
        let core = self.core()?;
        let stored = cluster(&core, &self.replicator.name)?.ok_or(HsmError::Retired)?;
        if core.records.hsm_head(&stored.record.storage_id)?.is_some() {
            return Ok(());
        }
        let password = pin.expose().as_bytes();
        let changes = control.call(&CreateInitialUsers { password }).await?;
        let commit =
            RecordVersions::default().to_commit(&core, (&stored.record, &self.id), &changes)?;
        Ok(core.records.commit(commit).await?)
    }

    /// Waits for InitializeCluster, and returns the trust anchor. The built-in HSM needs none.
    async fn wait_for_certificate(&self) -> Result<Option<Vec<u8>>, HsmError> {
        if self.development_pin.is_some() {
            return Ok(None);
        }
        loop {
            let changed = self.changed.notified();
            let core = self.core()?;
            let identity = self.own_cluster()?.identity.ok_or(HsmError::Retired)?;
            if !identity.certificate.is_empty() {
                return Ok(Some(identity.trust_anchor));
            }
            HsmRegistry::of(&core).set_state(&self.id, RunState::Uninitialized);
            drop(core);
            // The timeout covers a change whose notification was missed.
            let _ = timeout(CERTIFICATE_POLL_INTERVAL, changed).await;
        }
    }

    /// Commits the HSM's changes until it exits or is zeroized.
    async fn commit_changes(
        &self,
        process: &Process,
        recording: &Recording,
    ) -> Result<CommitOutcome, HsmError> {
        let change_feed = &process.change_feed;
        loop {
            let changes = process
                .while_running(change_feed.call(&TakeChanges {}))
                .await??;
            if changes.is_zeroized {
                recording.finish_before_zeroization().await;
            }
            let outcome = self
                .replicator
                .commit(&self.core_handle, &self.id, change_feed, changes)
                .await?;
            if outcome == CommitOutcome::Zeroized {
                return Ok(outcome);
            }
        }
    }

    /// Tells the HSM whether its cluster is protected.
    async fn report_protection(&self, control: &Client) -> Result<(), HsmError> {
        let name = &self.replicator.name;
        let is_protected = Protection::of(&self.core()?.records, name.account, &name.id)?.is_on();
        Ok(control.call(&SetProtection { is_protected }).await?)
    }

    /// Repeats that report for as long as the HSM serves. After a failure, it keeps the last one.
    async fn follow_protection(&self, control: &Client) -> Infallible {
        loop {
            tokio::time::sleep(PROTECTION_INTERVAL).await;
            if let Err(error) = self.report_protection(control).await {
                tracing::debug!(hsm = self.id, %error, "cannot report the cluster's protection");
            }
        }
    }

    /// Samples the HSM's usage once a minute.
    async fn collect_metrics(&self, control: &Client) -> Infallible {
        loop {
            let usage = control.call(&GetUsage {}).await;
            self.record_usage(usage.as_ref().ok());
            tokio::time::sleep(METRICS_INTERVAL).await;
        }
    }
}

fn new_identity(opened: ClusterSeal) -> HsmIdentityRecord {
    HsmIdentityRecord {
        seal: opened.seal,
        public_key: opened.public,
        csr: opened.certificates.request,
        hsm_certificate: opened.certificates.hsm,
        hardware_certificate: opened.certificates.hardware,
        certificate: Vec::new(),
        trust_anchor: Vec::new(),
    }
}

/// Closes each connection as it arrives.
async fn reject_connections(socket: &Socket) -> Infallible {
    while wait_for_connection(&socket.listener).await.is_ok() {
        socket.reject_pending();
    }
    std::future::pending().await
}

/// Waits until a connection is pending on `listener`, and leaves it for the HSM to accept.
async fn wait_for_connection(listener: &OwnedFd) -> io::Result<()> {
    // Only readiness is used, which works the same for every type of socket.
    let socket = std::os::unix::net::UnixDatagram::from(listener.try_clone()?);
    let socket = UnixDatagram::from_std(socket)?;
    loop {
        socket.readable().await?;
        let poll_once = || match poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&NO_WAIT)) {
            Ok(0) => Err(io::ErrorKind::WouldBlock.into()),
            Ok(_) => Ok(()),
            Err(error) => Err(error.into()),
        };
        match socket.try_io(Interest::READABLE, poll_once) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests;
