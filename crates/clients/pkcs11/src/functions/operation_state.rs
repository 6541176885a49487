//! C_GetOperationState and C_SetOperationState, for digests. Operations with a key are never saved:
//! restoring one would repeat its nonce, or let it outlive its authorization.

use cryptoki_sys::{
    CK_INVALID_HANDLE, CK_OBJECT_HANDLE, CKF_FIND_OBJECTS, CKR_KEY_NOT_NEEDED,
    CKR_OPERATION_NOT_INITIALIZED, CKR_SAVED_STATE_INVALID, CKR_STATE_UNSAVEABLE,
};
use strongroom_base::Secret;
use strongroom_crypto::hash::{Hash, Hasher};

use crate::error::{Result, Rv};
use crate::operation::digest::DigestOperation;
use crate::session::Session;

/// Serializes the session's digest operation, preceded by a checksum.
///
/// # Errors
/// `CKR_STATE_UNSAVEABLE` during an operation with a key, or `CKR_OPERATION_NOT_INITIALIZED` if no
/// operation is active.
pub(crate) fn save(session: &Session) -> Result<Secret<Vec<u8>>> {
    let mut state = session.state();
    if state.keys().next().is_some() {
        return Err(Rv(CKR_STATE_UNSAVEABLE));
    }
    let digest = state.digest.as_ref();
    let saved = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?.save();
    Ok([checksum(saved.expose()).as_slice(), saved.expose()]
        .concat()
        .into())
}

/// Replaces the session's cryptographic operations with the saved digest.
///
/// # Errors
/// `CKR_SAVED_STATE_INVALID` for a damaged state or one of another release, and
/// `CKR_KEY_NOT_NEEDED` if `keys` names a key.
pub(crate) fn restore(session: &Session, saved: &[u8], keys: [CK_OBJECT_HANDLE; 2]) -> Result<()> {
    let digest = saved
        .split_at_checked(Hash::Sha256.bytes())
        .filter(|(sum, state)| *sum == checksum(state))
        .and_then(|(_, state)| DigestOperation::restore(state))
        .ok_or(Rv(CKR_SAVED_STATE_INVALID))?;
    if keys != [CK_INVALID_HANDLE; 2] {
        return Err(Rv(CKR_KEY_NOT_NEEDED));
    }
    session.cancel(!CKF_FIND_OBJECTS);
    session.state().digest = Some(digest);
    Ok(())
}

fn checksum(state: &[u8]) -> Vec<u8> {
    let mut hasher = Hasher::new(Hash::Sha256);
    hasher.update(env!("CARGO_PKG_VERSION").as_bytes());
    hasher.update(state);
    hasher.finish()
}
