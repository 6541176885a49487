//! Trying an unseal secret on the seal of a data folder, whether a server runs there or not. Nothing is opened by it.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use strongroom_core::domain::{self, DomainError, SEAL_BYTES_MAX, SEAL_FILE};
use strongroom_core::key_process::{Client, KeyProcesses, Program};
use strongroom_key_protocol::command::{
    GetStatus, GetStoreKeys, LoadSeal, StoreKeys, UnsealProgress,
};
use strongroom_key_protocol::status::Status;
use tokio::task::JoinHandle;

use strongroom_server::server::StartError;

/// A key process that has the seal of a data folder, and nothing else of it. It ends with this value.
pub struct Trial {
    pub(super) client: Client,
    status: Status,
    serving: JoinHandle<()>,
    _process: Box<dyn Send + Sync>,
}

impl Drop for Trial {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl Trial {
    /// Starts a key process with the seal in the folder `data`.
    pub async fn begin(program: &Program, data: &Path) -> Result<Self, StartError> {
        let seal = read_seal(data).map_err(|error| StartError::Domain(error.into()))?;
        let started = program.launch(1).map_err(StartError::KeyProcess)?;
        let connected = Client::connect(started.socket, Arc::default());
        let (client, serve) = connected.map_err(StartError::KeyProcess)?;
        client.watch_process(&started.exit);
        let serving = strongroom_workers::spawn(serve);
        let refused = |error| StartError::Domain(DomainError::KeyProcess(error));
        let loaded = client.call(&LoadSeal { seal: &seal }).await;
        loaded.map_err(refused)?;
        let status = client.call(&GetStatus {}).await.map_err(refused)?;
        Ok(Self {
            client,
            status,
            serving,
            _process: started.process,
        })
    }

    /// What the key process tells of the domain: its id, and what unseals it.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// What comes of `secret`: a passphrase, or the bytes of a share.
    pub async fn offer(&self, secret: &[u8]) -> Result<UnsealProgress, StartError> {
        let boxed = domain::sealed_to_key_process(&self.status, secret);
        let boxed = boxed.map_err(StartError::Domain)?;
        let progress = domain::unseal(&self.client, &boxed).await;
        progress.map_err(StartError::Domain)
    }

    /// Returns the keys of the store, once a secret has opened the seal.
    pub async fn store_keys(&self) -> Result<StoreKeys, StartError> {
        let keys = self.client.call(&GetStoreKeys {}).await;
        keys.map_err(|error| StartError::Domain(error.into()))
    }
}

pub(super) fn read_seal(data: &Path) -> io::Result<Vec<u8>> {
    let mut seal = Vec::new();
    let file = File::open(data.join(SEAL_FILE))?;
    file.take(SEAL_BYTES_MAX).read_to_end(&mut seal)?;
    Ok(seal)
}
