//! The crypto user's name and password, from the places where AWS's provider looks for them.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use strongroom_base::Secret;
use windows_sys::Win32::Foundation::NTE_UI_REQUIRED;

use crate::error::{Error, Result};
use crate::text::variable;

/// The name of the environment variable, and of the entry in Credential Manager.
pub(crate) const SOURCE: &str = "CLOUDHSM_PIN";

/// The operating system's answers about the account of the calling thread, which may impersonate.
#[derive(Clone, Copy)]
pub(crate) struct Host {
    /// Returns its security identifier.
    pub(crate) account: fn() -> Result<Vec<u8>>,
    /// Reads its entry in Credential Manager.
    pub(crate) credentials: fn() -> Result<Credentials>,
}

impl Host {
    /// Returns the account whose entry applies, or `None` for the variable, which serves them all.
    pub(crate) fn credential_owner(self) -> Result<Option<Vec<u8>>> {
        variable(SOURCE).is_none().then(self.account).transpose()
    }
}

pub(crate) struct Credentials {
    pub(crate) user: String,
    pub(crate) password: Secret<String>,
}

impl Credentials {
    /// Reads the variable, or else the stored entry.
    pub(crate) fn read(host: Host) -> Result<Self> {
        let Some(pin) = variable(SOURCE) else {
            return (host.credentials)();
        };
        let pin = Secret::new(pin.into_encoded_bytes());
        let (user, password) = std::str::from_utf8(pin.expose())
            .ok()
            .and_then(|pin| pin.split_once(':'))
            .filter(|(user, password)| !user.is_empty() && !password.is_empty())
            .ok_or_else(|| unusable("the variable is not USER:PASSWORD"))?;
        Ok(Self {
            user: user.to_owned(),
            password: Secret::new(password.to_owned()),
        })
    }

    /// A hash that is too short to reveal a wrong password, which may resemble the right one.
    pub(crate) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.user.to_lowercase(), self.password.expose()).hash(&mut hasher);
        hasher.finish() & 0xff_ffff
    }
}

pub(crate) fn unusable(cause: &str) -> Error {
    let remedy = format!("set {SOURCE}, or run `cmdkey /generic:{SOURCE} /user:USER /pass`");
    Error::new(NTE_UI_REQUIRED, format!("{cause}; {remedy}"))
}
