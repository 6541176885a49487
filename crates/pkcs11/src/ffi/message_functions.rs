//! The functions for many messages under one key (PKCS#11 3.0), and for signatures that are known
//! before the data (3.2).
#![allow(
    non_snake_case,
    reason = "these are the names that applications look for"
)]
#![allow(
    clippy::missing_safety_doc,
    reason = "the standard says what callers owe; `arguments` says what of it counts here"
)]

use std::ffi::c_void;

use cryptoki_sys::*;

use super::arguments::{bytes, output, room};
use super::declare::guarded;
use super::functions::copied;
use super::parameters::Mechanism;
use crate::crypt::Direction;
use crate::failure::{Outcome, Rv};
use crate::library::session;
use crate::messages::encrypted::{self, IvSource, Parameters, Part};
use crate::messages::signed;
use crate::sessions;
use crate::signatures::{Task, known};

functions! {
    /// Initializes message-based encryption.
    fn C_MessageEncryptInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_ENCRYPT);
        }
        let mechanism = vouched!(Mechanism::of_messages(mechanism))?;
        encrypted::begin(&session, Direction::Encrypt, mechanism, key)
    }

    /// Encrypts a single-part message.
    fn C_EncryptMessage(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let associated = vouched!(bytes(associated, associated_length))?;
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Encrypt);
        encrypted::whole(&session, direction, &mut parameters, associated, data.expose(), &mut out)
    }

    /// Begins encrypting a multi-part message.
    fn C_EncryptMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let associated = vouched!(bytes(associated, associated_length))?;
        encrypted::begin_one(&*session(handle)?, Direction::Encrypt, &mut parameters, associated)
    }

    /// Encrypts the next part of a message.
    fn C_EncryptMessageNext(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
        flags: CK_FLAGS,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Encrypt);
        encrypted::next(&session, direction, &mut parameters, data.expose(), part(flags), &mut out)
    }

    /// Finishes message-based encryption.
    fn C_MessageEncryptFinal(handle: CK_SESSION_HANDLE) {
        encrypted::end(&*session(handle)?, Direction::Encrypt)
    }

    /// Initializes message-based decryption.
    fn C_MessageDecryptInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_DECRYPT);
        }
        let mechanism = vouched!(Mechanism::of_messages(mechanism))?;
        encrypted::begin(&session, Direction::Decrypt, mechanism, key)
    }

    /// Decrypts a single-part message.
    fn C_DecryptMessage(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let associated = vouched!(bytes(associated, associated_length))?;
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Decrypt);
        encrypted::whole(&session, direction, &mut parameters, associated, data.expose(), &mut out)
    }

    /// Begins decrypting a multi-part message.
    fn C_DecryptMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let associated = vouched!(bytes(associated, associated_length))?;
        encrypted::begin_one(&*session(handle)?, Direction::Decrypt, &mut parameters, associated)
    }

    /// Decrypts the next part of a message. All plaintext is returned with the last part.
    fn C_DecryptMessageNext(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
        flags: CK_FLAGS,
    ) {
        let mut parameters = vouched!(gcm(parameter, parameter_length))?;
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Decrypt);
        encrypted::next(&session, direction, &mut parameters, data.expose(), part(flags), &mut out)
    }

    /// Finishes message-based decryption.
    fn C_MessageDecryptFinal(handle: CK_SESSION_HANDLE) {
        encrypted::end(&*session(handle)?, Direction::Decrypt)
    }

    /// Initializes message-based signing.
    fn C_MessageSignInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_SIGN);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        signed::begin(&session, Task::Sign, mechanism, key)
    }

    /// Signs a single-part message.
    fn C_SignMessage(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        require_none(parameter, parameter_length)?;
        let data = copied(vouched!(bytes(data, length))?);
        let mut out = vouched!(output(result, result_length))?;
        signed::sign(&*session(handle)?, data.expose(), &mut out)
    }

    /// Begins signing a multi-part message.
    fn C_SignMessageBegin(handle: CK_SESSION_HANDLE, parameter: *mut c_void, parameter_length: CK_ULONG) {
        require_none(parameter, parameter_length)?;
        signed::begin_one(&*session(handle)?, Task::Sign)
    }

    /// Adds the next part of a message. A non-null `result_length` marks the last part.
    fn C_SignMessageNext(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) {
        require_none(parameter, parameter_length)?;
        let data = copied(vouched!(bytes(data, length))?);
        let session = session(handle)?;
        if result_length.is_null() {
            return signed::next(&session, Task::Sign, data.expose());
        }
        let mut out = vouched!(output(result, result_length))?;
        signed::sign_last(&session, data.expose(), &mut out)
    }

    /// Finishes message-based signing.
    fn C_MessageSignFinal(handle: CK_SESSION_HANDLE) {
        signed::end(&*session(handle)?, Task::Sign)
    }

    /// Initializes message-based verification.
    fn C_MessageVerifyInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM, key: CK_OBJECT_HANDLE) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_VERIFY);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        signed::begin(&session, Task::Verify, mechanism, key)
    }

    /// Verifies the signature of a single-part message.
    fn C_VerifyMessage(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        signature: *mut CK_BYTE,
        signature_length: CK_ULONG,
    ) {
        require_none(parameter, parameter_length)?;
        let data = vouched!(bytes(data, length))?;
        let signature = vouched!(bytes(signature, signature_length))?;
        signed::verify(&*session(handle)?, data, signature)
    }

    /// Begins verifying a multi-part message.
    fn C_VerifyMessageBegin(handle: CK_SESSION_HANDLE, parameter: *mut c_void, parameter_length: CK_ULONG) {
        require_none(parameter, parameter_length)?;
        signed::begin_one(&*session(handle)?, Task::Verify)
    }

    /// Adds the next part of a message. A non-null `signature` marks the last part.
    fn C_VerifyMessageNext(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        signature: *mut CK_BYTE,
        signature_length: CK_ULONG,
    ) {
        require_none(parameter, parameter_length)?;
        let data = vouched!(bytes(data, length))?;
        let session = session(handle)?;
        if signature.is_null() {
            return signed::next(&session, Task::Verify, data);
        }
        let signature = vouched!(bytes(signature, signature_length))?;
        signed::verify_last(&session, data, signature)
    }

    /// Finishes message-based verification.
    fn C_MessageVerifyFinal(handle: CK_SESSION_HANDLE) {
        signed::end(&*session(handle)?, Task::Verify)
    }

    /// Initializes the verification of a signature that is supplied before the data (3.2).
    fn C_VerifySignatureInit(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        key: CK_OBJECT_HANDLE,
        signature: *mut CK_BYTE,
        signature_length: CK_ULONG,
    ) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_VERIFY);
        }
        let mechanism = vouched!(Mechanism::read(mechanism))?;
        let signature = vouched!(bytes(signature, signature_length))?;
        known::begin(&session, mechanism, key, signature)
    }

    /// Verifies that signature over single-part data (3.2).
    fn C_VerifySignature(handle: CK_SESSION_HANDLE, data: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_VERIFY) {
        let data = vouched!(bytes(data, length))?;
        known::verify(&*session(handle)?, data)
    }

    /// Adds a part to the data for that signature (3.2).
    fn C_VerifySignatureUpdate(handle: CK_SESSION_HANDLE, data: *mut CK_BYTE, length: CK_ULONG) continues(handle, CKF_VERIFY) {
        let data = vouched!(bytes(data, length))?;
        known::update(&*session(handle)?, data)
    }

    /// Verifies that signature over all parts (3.2).
    fn C_VerifySignatureFinal(handle: CK_SESSION_HANDLE) {
        known::finish(&*session(handle)?)
    }
}

