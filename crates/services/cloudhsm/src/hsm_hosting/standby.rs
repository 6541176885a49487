//! HSMs that start while the server is still sealed, so that operators can encrypt each share to
//! them as well as to the key process. No process ever passes an unseal secret on to another.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_core::key_process::Client;
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::status::Status;

use super::process::Process;
use super::sockets::Socket;
use super::{HostContext, HsmError, roster};

/// The HSMs that wait for the server to be unsealed, by id. Their sockets are unpublished.
#[derive(Default)]
pub struct Standby(Mutex<BTreeMap<String, (Socket, Process)>>);

impl Standby {
    /// Starts any HSM of `roster` that is not running, and returns the status of each running HSM.
    pub async fn start(
        &self,
        context: &dyn HostContext,
        sockets: &Path,
        roster: &str,
    ) -> Vec<(String, Status)> {
        let mut running = Vec::new();
        for (cluster, hsm) in roster::decode(roster) {
            match self.start_hsm(context, sockets, cluster, hsm).await {
                Ok(status) => running.push((hsm.to_owned(), status)),
                Err(error) => tracing::warn!(hsm, %error, "an HSM cannot receive unseal secrets"),
            }
        }
        running
    }

    async fn start_hsm(
        &self,
        context: &dyn HostContext,
        sockets: &Path,
        cluster: &str,
        hsm: &str,
    ) -> Result<Status, HsmError> {
        if let Some(client) = self.client(hsm)
            && let Ok(status) = client.call(&GetStatus {}).await
        {
            return Ok(status);
        }
        drop(self.take(hsm));
        let socket = Socket::for_hsm(sockets, cluster, hsm)?;
        let process = Process::start(context, &socket.listener).await?;
        let status = process.control.call(&GetStatus {}).await?;
        self.lock().insert(hsm.to_owned(), (socket, process));
        Ok(status)
    }

    /// Returns the connection to a waiting HSM.
    pub fn client(&self, hsm: &str) -> Option<Client> {
        self.lock()
            .get(hsm)
            .map(|(_, process)| process.control.clone())
    }

    /// Hands a waiting HSM over to the unsealed server.
    pub(super) fn take(&self, hsm: &str) -> Option<(Socket, Process)> {
        self.lock().remove(hsm)
    }

    /// Moves all waiting HSMs to the result. Dropping it kills them, and erases their shares.
    pub fn take_all(&self) -> Self {
        Self(Mutex::new(std::mem::take(&mut *self.lock())))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Socket, Process)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
