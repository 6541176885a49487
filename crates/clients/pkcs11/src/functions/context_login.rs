//! C_Login with CKU_CONTEXT_SPECIFIC, for keys with CKA_ALWAYS_AUTHENTICATE. The HSM grants the
//! application one use of the key. The library reserves that use for the session and operation that
//! logged in.

use cryptoki_sys::{
    CKR_OBJECT_HANDLE_INVALID, CKR_OPERATION_NOT_INITIALIZED, CKR_USER_NOT_LOGGED_IN,
};
use strongroom_key_protocol::application::{Command, Reauthenticate};
use strongroom_key_protocol::attribute::{self as cka, Attributes};

use crate::error::{Result, Rv};
use crate::session::Session;

/// Authorizes the operation that is waiting for the password.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` if there is none, `CKR_PIN_INCORRECT` or `CKR_PIN_LOCKED`.
pub(crate) fn log_in(session: &Session, password: &[u8]) -> Result<()> {
    let mut state = session.state();
    let guarded = state.keys().filter(|key| key.always_authenticates());
    let active = guarded.min_by_key(|key| key.is_authenticated()).cloned();
    let key = active.as_ref().map(|key| key.handle).or(state.refused_key);
    let key = key.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    session.slot.call(&Reauthenticate { key, password })?;
    match active {
        Some(key) => key.set_authenticated(),
        None => state.authenticated_key = state.refused_key.take(),
    }
    Ok(())
}

/// Sends a command that uses `key` and has no `C_*Init`. If the key requires a context-specific
/// login, the call fails, and the caller can log in and repeat it.
pub(crate) fn call<'a, C: Command<'a>>(
    session: &Session,
    key: u64,
    command: &C,
) -> Result<C::Reply> {
    let is_authenticated = session.state().authenticated_key.take() == Some(key);
    let reply = if is_authenticated || !always_authenticates(session, key)? {
        session.slot.call(command)
    } else {
        Err(Rv(CKR_USER_NOT_LOGGED_IN))
    };
    session.state().refused_key = matches!(reply, Err(Rv(CKR_USER_NOT_LOGGED_IN))).then_some(key);
    reply
}

fn always_authenticates(session: &Session, key: u64) -> Result<bool> {
    // The attribute never changes, so a cached value is current.
    let cached = session.slot.cache.get(key);
    match cached.map_or_else(|| session.slot.attributes(key), Ok) {
        Ok(attributes) => {
            Ok(Attributes::from_encoded(&attributes).flag(cka::ALWAYS_AUTHENTICATE) == Some(true))
        }
        // The command itself returns a more specific error.
        Err(Rv(CKR_OBJECT_HANDLE_INVALID)) => Ok(false),
        Err(error) => Err(error),
    }
}
