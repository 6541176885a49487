//! Information about a running server that `strongroom status` shows in addition to its state. None
//! of it is secret.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use strongroom_base::UnixMillis;
use strongroom_core::key_process::failures::Failures;
use strongroom_health::{Condition, Finding};

use crate::server::expiry::Expiry;

/// The connection settings that clients need in addition to their credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSettings {
    /// The URL of the endpoint.
    pub endpoint: String,
    /// The PEM file with the CA certificate, if it is known.
    pub ca: Option<String>,
}

/// The state of the files that a process has loaded.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LoadedFiles {
    /// The errors of files that could not be reloaded. Their previous content remains in use.
    pub not_renewed: Vec<String>,
    /// When the certificates in use expire.
    pub certificates: Vec<Expiry>,
}

impl LoadedFiles {
    /// Returns their health conditions.
    pub fn findings(&self, now: UnixMillis) -> Vec<Finding> {
        let not_renewed = self.not_renewed.iter().map(|fault| {
            let next_step = "correct the file; until then, the server loads nothing new from it";
            Condition::FileNotRenewed.found(fault, next_step)
        });
        let certificates = self.certificates.iter();
        let expiring = certificates.flat_map(|expiry| expiry.findings(now));
        not_renewed.chain(expiring).collect()
    }
}

/// A snapshot of the notices.
#[derive(Clone, Debug, Default)]
pub struct Noted {
    /// The reason why a server with auto-unseal is still sealed.
    pub sealed: Option<String>,
    /// The files that the server has loaded.
    pub files: LoadedFiles,
    /// The connection settings for clients, or `None` before the server listens.
    pub clients: Option<ClientSettings>,
    /// The unexpected exits and failed starts of the key process.
    pub key_process_failures: Failures,
}

/// The current notices, shared between tasks.
#[derive(Default)]
pub struct Notices(Mutex<Noted>);

impl Notices {
    /// Returns a snapshot of the notices.
    pub fn noted(&self) -> Noted {
        self.current().clone()
    }

    /// Applies `change` to the notices.
    pub fn change(&self, change: impl FnOnce(&mut Noted)) {
        change(&mut self.current());
    }

    fn current(&self) -> MutexGuard<'_, Noted> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
