//! One HSM, from its start to its end: it is unsealed, opens its cluster or makes it, takes what is stored, and then has its changes
//! stored. It starts again whenever it ends.

use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use strongroom_base::Secret;
use strongroom_hsm_api::command::GetStatus;
use strongroom_hsm_api::control::{
    ClusterSeal, CreateInitialUsers, GetUsage, OpenCluster, TakeChanges, Usage,
};
use tokio::io::Interest;
use tokio::net::UnixDatagram;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::commits::Kept;
use super::lifecycle::{cluster, mark_started, may_run};
use super::process::Process;
use super::replication::{Ordering, Settled};
use super::sockets::Socket;
use super::unsealing::SealedHsm;
use super::{HsmError, Premises, metrics};
use crate::key_process::{Client, warn_without_secret_memory};
use crate::kms::Kms;
use crate::services::cloudhsm::certificates;
use crate::services::cloudhsm::records::{HsmClusterRecord, HsmIdentityRecord, HsmStage};
use crate::services::cloudhsm::registry::{Condition, HsmRegistry};

/// The pause before an HSM that ended is started again: at first, and at most.
const RESTART_PAUSE_MIN: Duration = Duration::from_millis(200);
const RESTART_PAUSE_MAX: Duration = Duration::from_secs(10);
/// How often a cluster without a certificate is looked at, beside being told.
const INITIALIZED_LOOK_PAUSE: Duration = Duration::from_secs(1);
/// How often an HSM is asked what it is busy with.
const MEASURE_PAUSE: Duration = Duration::from_secs(60);
const NOW: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 0,
};

/// An HSM that is to run.
pub(super) struct Hosted {
    pub(super) open: Weak<Kms>,
    pub(super) premises: Weak<dyn Premises>,
    pub(super) ordering: Arc<Ordering>,
    /// Notified when the store says something else of the cluster.
    pub(super) changed: Arc<Notify>,
    /// `hsm-…`.
    pub(super) id: String,
    /// What applications see as the name of the token.
    pub(super) label: String,
    /// Of a development server's own: the PIN of its first users. It starts when somebody connects.
    pub(super) first_pin: Option<Arc<Secret<String>>>,
}

/// Records the failure of an HSM for `strongroom status` and the metrics.
pub(super) fn record_failure(kms: &Kms, id: &str, error: &HsmError) {
    kms.metrics.note_hsm_failure();
    HsmRegistry::of(kms).note(id, Condition::Failing(error.to_string()));
}

