//! Message digests (§5.12). They need no key, so they are computed in the library.

use cryptoki_sys::{CKR_MECHANISM_INVALID, CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED};
use strongroom_crypto::resumable_hash::ResumableHasher;
use strongroom_key_protocol::mechanism::Family;

use crate::error::{Result, Rv};
use crate::functions::objects;
use crate::mechanism::{Mechanism, hash};
use crate::operation::digest::DigestOperation;
use crate::output::Output;
use crate::session::Session;

/// Implements C_DigestInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` or `CKR_MECHANISM_INVALID`.
pub(crate) fn init(session: &Session, mechanism: &Mechanism) -> Result<()> {
    let mut state = session.state();
    if state.digest.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let algorithm = match (mechanism.info.family, mechanism.info.hash) {
        (Family::Digest, Some(algorithm)) => algorithm,
        _ => return Err(Rv(CKR_MECHANISM_INVALID)),
    };
    state.digest = Some(DigestOperation {
        hasher: ResumableHasher::new(hash(algorithm)),
        algorithm,
        is_multi_part: false,
    });
    Ok(())
}

/// Implements C_Digest.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_BUFFER_TOO_SMALL`, or `CKR_OPERATION_ACTIVE` after
/// C_DigestUpdate.
pub(crate) fn digest(session: &Session, data: &[u8], out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    let digest = state.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    if digest.is_multi_part {
        state.digest = None;
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    if !out.reserve(digest.algorithm.bytes())? {
        return Ok(());
    }
    digest.hasher.update(data);
    write_digest(state.digest.take(), out)
}

/// Implements C_DigestUpdate.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`.
pub(crate) fn update(session: &Session, data: &[u8]) -> Result<()> {
    let mut state = session.state();
    let digest = state.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    digest.is_multi_part = true;
    digest.hasher.update(data);
    Ok(())
}

/// Implements C_DigestKey. The digest is computed in the library, so the key's value must be
/// readable.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_KEY_HANDLE_INVALID` or `CKR_KEY_INDIGESTIBLE`.
pub(crate) fn update_with_key(session: &Session, key: u64) -> Result<()> {
    let mut state = session.state();
    let digest = state.digest.as_mut();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    match objects::reveal_secret(session, key) {
        Ok(value) => {
            digest.is_multi_part = true;
            digest.hasher.update(value.expose());
            Ok(())
        }
        Err(error) => {
            state.digest = None;
            Err(error)
        }
    }
}

/// Implements C_DigestFinal.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn finish(session: &Session, out: &mut Output<'_>) -> Result<()> {
    let mut state = session.state();
    let digest = state.digest.as_ref();
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    if !out.reserve(digest.algorithm.bytes())? {
        return Ok(());
    }
    write_digest(state.digest.take(), out)
}

fn write_digest(digest: Option<DigestOperation>, out: &mut Output<'_>) -> Result<()> {
    let digest = digest.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    out.write(&digest.hasher.finish())
}