fn part(flags: CK_FLAGS) -> Part {
    match flags & CKF_END_OF_MESSAGE {
        0 => Part::Middle,
        _ => Part::Last,
    }
}

/// Rejects per-message parameters, which no supported signature mechanism has.
fn require_none(parameter: *mut c_void, length: CK_ULONG) -> Outcome<()> {
    if parameter.is_null() && length == 0 {
        return Ok(());
    }
    Err(Rv(CKR_MECHANISM_PARAM_INVALID))
}

/// Borrows the parameters of an AES-GCM message.
///
/// # Safety
/// `parameter` is null or points to `length` bytes, which are a `CK_GCM_MESSAGE_PARAMS` if that is
/// its size. Its IV and tag are null or valid for their stated lengths, and nothing else accesses
/// them during `'a`.
unsafe fn gcm<'a>(parameter: *mut c_void, length: CK_ULONG) -> Outcome<Parameters<'a>> {
    let invalid = Rv(CKR_MECHANISM_PARAM_INVALID);
    let is_whole = usize::try_from(length) == Ok(size_of::<CK_GCM_MESSAGE_PARAMS>());
    if parameter.is_null() || !is_whole {
        return Err(invalid);
    }
    let given = parameter.cast::<CK_GCM_MESSAGE_PARAMS>();
    // SAFETY: the pointer is not null, the size matches, and the read needs no alignment. The
    // caller guarantees the rest.
    let given = unsafe { given.read_unaligned() };
    let source = match given.ivGenerator {
        CKG_NO_GENERATE => IvSource::Caller,
        CKG_GENERATE | CKG_GENERATE_RANDOM if given.ulIvFixedBits.is_multiple_of(8) => {
            let fixed_bytes = usize::try_from(given.ulIvFixedBits / 8).map_err(|_| invalid)?;
            IvSource::Random { fixed_bytes }
        }
        // Counter-based IVs would repeat across sessions that share a key.
        _ => return Err(invalid),
    };
    if !given.ulTagBits.is_multiple_of(8) {
        return Err(invalid);
    }
    Ok(Parameters {
        // SAFETY: forwards this function's own contract.
        iv: unsafe { room(given.pIv, given.ulIvLen) }?,
        source,
        // SAFETY: forwards this function's own contract.
        tag: unsafe { room(given.pTag, given.ulTagBits / 8) }?,
    })
}
