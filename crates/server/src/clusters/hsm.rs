//! One HSM, from its start to its end: it is unsealed, opens its cluster or makes it, takes what is stored, and then has its changes
//! stored. It starts again whenever it ends.

use std::convert::Infallible;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{SocketFlags, accept_with};
use strongroom_base::Secret;
use strongroom_hsm_api::command::{GetStatus, LoadSeal, Unseal, UnsealOutcome};
use strongroom_hsm_api::tending::{
    ClusterSeal, GetUsage, MakeFirstUsers, OpenCluster, TakeChanges, Usage,
};
use tokio::io::Interest;
use tokio::net::UnixDatagram;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::commits::Kept;
use super::ordering::{Ordering, Settled};
use super::sockets::{self, Socket};
use super::stored::{change, cluster};
use super::{HsmError, Premises};
use crate::key_process::hsms::Condition;
use crate::key_process::{Client, Launched, warn_without_secret_memory};
use crate::kms::Kms;
use crate::metrics::Metrics;
use crate::services::cloudhsm::certificates;
use crate::storage::records::{HsmIdentityRecord, HsmStage};
use crate::usage::series;

/// The pause before an HSM that ended is started again: at first, and at most.
const RESTART_PAUSE_MIN: Duration = Duration::from_millis(200);
const RESTART_PAUSE_MAX: Duration = Duration::from_secs(10);
/// How often a cluster without a certificate is looked at, beside being told.
const INITIALIZED_LOOK_PAUSE: Duration = Duration::from_secs(1);
/// How often an HSM is asked what it is busy with.
const MEASURE_PAUSE: Duration = Duration::from_secs(60);
/// The most waiting connections that are closed after one failed start.
const WAITING_CONNECTIONS_MAX: usize = 1024;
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

/// Ends a task when it is dropped.
struct Task(tokio::task::JoinHandle<()>);

impl Task {
    fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(work))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An HSM's process, and the two ways to it.
struct Process {
    asking: Client,
    giving: Client,
    /// Notified when the connection `asking` ends.
    disconnected: Arc<Notify>,
    _serving: [Task; 2],
    _process: Box<dyn Send + Sync>,
}

impl Process {
    /// Awaits `event`, or fails with the cause if the process ends first.
    async fn while_running<T>(&self, event: impl Future<Output = T>) -> Result<T, HsmError> {
        tokio::select! {
            outcome = event => Ok(outcome),
            () = self.disconnected.notified() => Err(self.asking.end_cause().into()),
        }
    }
}

/// Records the failure of an HSM for `strongroom status` and the metrics.
pub(super) fn record_failure(kms: &Kms, id: &str, error: &HsmError) {
    kms.metrics.note_hsm_failure();
    kms.hsms.note(id, Condition::Failing(error.to_string()));
}

impl Hosted {
    /// Has the HSM run until it wiped itself, is not wanted any more, or the records are closed.
    pub(super) async fn keep(self, mut socket: Socket) {
        let mut pause = RESTART_PAUSE_MIN;
        loop {
            if self.first_pin.is_some() && somebody_waits(&socket.listener).await.is_err() {
                return;
            }
            self.note(Condition::Starting);
            let ended = self.run(&mut socket, &mut pause).await;
            self.ordering.leave(&self.id).await;
            match ended {
                Ok(Settled::Wiped) => return self.note(Condition::Zeroized),
                Err(HsmError::Sealed | HsmError::Gone) => return,
                Ok(Settled::GoesOn) => {}
                Err(error) => {
                    tracing::error!(hsm = self.id, %error, "an HSM ended; starting it again");
                    if let Some(kms) = self.open.upgrade() {
                        record_failure(&kms, &self.id, &error);
                    }
                    self.note_usage(None);
                }
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(RESTART_PAUSE_MAX);
        }
    }

    fn note(&self, condition: Condition) {
        if let Some(kms) = self.open.upgrade() {
            kms.hsms.note(&self.id, condition);
        }
    }

    fn note_usage(&self, usage: Option<&Usage>) {
        if let Some(kms) = self.open.upgrade() {
            let cluster = &self.ordering.name;
            series::note_hsm(&kms, &kms.measurements, cluster, &self.id, usage);
        }
    }

    fn kms(&self) -> Result<Arc<Kms>, HsmError> {
        self.open.upgrade().ok_or(HsmError::Sealed)
    }

    async fn run(&self, socket: &mut Socket, pause: &mut Duration) -> Result<Settled, HsmError> {
        let started = self.start(&socket.listener).await;
        let process = started.inspect_err(|_| close_waiting(&socket.listener))?;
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
            sockets::write_down(socket, &self.label, &authority)?;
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

    async fn start(&self, listener: &OwnedFd) -> Result<Process, HsmError> {
        let hsms = Arc::clone(&self.kms()?.hsms);
        let _starting = hsms.starting.lock().await;
        let premises = self.premises.upgrade().ok_or(HsmError::Sealed)?;
        let Launched {
            process,
            exit,
            socket,
            more,
        } = premises.launch_hsm(listener.as_fd())?;
        // It waits long for changes: that says nothing of how fast the key process of the KMS is.
        let metrics = Arc::new(Metrics::new(0));
        let (asking, serve) = Client::connect(socket, Arc::clone(&metrics))?;
        asking.watch_process(&exit);
        let disconnected = Arc::new(Notify::new());
        let notify = Arc::clone(&disconnected);
        let serving = Task::spawn(async move {
            serve.await;
            notify.notify_one();
        });
        let giving = more.into_iter().next();
        let giving = giving.ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))?;
        let (giving, serve) = Client::connect_patiently(giving, metrics)?;
        giving.watch_process(&exit);
        hsms.connect(&self.id, asking.clone());
        let seal = premises.domain_seal()?;
        asking.call(&LoadSeal { seal: &seal }).await?;
        Ok(Process {
            asking,
            giving,
            disconnected,
            _serving: [serving, Task::spawn(serve)],
            _process: process,
        })
    }

