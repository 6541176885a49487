//! Message digests (§5.12).

use cryptoki_sys::*;

use crate::ffi::arguments::{bytes, output};
use crate::ffi::instance::session;
use crate::ffi::macros::guarded;
use crate::ffi::parameters::read_mechanism;
use crate::functions::{digests, sessions};
use crate::handles::to_hsm;

export! {
    /// Initializes a digest operation.
    fn C_DigestInit(handle: CK_SESSION_HANDLE, mechanism: *mut CK_MECHANISM) {
        let session = session(handle)?;
        if mechanism.is_null() {
            return sessions::terminate(&session, CKF_DIGEST);
        }
        let mechanism = from_c!(read_mechanism(mechanism))?;
        digests::init(&session, &mechanism)
    }

    /// Digests single-part data.
    fn C_Digest(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
        result: *mut CK_BYTE,
        result_length: *mut CK_ULONG,
    ) continues(handle, CKF_DIGEST) {
        let data = from_c!(bytes(data, length))?;
        let mut out = from_c!(output(result, result_length))?;
        digests::digest(&*session(handle)?, data, &mut out)
    }

    /// Continues a multi-part digest.
    fn C_DigestUpdate(
        handle: CK_SESSION_HANDLE,
        data: *mut CK_BYTE,
        length: CK_ULONG,
    ) continues(handle, CKF_DIGEST) {
        let data = from_c!(bytes(data, length))?;
        digests::update(&*session(handle)?, data)
    }

    /// Adds the value of a secret key to a multi-part digest.
    fn C_DigestKey(handle: CK_SESSION_HANDLE, key: CK_OBJECT_HANDLE) {
        digests::update_with_key(&*session(handle)?, to_hsm(key))
    }

    /// Finishes a multi-part digest.
    fn C_DigestFinal(
        handle: CK_SESSION_HANDLE,
        result: *mut CK_BYTE,
        length: *mut CK_ULONG,
    ) continues(handle, CKF_DIGEST) {
        let mut out = from_c!(output(result, length))?;
        digests::finish(&*session(handle)?, &mut out)
    }
}
