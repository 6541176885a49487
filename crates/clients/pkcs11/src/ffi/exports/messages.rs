//! The message-based functions of PKCS#11 3.0 (§5.9, §5.11, §5.14, §5.16).

use std::ffi::c_void;

use cryptoki_sys::*;

use crate::error::{Result, Rv};
use crate::ffi::arguments::{bytes, copy_input, output, slice_mut};
use crate::ffi::instance::session;
use crate::ffi::macros::guarded;
use crate::ffi::parameters::{read_mechanism, read_message_mechanism};
use crate::functions::message_encryption::{self, Part};
use crate::functions::{message_signatures, sessions};
use crate::handles::to_hsm;
use crate::operation::cipher::Direction;
use crate::operation::message_cipher::{IvSource, MessageParameters};
use crate::operation::signature::SignMode;

export! {
    /// Initializes message-based encryption.
    fn C_MessageEncryptInit(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        key: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_ENCRYPT);
        }
        let mechanism = from_c!(read_message_mechanism(mechanism))?;
        message_encryption::init(&session, Direction::Encrypt, mechanism, to_hsm(key))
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
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let associated = from_c!(bytes(associated, associated_length))?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let mut out = from_c!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Encrypt);
        message_encryption::single_part(
            &session,
            direction,
            &mut parameters,
            associated,
            data.expose(),
            &mut out,
        )
    }

    /// Begins encrypting a multi-part message.
    fn C_EncryptMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
    ) {
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let associated = from_c!(bytes(associated, associated_length))?;
        message_encryption::begin_message(
            &*session(handle)?,
            Direction::Encrypt,
            &mut parameters,
            associated,
        )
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
    ) continues_message(handle, CKF_MESSAGE_ENCRYPT) {
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let mut out = from_c!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Encrypt);
        message_encryption::next(
            &session,
            direction,
            &mut parameters,
            data.expose(),
            part(flags),
            &mut out,
        )
    }

    /// Finishes message-based encryption.
    fn C_MessageEncryptFinal(handle: CK_SESSION_HANDLE) {
        message_encryption::finish(&*session(handle)?, Direction::Encrypt)
    }

    /// Initializes message-based decryption.
    fn C_MessageDecryptInit(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        key: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_DECRYPT);
        }
        let mechanism = from_c!(read_message_mechanism(mechanism))?;
        message_encryption::init(&session, Direction::Decrypt, mechanism, to_hsm(key))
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
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let associated = from_c!(bytes(associated, associated_length))?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let mut out = from_c!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Decrypt);
        message_encryption::single_part(
            &session,
            direction,
            &mut parameters,
            associated,
            data.expose(),
            &mut out,
        )
    }

    /// Begins decrypting a multi-part message.
    fn C_DecryptMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
        associated: *mut CK_BYTE,
        associated_length: CK_ULONG,
    ) {
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let associated = from_c!(bytes(associated, associated_length))?;
        message_encryption::begin_message(
            &*session(handle)?,
            Direction::Decrypt,
            &mut parameters,
            associated,
        )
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
    ) continues_message(handle, CKF_MESSAGE_DECRYPT) {
        let mut parameters = from_c!(gcm(parameter, parameter_length))?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let mut out = from_c!(output(result, result_length))?;
        let (session, direction) = (session(handle)?, Direction::Decrypt);
        message_encryption::next(
            &session,
            direction,
            &mut parameters,
            data.expose(),
            part(flags),
            &mut out,
        )
    }

    /// Finishes message-based decryption.
    fn C_MessageDecryptFinal(handle: CK_SESSION_HANDLE) {
        message_encryption::finish(&*session(handle)?, Direction::Decrypt)
    }

    /// Initializes message-based signing.
    fn C_MessageSignInit(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        key: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_SIGN);
        }
        let mechanism = from_c!(read_mechanism(mechanism))?;
        message_signatures::init(&session, SignMode::Sign, mechanism, to_hsm(key))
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
        reject_parameter(parameter, parameter_length)?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let mut out = from_c!(output(result, result_length))?;
        message_signatures::sign(&*session(handle)?, data.expose(), &mut out)
    }

    /// Begins signing a multi-part message.
    fn C_SignMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
    ) {
        reject_parameter(parameter, parameter_length)?;
        message_signatures::begin_message(&*session(handle)?, SignMode::Sign)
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
    ) continues_message(handle, CKF_MESSAGE_SIGN) {
        reject_parameter(parameter, parameter_length)?;
        let data = copy_input(from_c!(bytes(data, length))?);
        let session = session(handle)?;
        if result_length.is_null() {
            return message_signatures::next(&session, SignMode::Sign, data.expose());
        }
        let mut out = from_c!(output(result, result_length))?;
        message_signatures::sign_last(&session, data.expose(), &mut out)
    }

    /// Finishes message-based signing.
    fn C_MessageSignFinal(handle: CK_SESSION_HANDLE) {
        message_signatures::finish(&*session(handle)?, SignMode::Sign)
    }

    /// Initializes message-based verification.
    fn C_MessageVerifyInit(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        key: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_MESSAGE_VERIFY);
        }
        let mechanism = from_c!(read_mechanism(mechanism))?;
        message_signatures::init(&session, SignMode::Verify, mechanism, to_hsm(key))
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
        reject_parameter(parameter, parameter_length)?;
        let data = from_c!(bytes(data, length))?;
        let signature = from_c!(bytes(signature, signature_length))?;
        message_signatures::verify(&*session(handle)?, data, signature)
    }

    /// Begins verifying a multi-part message.
    fn C_VerifyMessageBegin(
        handle: CK_SESSION_HANDLE,
        parameter: *mut c_void,
        parameter_length: CK_ULONG,
    ) {
        reject_parameter(parameter, parameter_length)?;
        message_signatures::begin_message(&*session(handle)?, SignMode::Verify)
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
    ) continues_message(handle, CKF_MESSAGE_VERIFY) {
        reject_parameter(parameter, parameter_length)?;
        let data = from_c!(bytes(data, length))?;
        let session = session(handle)?;
        if signature.is_null() {
            return message_signatures::next(&session, SignMode::Verify, data);
        }
        let signature = from_c!(bytes(signature, signature_length))?;
        message_signatures::verify_last(&session, data, signature)
    }

    /// Finishes message-based verification.
    fn C_MessageVerifyFinal(handle: CK_SESSION_HANDLE) {
        message_signatures::finish(&*session(handle)?, SignMode::Verify)
    }
}

