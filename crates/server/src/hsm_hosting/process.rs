//! The process of an HSM, and the service's connections to it.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use strongroom_hsm_api::command::LoadSeal;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::{HsmError, Premises};
use crate::key_process::{Client, Launched};
use crate::metrics::Metrics;

/// A task that is aborted when this is dropped.
pub(super) struct Task(JoinHandle<()>);

impl Task {
    pub(super) fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(work))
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
    /// The connection for commands.
    pub(super) asking: Client,
    /// The connection that waits for changes to store.
    pub(super) giving: Client,
    /// Notified when the connection `asking` ends.
    disconnected: Arc<Notify>,
    _serving: [Task; 2],
    _process: Box<dyn Send + Sync>,
}

impl Process {
    /// Starts a sealed HSM that accepts applications on `listener`.
    pub(super) async fn start(
        premises: &dyn Premises,
        listener: &OwnedFd,
    ) -> Result<Self, HsmError> {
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
        let seal = premises.domain_seal()?;
        asking.call(&LoadSeal { seal: &seal }).await?;
        Ok(Self {
            asking,
            giving,
            disconnected,
            _serving: [serving, Task::spawn(serve)],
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
            () = self.disconnected.notified() => Err(self.asking.end_cause().into()),
        }
    }
}