    async fn unseal(&self, process: &Process, socket: &mut Socket) -> Result<(), HsmError> {
        let asking = &process.asking;
        let status = asking.call(&GetStatus {}).await?;
        if self.kms()?.settings.development.is_none() {
            warn_without_secret_memory(&self.id, &status);
        }
        let premises = self.premises.upgrade().ok_or(HsmError::Sealed)?;
        let boxes = premises.secrets(&status).await.map_err(HsmError::Secret)?;
        drop(premises);
        if let Some(boxes) = boxes {
            for secret in boxes {
                let progress = asking.call(&Unseal { secret: &secret }).await?;
                if progress.outcome == UnsealOutcome::Opened {
                    return Ok(());
                }
            }
            let text = "the secret that [seal] names does not unseal it";
            return Err(HsmError::Secret(text.to_owned()));
        }
        // People may take long.
        socket.hide()?;
        let mut offers = self.kms()?.hsms.wait_for_secrets(&self.id, &status);
        while let Some(offer) = process.while_running(offers.recv()).await? {
            let secret = &offer.boxed;
            let progress = asking.call(&Unseal { secret }).await;
            let outcome = progress
                .as_ref()
                .map(|progress| progress.outcome)
                .map_err(|error| *error);
            // Whoever offered it may have gone.
            let _ = offer.answer.send(progress);
            if outcome? == UnsealOutcome::Opened {
                self.note(Condition::Starting);
                return Ok(());
            }
        }
        Err(HsmError::Sealed)
    }

    /// Opens the cluster, or makes it: its seal is durable before it has anything else. No two HSMs make one.
    async fn open_cluster(&self, asking: &Client) -> Result<(), HsmError> {
        let opening = async {
            let kms = self.kms()?;
            let found = cluster(&kms, &self.ordering.name)?.ok_or(HsmError::Gone)?;
            let identity = found.record.identity.as_ref();
            let opened = asking
                .call(&OpenCluster {
                    seal: identity.map_or(&[][..], |known| &known.seal),
                    label: self.label.as_bytes(),
                    is_for_development: self.first_pin.is_some(),
                })
                .await?;
            let premises = self.premises.upgrade().ok_or(HsmError::Sealed)?;
            premises.keep_root(&opened.papers.root)?;
            let mut hsms = found.record.hsms.iter();
            let has_run = hsms.any(|hsm| hsm.id == self.id && hsm.stage == HsmStage::There);
            if identity.is_some() && has_run {
                return Ok(());
            }
            let identity = identity.cloned();
            let identity = identity.unwrap_or_else(|| new_identity(opened));
            change(&kms, &self.ordering.name, |record| {
                record.identity = Some(identity.clone());
                for hsm in record.hsms.iter_mut().filter(|hsm| hsm.id == self.id) {
                    hsm.stage = HsmStage::There;
                }
            })
            .await?;
            Ok(())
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
        let made = asking.call(&MakeFirstUsers { password }).await?;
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
            let found = cluster(&kms, &self.ordering.name)?.ok_or(HsmError::Gone)?;
            let identity = found.record.identity.ok_or(HsmError::Gone)?;
            if !identity.certificate.is_empty() {
                return Ok(Some(identity.authority));
            }
            kms.hsms.note(&self.id, Condition::Uninitialized);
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
        request: opened.papers.request,
        hsm: opened.papers.hsm,
        hardware: opened.papers.hardware,
        certificate: Vec::new(),
        authority: Vec::new(),
    }
}

/// Closes the connections that wait for an HSM that cannot start, so that their clients fail at once.
fn close_waiting(listener: &OwnedFd) {
    let accept = |_| accept_with(listener, SocketFlags::CLOEXEC).ok();
    (0..WAITING_CONNECTIONS_MAX)
        .map_while(accept)
        .for_each(drop);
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
