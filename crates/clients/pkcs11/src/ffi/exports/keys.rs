//! Key management (§5.18) and random number generation (§5.19).

use cryptoki_sys::*;

use crate::error::Rv;
use crate::ffi::arguments::{bytes, output, read_template, slice_mut, value_mut};
use crate::ffi::instance::session;
use crate::ffi::iv_buffer::IvBuffer;
use crate::ffi::macros::guarded;
use crate::ffi::parameters::read_mechanism;
use crate::functions::{keys, random};
use crate::handles::to_hsm;

export! {
    /// Generates a secret key.
    fn C_GenerateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let attributes = from_c!(read_template(attributes, count))?;
        let key = from_c!(value_mut(key))?;
        key.0 = keys::generate(&session, &mechanism, &attributes)?;
        Ok(())
    }

    /// Generates a key pair.
    fn C_GenerateKeyPair(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        public: *mut CK_ATTRIBUTE,
        public_count: CK_ULONG,
        private: *mut CK_ATTRIBUTE,
        private_count: CK_ULONG,
        public_key: *mut CK_OBJECT_HANDLE,
        private_key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let public = from_c!(read_template(public, public_count))?;
        let private = from_c!(read_template(private, private_count))?;
        let public_key = from_c!(value_mut(public_key))?;
        let private_key = from_c!(value_mut(private_key))?;
        (public_key.0, private_key.0) =
            keys::generate_pair(&session, &mechanism, &public, &private)?;
        Ok(())
    }

    /// Wraps a key.
    fn C_WrapKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        wrapping: CK_OBJECT_HANDLE,
        key: CK_OBJECT_HANDLE,
        result: *mut CK_BYTE,
        length: *mut CK_ULONG,
    ) {
        let session = session(handle)?;
        let buffer = from_c!(IvBuffer::requested_by(mechanism));
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let mut out = from_c!(output(result, length))?;
        let (wrapping, key) = (to_hsm(wrapping), to_hsm(key));
        let Some(buffer) = buffer else {
            return keys::wrap(&session, &mechanism, wrapping, key, &mut out);
        };
        let iv = keys::wrap_with_new_iv(&session, &mechanism, wrapping, key, &mut out)?;
        iv.map_or(Ok(()), |iv| buffer.write(iv))
    }

    /// Unwraps a key.
    fn C_UnwrapKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        unwrapping: CK_OBJECT_HANDLE,
        wrapped: *mut CK_BYTE,
        length: CK_ULONG,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let wrapped = from_c!(bytes(wrapped, length))?;
        let attributes = from_c!(read_template(attributes, count))?;
        let key = from_c!(value_mut(key))?;
        key.0 = keys::unwrap(&session, &mechanism, to_hsm(unwrapping), wrapped, &attributes)?;
        Ok(())
    }

    /// Derives a key.
    fn C_DeriveKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        base: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let attributes = from_c!(read_template(attributes, count))?;
        let key = from_c!(value_mut(key))?;
        key.0 = keys::derive(&session, &mechanism, to_hsm(base), &attributes)?;
        Ok(())
    }

    /// Generates a shared secret key and its KEM ciphertext (3.2).
    fn C_EncapsulateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        public: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        ciphertext: *mut CK_BYTE,
        length: *mut CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let attributes = from_c!(read_template(attributes, count))?;
        let mut out = from_c!(output(ciphertext, length))?;
        // Checked first, because the caller could not destroy a key whose handle it never got.
        if out.buffer.is_some() && key.is_null() {
            return Err(Rv(CKR_ARGUMENTS_BAD));
        }
        let public = to_hsm(public);
        let created = keys::encapsulate(&session, &mechanism, public, &attributes, &mut out)?;
        if let Some(created) = created {
            from_c!(value_mut(key))?.0 = created;
        }
        Ok(())
    }

    /// Recovers a shared secret key from a KEM ciphertext (3.2).
    fn C_DecapsulateKey(
        handle: CK_SESSION_HANDLE,
        mechanism: *mut CK_MECHANISM,
        private: CK_OBJECT_HANDLE,
        attributes: *mut CK_ATTRIBUTE,
        count: CK_ULONG,
        ciphertext: *mut CK_BYTE,
        length: CK_ULONG,
        key: *mut CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let mechanism = from_c!(read_mechanism(mechanism))?;
        let attributes = from_c!(read_template(attributes, count))?;
        let ciphertext = from_c!(bytes(ciphertext, length))?;
        let key = from_c!(value_mut(key))?;
        key.0 = keys::decapsulate(&session, &mechanism, to_hsm(private), ciphertext, &attributes)?;
        Ok(())
    }

    /// Mixes a seed into the session's random numbers.
    fn C_SeedRandom(handle: CK_SESSION_HANDLE, seed: *mut CK_BYTE, length: CK_ULONG) {
        let session = session(handle)?;
        random::seed(&session, from_c!(bytes(seed, length))?);
        Ok(())
    }

    /// Generates random bytes.
    fn C_GenerateRandom(handle: CK_SESSION_HANDLE, out: *mut CK_BYTE, length: CK_ULONG) {
        let out = from_c!(slice_mut(out, length))?;
        random::generate(&*session(handle)?, out)
    }
}
