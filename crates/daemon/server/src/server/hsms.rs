//! The server's side of HSM hosting: processes, the domain's seal, and unseal secrets.

use std::io::{self, ErrorKind};
use std::os::fd::BorrowedFd;

use strongroom_core::domain::{SEAL_BYTES_MAX, SEAL_FILE, sealed_to_key_process};
use strongroom_core::key_process::Launched;
use strongroom_key_protocol::status::Status;
use strongroom_service_cloudhsm::certificates;
use strongroom_service_cloudhsm::hsm_hosting::{FetchSecrets, HostContext, roster};

use super::{Server, Unsealing};

/// The root certificate of all HSMs.
const ROOT_FILE: &str = "hsm-root.crt";
/// The size limit for reading [`ROOT_FILE`]. The certificate has about 600 bytes.
const ROOT_BYTES_MAX: u64 = 16 * 1024;

impl Server {
    /// Starts the HSMs of a sealed server so that they can receive unseal secrets, and returns
    /// their status. Does nothing if the server is open.
    pub async fn start_standby_hsms(&self) -> Vec<(String, Status)> {
        let _changing = self.changing.lock().await;
        let Some(hosting) = self.hosting.as_ref().filter(|_| self.core().is_none()) else {
            return Vec::new();
        };
        let roster = self.read_roster();
        self.standby_hsms
            .start(self, &hosting.folder, &roster)
            .await
    }

    fn read_roster(&self) -> String {
        let bytes = self
            .folder
            .read_file(roster::FILE, roster::BYTES_MAX)
            .unwrap_or_else(|error| {
                tracing::warn!(%error, file = roster::FILE, "cannot read the HSM roster");
                None
            });
        String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
    }
}

impl HostContext for Server {
    fn launch_hsm(&self, listener: BorrowedFd<'_>) -> io::Result<Launched> {
        let launched = self.key_processes.launch_hsm(listener)?;
        self.tamper.register(&launched.exit);
        Ok(launched)
    }

    fn domain_seal(&self) -> io::Result<Vec<u8>> {
        let seal = self.folder.read_file(SEAL_FILE, SEAL_BYTES_MAX)?;
        seal.ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn fetch_unseal_secrets<'s>(&'s self, status: &'s Status) -> FetchSecrets<'s> {
        Box::pin(async move {
            match &self.unsealing {
                Unsealing::Automatic(key) => {
                    let boxed = sealed_to_key_process(status, key.expose());
                    boxed
                        .map(|boxed| vec![boxed])
                        .map_err(|error| error.to_string())
                }
                Unsealing::Fetched(_) if self.is_held() => Ok(Vec::new()),
                Unsealing::Fetched(secrets) => secrets.fetch(status).await,
                Unsealing::ByOperators => Ok(Vec::new()),
            }
        })
    }

    fn write_roster(&self, text: &str) -> io::Result<()> {
        if matches!(self.unsealing, Unsealing::Automatic(_)) || self.read_roster() == text {
            return Ok(());
        }
        self.folder.replace_file(roster::FILE, text.as_bytes())
    }

    fn store_root_certificate(&self, certificate: &[u8]) -> io::Result<()> {
        // Keep an existing file. Each HSM issues this certificate again, and only the signature
        // differs.
        if self.folder.read_file(ROOT_FILE, ROOT_BYTES_MAX)?.is_some() {
            return Ok(());
        }
        self.folder
            .replace_file(ROOT_FILE, certificates::certificate(certificate).as_bytes())
    }
}