impl Hosted {
    /// Has the HSM run until it wiped itself, is not wanted any more, or the records are closed.
    /// `standby` is its first process, if that was started while the server was sealed.
    pub(super) async fn keep(self, mut socket: Socket, mut standby: Option<Process>) {
        let mut pause = RESTART_PAUSE_MIN;
        loop {
            if self.first_pin.is_some() && somebody_waits(&socket.listener).await.is_err() {
                return;
            }
            let ended = self.run(&mut socket, standby.take(), &mut pause).await;
            self.ordering.leave(&self.id).await;
            let was_serving = self.is_serving();
            match ended {
                Ok(Settled::Wiped) => {
                    self.note(Condition::Zeroized);
                    return self.wake_host();
                }
                Err(HsmError::Sealed | HsmError::Gone) => return self.wake_host(),
                Ok(Settled::GoesOn) => {}
                Err(error) => {
                    tracing::error!(hsm = self.id, %error, "an HSM ended; starting it again");
                    if let Some(kms) = self.open.upgrade() {
                        record_failure(&kms, &self.id, &error);
                    }
                    self.note_usage(None);
                }
            }
            // Clients wait for the restart of an HSM that crashed, but not for one that cannot start.
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                never = reject_connections(&socket), if !was_serving => match never {},
            }
            pause = (pause * 2).min(RESTART_PAUSE_MAX);
        }
    }

    fn note(&self, condition: Condition) {
        if let Some(kms) = self.open.upgrade() {
            HsmRegistry::of(&kms).note(&self.id, condition);
        }
    }

    fn is_serving(&self) -> bool {
        let condition = self
            .open
            .upgrade()
            .and_then(|kms| HsmRegistry::of(&kms).condition(&self.id));
        matches!(condition, Some(Condition::Serving))
    }

    fn wake_host(&self) {
        if let Some(kms) = self.open.upgrade() {
            HsmRegistry::of(&kms).wake();
        }
    }

    fn note_usage(&self, usage: Option<&Usage>) {
        if let Some(kms) = self.open.upgrade() {
            let cluster = &self.ordering.name;
            metrics::record_usage(&kms, cluster, &self.id, usage);
        }
    }

    fn kms(&self) -> Result<Arc<Kms>, HsmError> {
        self.open.upgrade().ok_or(HsmError::Sealed)
    }

    /// Reads the cluster. Fails with [`HsmError::Gone`] if this HSM was zeroized or deleted.
    fn own_cluster(&self) -> Result<HsmClusterRecord, HsmError> {
        let found = cluster(&*self.kms()?, &self.ordering.name)?.map(|found| found.record);
        found
            .filter(|record| may_run(record, &self.id))
            .ok_or(HsmError::Gone)
    }

    async fn run(
        &self,
        socket: &mut Socket,
        standby: Option<Process>,
        pause: &mut Duration,
    ) -> Result<Settled, HsmError> {
        self.own_cluster()?;
        self.note(Condition::Starting);
        let process = match standby {
            Some(process) => process,
            None => self.start(socket).await?,
        };
        HsmRegistry::of(&*self.kms()?).connect(&self.id, process.asking.clone());
        self.unseal(&process, socket).await?;
        self.open_cluster(&process.asking).await?;
        self.make_first_users(&process.asking).await?;
        let authority = process.while_running(self.wait_for_certificate()).await??;
        let ended = Arc::new(Notify::new());
        (self.ordering)
            .join(&self.open, &self.id, &process.asking, &ended)
            .await?;
        if let Some(authority) = authority {
            let authority = certificates::certificate(&authority);
            socket.write_client_files(&self.label, &authority)?;
        }
        socket.show()?;
        self.note(Condition::Serving);
        *pause = RESTART_PAUSE_MIN;
        tokio::select! {
            ended = self.keep_changes(&process) => ended,
            never = self.measure(&process.asking) => match never {},
            () = ended.notified() => Err(HsmError::Late),
        }
    }

    async fn start(&self, socket: &Socket) -> Result<Process, HsmError> {
        let hsms = HsmRegistry::of(&*self.kms()?);
        let _starting = hsms.starting.lock().await;
        let premises = self.premises.upgrade().ok_or(HsmError::Sealed)?;
        Process::start(&*premises, &socket.listener).await
    }

    async fn unseal(&self, process: &Process, socket: &mut Socket) -> Result<(), HsmError> {
        let status = process.asking.call(&GetStatus {}).await?;
        if self.kms()?.settings.development.is_none() {
            warn_without_secret_memory(&self.id, &status);
        }
        let sealed = SealedHsm {
            id: &self.id,
            process,
            status,
            premises: &self.premises,
            hsms: HsmRegistry::of(&*self.kms()?),
        };
        sealed.unseal(socket).await
    }

    /// Opens the cluster, or makes it: its seal is durable before it has anything else. No two HSMs make one.
    async fn open_cluster(&self, asking: &Client) -> Result<(), HsmError> {
        let opening = async {
            let kms = self.kms()?;
            let found = self.own_cluster()?;
            let identity = found.identity.as_ref();
            let opened = asking
                .call(&OpenCluster {
                    seal: identity.map_or(&[][..], |known| &known.seal),
                    label: self.label.as_bytes(),
                    is_for_development: self.first_pin.is_some(),
                })
                .await?;
            let premises = self.premises.upgrade().ok_or(HsmError::Sealed)?;
            premises.keep_root(&opened.certificates.root)?;
            let mut hsms = found.hsms.iter();
            let has_run = hsms.any(|hsm| hsm.id == self.id && hsm.stage == HsmStage::There);
            if identity.is_some() && has_run {
                return Ok(());
            }
            let identity = identity.cloned();
            let identity = identity.unwrap_or_else(|| new_identity(opened));
            Ok(mark_started(&kms, &self.ordering.name, &self.id, &identity).await?)
        };
        self.ordering.alone(opening).await
    }

    /// Makes the users that a development server begins with.
    async fn make_first_users(&self, asking: &Client) -> Result<(), HsmError> {
        let Some(pin) = &self.first_pin else {
            return Ok(());
        };
        let kms = self.kms()?;
        let found = cluster(&kms, &self.ordering.name)?.ok_or(HsmError::Gone)?;
        if kms.records.hsm_head(&found.record.kept)?.is_some() {
            return Ok(());
        }
        let password = pin.expose().as_bytes();
        let made = asking.call(&CreateInitialUsers { password }).await?;
        let commit = Kept::default().commit(&kms, (&found.record, &self.id), &made)?;
        Ok(kms.records.commit(commit).await?)
    }

    /// Waits until the owner has given the cluster its certificate, and returns that of its authority. A development server's own
    /// needs none.
    async fn wait_for_certificate(&self) -> Result<Option<Vec<u8>>, HsmError> {
        if self.first_pin.is_some() {
            return Ok(None);
        }
        loop {
            let changed = self.changed.notified();
            let kms = self.kms()?;
            let identity = self.own_cluster()?.identity.ok_or(HsmError::Gone)?;
            if !identity.certificate.is_empty() {
                return Ok(Some(identity.authority));
            }
            HsmRegistry::of(&kms).note(&self.id, Condition::Uninitialized);
            drop(kms);
            // Whoever changed it before anybody listened is found by the next look.
            let _ = timeout(INITIALIZED_LOOK_PAUSE, changed).await;
        }
    }

    /// Has stored what the HSM wants to keep, until it ends.
    async fn keep_changes(&self, process: &Process) -> Result<Settled, HsmError> {
        let giving = &process.giving;
        loop {
            let changes = process
                .while_running(giving.call(&TakeChanges {}))
                .await??;
            let settled = self
                .ordering
                .settle(&self.open, &self.id, giving, changes)
                .await?;
            if settled == Settled::Wiped {
                return Ok(settled);
            }
        }
    }

    /// Measures each minute what the HSM is busy with.
    async fn measure(&self, asking: &Client) -> Infallible {
        loop {
            let usage = asking.call(&GetUsage {}).await;
            self.note_usage(usage.as_ref().ok());
            tokio::time::sleep(MEASURE_PAUSE).await;
        }
    }
}

