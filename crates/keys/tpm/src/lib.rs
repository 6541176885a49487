//! Seals a secret to a TPM 2.0, optionally bound to PCRs and a PIN.
//!
//! The crate sends commands directly to a character device or a Unix socket, and stores nothing in
//! the TPM. The secret and the PIN cross the bus only inside sessions that are salted to the TPM's
//! storage key. [`seal`] trusts the key that it finds; [`unseal`] accepts only that key.
//!
//! Behind a socket, a TPM that has no room is emptied of all transient objects and loaded sessions.
//!
//! "Part 1" to "Part 3" in comments are those of the TCG's TPM 2.0 Library specification.

mod connection;
mod device;
mod error;
mod object;
mod pcrs;
mod sealed;
mod session;
mod storage_key;
mod weakness;
mod wire;

#[cfg(test)]
mod tests;

use std::path::Path;

use strongroom_base::{Env, Secret};

use connection::Connection;
use storage_key::StorageKey;

pub use error::Error;
pub use pcrs::Pcrs;
pub use sealed::Sealed;
pub use weakness::{Weakness, weaknesses};

/// The conditions under which the TPM releases a secret.
pub struct Policy<'a> {
    /// The PCRs that must keep their current values.
    pub pcrs: Pcrs,
    /// A PIN of any length but zero. Wrong guesses count towards the TPM's lockout.
    pub pin: Option<&'a Secret<String>>,
}

/// Seals `secret` to the TPM at `device`, and unseals it once to prove that it can be recovered.
///
/// Blocks for at most 35 seconds.
pub fn seal(
    device: &Path,
    env: &Env,
    secret: &Secret<[u8; 32]>,
    policy: &Policy<'_>,
) -> Result<Sealed, Error> {
    if policy.pin.is_some_and(|pin| pin.expose().is_empty()) {
        return Err(Error::PinRequired);
    }
    Connection::run(device, env, &|tpm| {
        let key = StorageKey::create(tpm)?;
        let sealed = object::create(tpm, &key, secret, policy)?;
        let unsealed = object::unseal(tpm, &key, &sealed, policy.pin)?;
        if !unsealed.matches(secret.expose()) {
            return Err(Error::InvalidResponse);
        }
        Ok(sealed)
    })
}

/// Recovers the secret. Pass a PIN if and only if [`Sealed::needs_pin`].
///
/// Blocks for at most 35 seconds. Do not repeat a call that returned [`Error::WrongPin`].
pub fn unseal(
    device: &Path,
    env: &Env,
    sealed: &Sealed,
    pin: Option<&Secret<String>>,
) -> Result<Secret<[u8; 32]>, Error> {
    if sealed.needs_pin() && pin.is_none_or(|pin| pin.expose().is_empty()) {
        return Err(Error::PinRequired);
    }
    if !sealed.needs_pin() && pin.is_some() {
        return Err(Error::UnexpectedPin);
    }
    Connection::run(device, env, &|tpm| {
        let key = StorageKey::create(tpm)?;
        // Whoever holds the private half of another key could guess the PIN offline.
        if key.name != sealed.storage_key {
            return Err(Error::OtherTpm);
        }
        object::unseal(tpm, &key, sealed, pin)
    })
}
