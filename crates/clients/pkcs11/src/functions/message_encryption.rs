//! Message-based encryption and decryption with AES-GCM (§5.9, §5.11). The key is chosen once, and
//! each message has its own IV and a detached tag. An error terminates only the current message. No
//! plaintext is returned before its tag has been verified.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::{
    CKR_AEAD_DECRYPT_FAILED, CKR_ENCRYPTED_DATA_INVALID, CKR_MECHANISM_PARAM_INVALID,
    CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED,
};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::mechanism::uses;

use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::operation::cipher::Direction;
use crate::operation::key::Key;
use crate::operation::message_cipher::{MessageCipher, MessageParameters};
use crate::operation::{Operation, Status, step};
use crate::output::Output;
use crate::session::{Session, SessionState};

/// Whether a part ends its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Middle,
    Last,
}

/// Implements C_MessageEncryptInit and C_MessageDecryptInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, `CKR_MECHANISM_INVALID`, or an error of [`Key::for_use`].
pub(crate) fn init(
    session: &Session,
    direction: Direction,
    mechanism: Mechanism,
    key: u64,
) -> Result<()> {
    let (required_use, usage) = match direction {
        Direction::Encrypt => (uses::MESSAGE_ENCRYPT, cka::ENCRYPT),
        Direction::Decrypt => (uses::MESSAGE_DECRYPT, cka::DECRYPT),
    };
    if session.state().message_cipher(direction).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    mechanism.require(required_use)?;
    let key = Key::for_use(&session.slot, key, usage, mechanism.info)?;
    *session.state().message_cipher(direction) = Some(MessageCipher {
        direction,
        mechanism,
        key,
        current: None,
    });
    Ok(())
}

/// Implements C_EncryptMessage and C_DecryptMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_MECHANISM_PARAM_INVALID`,
/// `CKR_BUFFER_TOO_SMALL`, or `CKR_AEAD_DECRYPT_FAILED` for a wrong tag.
pub(crate) fn single_part(
    session: &Session,
    direction: Direction,
    parameters: &mut MessageParameters<'_>,
    associated: &[u8],
    data: &[u8],
    out: &mut Output<'_>,
) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, direction)?;
    if operation.current.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    if !out.reserve(data.len())? {
        return Ok(());
    }
    let mut cipher = operation.new_message(&session.slot, parameters, associated)?;
    match direction {
        Direction::Encrypt => {
            let sealed = cipher.process_all(&session.slot, data)?;
            let parts = sealed.expose().split_at_checked(data.len());
            let (data, tag) = parts.ok_or(Rv(CKR_MECHANISM_PARAM_INVALID))?;
            parameters.write_tag(tag)?;
            out.write(data)
        }
        Direction::Decrypt => {
            let sealed = [data, parameters.tag].concat();
            let opened = cipher
                .process_all(&session.slot, &sealed)
                .map_err(aead_error)?;
            out.write(opened.expose())
        }
    }
}

/// Implements C_EncryptMessageBegin and C_DecryptMessageBegin.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, or `CKR_MECHANISM_PARAM_INVALID`.
pub(crate) fn begin_message(
    session: &Session,
    direction: Direction,
    parameters: &mut MessageParameters<'_>,
    associated: &[u8],
) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, direction)?;
    if operation.current.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    operation.current = Some(operation.new_message(&session.slot, parameters, associated)?);
    Ok(())
}

/// Implements C_EncryptMessageNext and C_DecryptMessageNext. Decryption returns all plaintext with
/// the last part.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`, `CKR_BUFFER_TOO_SMALL`, or `CKR_AEAD_DECRYPT_FAILED` for a wrong
/// tag.
pub(crate) fn next(
    session: &Session,
    direction: Direction,
    parameters: &mut MessageParameters<'_>,
    data: &[u8],
    part: Part,
    out: &mut Output<'_>,
) -> Result<()> {
    let mut state = session.state();
    let operation = active(&mut state, direction)?;
    step(&mut operation.current, &session.slot, |cipher, slot| {
        let length = match (direction, part) {
            (Direction::Encrypt, _) => data.len(),
            (Direction::Decrypt, Part::Middle) => 0,
            (Direction::Decrypt, Part::Last) => cipher.buffered_bytes() + data.len(),
        };
        if !out.reserve(length)? {
            return Ok(Status::Active);
        }
        cipher.update(slot, data, out)?;
        match (direction, part) {
            (_, Part::Middle) => Ok(Status::Active),
            (Direction::Encrypt, Part::Last) => {
                parameters.write_tag(cipher.finalize(slot)?.expose())?;
                Ok(Status::Finished)
            }
            (Direction::Decrypt, Part::Last) => {
                cipher.update(slot, parameters.tag, out)?;
                cipher.finish(slot, out).map_err(aead_error)
            }
        }
    })
}

/// Implements C_MessageEncryptFinal and C_MessageDecryptFinal.
pub(crate) fn finish(session: &Session, direction: Direction) -> Result<()> {
    let operation = session.state().message_cipher(direction).take();
    let operation = operation.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    operation.cancel(&session.slot);
    Ok(())
}

fn active(state: &mut SessionState, direction: Direction) -> Result<&mut MessageCipher> {
    let operation = state.message_cipher(direction).as_mut();
    operation.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}

/// Translates a failed authentication to the return value of the message-based functions.
fn aead_error(error: Rv) -> Rv {
    match error {
        Rv(CKR_ENCRYPTED_DATA_INVALID) => Rv(CKR_AEAD_DECRYPT_FAILED),
        other => other,
    }
}