fn new_identity(opened: ClusterSeal) -> HsmIdentityRecord {
    HsmIdentityRecord {
        seal: opened.seal,
        public: opened.public,
        request: opened.certificates.request,
        hsm: opened.certificates.hsm,
        hardware: opened.certificates.hardware,
        certificate: Vec::new(),
        authority: Vec::new(),
    }
}

/// Closes each connection as it arrives.
async fn reject_connections(socket: &Socket) -> Infallible {
    while somebody_waits(&socket.listener).await.is_ok() {
        socket.close_waiting();
    }
    std::future::pending().await
}

/// Completes when a connection waits at `listener`: who connects is the HSM's to accept.
async fn somebody_waits(listener: &OwnedFd) -> io::Result<()> {
    // What is asked of it is true of every socket.
    let socket = std::os::unix::net::UnixDatagram::from(listener.try_clone()?);
    let socket = UnixDatagram::from_std(socket)?;
    loop {
        socket.readable().await?;
        let waiting = || match poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&NOW)) {
            Ok(0) => Err(io::ErrorKind::WouldBlock.into()),
            Ok(_) => Ok(()),
            Err(error) => Err(error.into()),
        };
        match socket.try_io(Interest::READABLE, waiting) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            waits => return waits,
        }
    }
}

#[cfg(test)]
mod tests;
