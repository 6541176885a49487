//! Signatures with message recovery (§5.13, §5.15), for RSA mechanisms without a hash function.

use cryptoki_sys::{
    CKR_MECHANISM_INVALID, CKR_OPERATION_ACTIVE, CKR_SIGNATURE_INVALID, CKR_SIGNATURE_LEN_RANGE,
};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::Family;

use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, Operation, go_on};
use crate::output::Output;
use crate::public_keys;
use crate::sessions::Session;
use crate::signatures::{Signing, Task};
use crate::slots::Slot;

/// An active verification with message recovery.
pub(crate) struct Recovering {
    mechanism: Mechanism,
    key: Key,
}

impl Operation for Recovering {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, _: &Slot) {}
}

/// Implements C_SignRecoverInit and C_VerifyRecoverInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, an error of [`Key::for_use`], or `CKR_MECHANISM_INVALID` unless the
/// mechanism is CKM_RSA_PKCS or CKM_RSA_X_509.
pub(crate) fn begin(session: &Session, task: Task, mechanism: Mechanism, key: u64) -> Outcome<()> {
    let is_active = match task {
        Task::Sign => session.operations().recoverable_signature.is_some(),
        Task::Verify => session.operations().recovery.is_some(),
    };
    if is_active {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let family = mechanism.row.family;
    let shows_data = matches!(family, Family::RsaPkcs | Family::RsaRaw);
    if !shows_data || mechanism.row.hash.is_some() {
        return Err(Rv(CKR_MECHANISM_INVALID));
    }
    let permits = match task {
        Task::Sign => cka::SIGN_RECOVER,
        Task::Verify => cka::VERIFY_RECOVER,
    };
    let key = Key::for_use(&session.slot, key, permits, mechanism.row)?;
    let mut operations = session.operations();
    match task {
        Task::Sign => {
            operations.recoverable_signature = Some(Signing::new(task, mechanism, key));
        }
        Task::Verify => operations.recovery = Some(Recovering { mechanism, key }),
    }
    Ok(())
}

/// Implements C_SignRecover. The HSM also requires the key to have CKA_SIGN.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    let place = &mut operations.recoverable_signature;
    go_on(place, &session.slot, |signing, slot| {
        signing.whole(slot, data, out)
    })
}

/// Implements C_VerifyRecover.
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED`, `CKR_SIGNATURE_LEN_RANGE`, `CKR_SIGNATURE_INVALID` or
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn recover(session: &Session, signature: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    go_on(&mut operations.recovery, &session.slot, |verifying, _| {
        let key = verifying.key.attributes();
        if signature.len() != public_keys::modulus_bytes(key) {
            return Err(Rv(CKR_SIGNATURE_LEN_RANGE));
        }
        let block = public_keys::open(key, signature)?;
        let data = match verifying.mechanism.row.family {
            Family::RsaRaw => Some(block.as_slice()),
            _ => unpadded(&block),
        };
        let data = data.ok_or(Rv(CKR_SIGNATURE_INVALID))?;
        if !out.takes(data.len())? {
            return Ok(Next::Stays);
        }
        out.put(data)?;
        Ok(Next::Ends)
    })
}

/// Removes the padding `00 01 FF..FF 00`, which has at least eight `FF` bytes (RFC 8017 §9.2, step
/// 5).
fn unpadded(block: &[u8]) -> Option<&[u8]> {
    let padded = block.strip_prefix(&[0, 1])?;
    let end = padded.iter().position(|byte| *byte != 0xff)?;
    match padded.split_at_checked(end)? {
        (filling, [0, data @ ..]) if filling.len() >= 8 => Some(data),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::unpadded;

    #[test]
    fn only_whole_paddings_are_taken_off() {
        let block = |filling: usize, data: &[u8]| {
            [&[0, 1], vec![0xff; filling].as_slice(), &[0], data].concat()
        };
        assert_eq!(unpadded(&block(8, b"data")), Some(b"data".as_slice()));
        assert_eq!(unpadded(&block(9, b"")), Some(b"".as_slice()));
        assert_eq!(unpadded(&block(7, b"data")), None);
        assert_eq!(unpadded(&[0, 1, 0xff, 0xff]), None);
        assert_eq!(unpadded(&[0, 2, 0xff, 0]), None);
    }
}
