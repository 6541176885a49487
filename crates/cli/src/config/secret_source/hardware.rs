//! The devices that hold the secrets of hardware slots: a TPM, or a token behind `strongroom-token`.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strongroom_base::{Env, Secret};
use strongroom_key_protocol::slot::{HARDWARE_SECRET_LENGTH, SlotInfo};
use strongroom_key_protocol::status::SealKind;
use strongroom_token_api::seal::{self as token, Wrapped};
use strongroom_tpm::{self as tpm, Pcrs, Policy, Sealed};

use super::slot_key::SlotKey;
use crate::{BoxError, output};

/// The kernel's resource manager, which lets several processes share the TPM.
const DEFAULT_DEVICE: &str = "/dev/tpmrm0";

/// The random secret of a hardware slot.
pub(crate) type SlotSecret = Secret<[u8; HARDWARE_SECRET_LENGTH]>;
type Pin<'p> = Option<&'p Secret<String>>;

/// The table `[seal.tpm]`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Tpm {
    /// A character device, or the Unix socket of a simulator.
    pub(crate) device: PathBuf,
}

/// The table `[seal.pkcs11]`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Token {
    /// The socket of `strongroom-token`.
    pub(crate) socket: PathBuf,
}

/// The configured devices. Commands use the default path of a device that is not configured.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Hardware {
    pub(crate) tpm: Option<Tpm>,
    pub(crate) token: Option<Token>,
}

/// What a device stored in its slot.
pub(crate) enum Stored {
    Tpm(Sealed),
    Token(Wrapped),
    /// One of the others, which also needs a key file in the data folder.
    Destroyable(SlotKey, Box<Stored>),
}

impl Hardware {
    pub(crate) fn is_configured(&self, kind: SealKind) -> bool {
        match kind {
            SealKind::Tpm => self.tpm.is_some(),
            SealKind::Pkcs11 => self.token.is_some(),
            SealKind::KeyFile | SealKind::Passphrase | SealKind::Shares => false,
        }
    }

    pub(super) fn first(&self) -> Option<&'static str> {
        let token = self.token.as_ref().map(|_| "a PKCS#11 token");
        self.tpm.as_ref().map(|_| "the TPM").or(token)
    }

    /// Has the TPM seal `secret`, and returns the bytes for the slot.
    pub(crate) fn seal_to_tpm(
        &self,
        secret: &SlotSecret,
        pcrs: Pcrs,
        pin: Pin<'_>,
    ) -> Result<Vec<u8>, BoxError> {
        let policy = Policy { pcrs, pin };
        Ok(seal_and_warn(&self.device(), &Env::system(), secret, &policy)?.to_bytes())
    }

    /// Has the token's key at `uri` encrypt `secret`, and returns the bytes for the slot.
    pub(crate) fn seal_to_token(
        &self,
        secret: &SlotSecret,
        uri: &str,
        pin: Pin<'_>,
    ) -> Result<Vec<u8>, BoxError> {
        Ok(token::wrap(&self.socket(), uri, pin, secret)?.to_bytes())
    }

    /// Obtains the secret of a slot from its device.
    pub(crate) fn recover(
        &self,
        data: &Path,
        stored: &Stored,
        pin: Pin<'_>,
    ) -> Result<SlotSecret, BoxError> {
        Ok(match stored {
            Stored::Destroyable(key, inner) => key.mask(data, || self.recover(data, inner, pin))?,
            Stored::Tpm(sealed) => tpm::unseal(&self.device(), &Env::system(), sealed, pin)?,
            Stored::Token(wrapped) => token::unwrap(&self.socket(), wrapped, pin)?,
        })
    }

    fn device(&self) -> PathBuf {
        self.tpm.clone().unwrap_or_default().device
    }

    fn socket(&self) -> PathBuf {
        self.token.clone().unwrap_or_default().socket
    }
}

impl Stored {
    pub(crate) fn of(slot: &SlotInfo) -> Result<Self, BoxError> {
        match SlotKey::split(&slot.hardware) {
            Some((key, bytes)) => Ok(Self::Destroyable(key, Self::of_device(slot, bytes)?.into())),
            None => Self::of_device(slot, &slot.hardware),
        }
    }

    fn of_device(slot: &SlotInfo, bytes: &[u8]) -> Result<Self, BoxError> {
        match slot.kind {
            SealKind::Tpm => Ok(Self::Tpm(Sealed::parse(bytes)?)),
            SealKind::Pkcs11 => Ok(Self::Token(Wrapped::parse(bytes)?)),
            SealKind::KeyFile | SealKind::Passphrase | SealKind::Shares => {
                Err(format!("slot {} uses neither a TPM nor a token", slot.name).into())
            }
        }
    }

    pub(crate) fn needs_pin(&self) -> bool {
        match self {
            Self::Tpm(sealed) => sealed.needs_pin(),
            Self::Token(wrapped) => wrapped.needs_pin(),
            Self::Destroyable(_, inner) => inner.needs_pin(),
        }
    }
}

impl std::fmt::Display for Stored {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Tpm(sealed) => sealed.fmt(out),
            Self::Token(wrapped) => wrapped.fmt(out),
            Self::Destroyable(_, inner) => write!(out, "{inner}, destroyable"),
        }
    }
}

impl Default for Tpm {
    fn default() -> Self {
        let device = DEFAULT_DEVICE.into();
        Self { device }
    }
}

impl Default for Token {
    fn default() -> Self {
        let socket = token::DEFAULT_SOCKET.into();
        Self { socket }
    }
}

/// Seals `secret` to a TPM, and prints a warning for each condition that protects nothing there.
pub(crate) fn seal_and_warn(
    device: &Path,
    env: &Env,
    secret: &SlotSecret,
    policy: &Policy<'_>,
) -> Result<Sealed, tpm::Error> {
    let sealed = tpm::seal(device, env, secret, policy)?;
    match tpm::weaknesses(device, env, policy) {
        Ok(weaknesses) => {
            for weakness in weaknesses {
                output::note(&format!("strongroom: warning: {weakness}"));
            }
        }
        Err(error) => output::note(&format!(
            "strongroom: warning: cannot check the TPM's PCRs and lockout: {error}"
        )),
    }
    Ok(sealed)
}