fn part(flags: CK_FLAGS) -> Part {
    match flags & CKF_END_OF_MESSAGE {
        0 => Part::Middle,
        _ => Part::Last,
    }
}

/// Rejects per-message parameters, which no supported signature mechanism has.
fn reject_parameter(parameter: *mut c_void, length: CK_ULONG) -> Result<()> {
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
unsafe fn gcm<'a>(parameter: *mut c_void, length: CK_ULONG) -> Result<MessageParameters<'a>> {
    let invalid = Rv(CKR_MECHANISM_PARAM_INVALID);
    let has_right_size = usize::try_from(length) == Ok(size_of::<CK_GCM_MESSAGE_PARAMS>());
    if parameter.is_null() || !has_right_size {
        return Err(invalid);
    }
    let raw = parameter.cast::<CK_GCM_MESSAGE_PARAMS>();
    // SAFETY: the pointer is not null, the size matches, and the read needs no alignment. The
    // caller guarantees the rest.
    let raw = unsafe { raw.read_unaligned() };
    let source = match raw.ivGenerator {
        CKG_NO_GENERATE => IvSource::Caller,
        CKG_GENERATE | CKG_GENERATE_RANDOM if raw.ulIvFixedBits.is_multiple_of(8) => {
            let fixed_bytes = usize::try_from(raw.ulIvFixedBits / 8).map_err(|_| invalid)?;
            IvSource::Random { fixed_bytes }
        }
        // Counter-based IVs would repeat across sessions that share a key.
        _ => return Err(invalid),
    };
    if !raw.ulTagBits.is_multiple_of(8) {
        return Err(invalid);
    }
    Ok(MessageParameters {
        // SAFETY: forwards this function's own contract.
        iv: unsafe { slice_mut(raw.pIv, raw.ulIvLen) }?,
        source,
        // SAFETY: forwards this function's own contract.
        tag: unsafe { slice_mut(raw.pTag, raw.ulTagBits / 8) }?,
    })
}
