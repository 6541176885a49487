//! Signatures and MACs (§5.13, §5.15).
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

pub(crate) mod known;
mod under_way;

use cryptoki_sys::{CKR_MECHANISM_PARAM_INVALID, CKR_OPERATION_ACTIVE};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::{Parameter, uses};

pub(crate) use self::under_way::Signing;
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, go_on};
use crate::output::Output;
use crate::public_keys;
use crate::sessions::{Operations, Session};

/// Whether an operation signs or verifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    Sign,
    Verify,
}

impl Operations {
    fn signing(&mut self, task: Task) -> &mut Option<Signing> {
        match task {
            Task::Sign => &mut self.signature,
            Task::Verify => &mut self.verification,
        }
    }
}

/// Implements C_SignInit and C_VerifyInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` if the session is already signing or verifying, respectively, or an error
/// of [`key_for`].
pub(crate) fn begin(session: &Session, task: Task, mechanism: Mechanism, key: u64) -> Outcome<()> {
    if session.operations().signing(task).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, task, &mechanism, key)?;
    *session.operations().signing(task) = Some(Signing::new(task, mechanism, key));
    Ok(())
}

/// Looks up a key and checks that it can sign or verify with the mechanism.
///
/// # Errors
/// `CKR_MECHANISM_INVALID`, an error of [`Key::for_use`], or `CKR_MECHANISM_PARAM_INVALID` for
/// deterministic ML-DSA signing or a PSS salt that is too long for the key.
pub(crate) fn key_for(
    session: &Session,
    task: Task,
    mechanism: &Mechanism,
    key: u64,
) -> Outcome<Key> {
    let (used_for, permits) = match task {
        Task::Sign => (uses::SIGN, cka::SIGN),
        Task::Verify => (uses::VERIFY, cka::VERIFY),
    };
    mechanism.require(used_for)?;
    if task == Task::Sign && mechanism.must_repeat {
        return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
    }
    let key = Key::for_use(&session.slot, key, permits, mechanism.row)?;
    // RFC 8017 §9.1.1, step 3.
    if let Parameter::Pss { hash, salt, .. } = mechanism.parameter()?
        && hash.bytes() + usize::from(salt) + 2 > public_keys::modulus_bytes(key.attributes())
    {
        return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
    }
    Ok(key)
}

/// Implements C_SignUpdate and C_VerifyUpdate.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn update(session: &Session, task: Task, data: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(operations.signing(task), &session.slot, |signing, slot| {
        signing.part(slot, data)
    })
}

/// Implements C_Sign.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_SignUpdate, `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(&mut operations.signature, &session.slot, |signing, slot| {
        signing.whole(slot, data, out)
    })
}

/// Implements C_SignFinal.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn finish(session: &Session, out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(&mut operations.signature, &session.slot, |signing, slot| {
        signing.finish(slot, out)
    })
}

/// Implements C_Verify.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` after C_VerifyUpdate, `CKR_DATA_LEN_RANGE`, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8], signature: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.verification;
    go_on(place, &session.slot, |signing, slot| {
        signing.compare_whole(slot, data, signature)
    })
}

/// Implements C_VerifyFinal.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn finish_verifying(session: &Session, signature: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.verification;
    go_on(place, &session.slot, |signing, slot| {
        signing.compare(slot, signature)
    })
}
