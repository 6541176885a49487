//! The process of an HSM, and the service's connections to it.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use strongroom_core::key_process::{Client, Launched};
use strongroom_core::metrics::Metrics;
use strongroom_key_protocol::command::LoadSeal;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::{HostContext, HsmError};

/// A task that is aborted when this is dropped.
pub(super) struct Task(JoinHandle<()>);

impl Task {
    pub(super) fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(strongroom_workers::spawn(work))
    }

    pub(super) fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A running HSM. Dropping it kills the process.
pub(super) struct Process {
    /// The connection for control commands.
    pub(super) control: Client,
    /// The connection on which the HSM proposes changes to store.
    pub(super) change_feed: Client,
    /// Notified when the control connection closes.
    disconnected: Arc<Notify>,
    _io_tasks: [Task; 2],
    _process: Box<dyn Send + Sync>,
}

impl Process {
    /// Starts a sealed HSM that accepts applications on `listener`.
    pub(super) async fn start(
        context: &dyn HostContext,
        listener: &OwnedFd,
    ) -> Result<Self, HsmError> {
        Self::attach(
            context.launch_hsm(listener.as_fd())?,
            &context.domain_seal()?,
        )
        .await
    }

    /// Connects to a new process, and gives it the content of `hsm.seal`.
    pub(super) async fn attach(launched: Launched, seal: &[u8]) -> Result<Self, HsmError> {
        let Launched {
            process,
            exit,
            socket,
            more,
        } = launched;
        // Separate metrics, so that long polls do not distort the latency of the KMS key process.
        let metrics = Arc::new(Metrics::new(0));
        let (control, serve) = Client::connect(socket, Arc::clone(&metrics))?;
        control.watch_process(&exit);
        let disconnected = Arc::new(Notify::new());
        let notify = Arc::clone(&disconnected);
        let serving = Task::spawn(async move {
            serve.await;
            notify.notify_one();
        });
        let change_feed = more.into_iter().next();
        let change_feed =
            change_feed.ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))?;
        let (change_feed, serve) = Client::connect_without_timeout(change_feed, metrics)?;
        change_feed.watch_process(&exit);
        control.call(&LoadSeal { seal }).await?;
        Ok(Self {
            control,
            change_feed,
            disconnected,
            _io_tasks: [serving, Task::spawn(serve)],
            _process: process,
        })
    }

    /// Awaits `event`, or fails with the cause if the process ends first.
    pub(super) async fn while_running<T>(
        &self,
        event: impl Future<Output = T>,
    ) -> Result<T, HsmError> {
        tokio::select! {
            outcome = event => Ok(outcome),
            () = self.disconnected.notified() => Err(self.control.end_cause().into()),
        }
    }
}
