//! What operators are told of a running server besides its state: `strongroom status` shows it. Nothing here is secret.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use strongroom_base::UnixMillis;
use strongroom_core::key_process::failures::Failures;
use strongroom_health::{Condition, Finding};

use crate::server::expiry::Expiry;

/// What clients need besides their credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForClients {
    /// The URL of the endpoint.
    pub endpoint: String,
    /// The PEM file with the certificate of the authority, where that is known.
    pub ca: Option<String>,
}

/// The state of the files that a process has loaded.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LoadedFiles {
    /// What is wrong with files that were to be read again; what they held before is in force.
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

/// What is noted at a moment.
#[derive(Clone, Debug, Default)]
pub struct Noted {
    /// Why a server that can open without people is still sealed.
    pub sealed: Option<String>,
    /// The files that the server has loaded.
    pub files: LoadedFiles,
    /// How clients reach the server; nothing before it listens.
    pub clients: Option<ForClients>,
    /// The unexpected exits and failed starts of the key process.
    pub key_process_failures: Failures,
}

/// What operators are told, as it changes.
#[derive(Default)]
pub struct Notices(Mutex<Noted>);

impl Notices {
    /// What is noted now.
    pub fn noted(&self) -> Noted {
        self.current().clone()
    }

    /// Notes something else.
    pub fn change(&self, change: impl FnOnce(&mut Noted)) {
        change(&mut self.current());
    }

    fn current(&self) -> MutexGuard<'_, Noted> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
