//! Macros that define the exported functions, and the error handling that they share.

use std::panic::{AssertUnwindSafe, catch_unwind};

use cryptoki_sys::{
    CK_FLAGS, CK_RV, CK_SESSION_HANDLE, CKR_ARGUMENTS_BAD, CKR_GENERAL_ERROR,
    CKR_MECHANISM_PARAM_INVALID, CKR_OK,
};

use crate::error::{Result, Rv};
use crate::ffi::instance::session;

/// Runs the body of an exported function. A panic must not unwind into C, so it fails this one call
/// with `CKR_GENERAL_ERROR`.
pub(super) fn guarded(body: impl FnOnce() -> Result<()>) -> CK_RV {
    match catch_unwind(AssertUnwindSafe(body)) {
        Ok(Ok(())) => CKR_OK,
        Ok(Err(Rv(rv))) => rv,
        Err(_) => CKR_GENERAL_ERROR,
    }
}

/// Terminates the operation after `CKR_ARGUMENTS_BAD`, as after any other error (§5.8.2).
pub(super) fn terminate_on_bad_arguments(
    rv: CK_RV,
    handle: CK_SESSION_HANDLE,
    operation: CK_FLAGS,
) -> CK_RV {
    if rv != CKR_ARGUMENTS_BAD {
        return rv;
    }
    guarded(|| {
        if let Ok(session) = session(handle) {
            session.cancel(operation);
        }
        Err(Rv(rv))
    })
}

/// Terminates the current message after `C_*MessageNext` has rejected its arguments.
pub(super) fn terminate_message_on_bad_arguments(
    rv: CK_RV,
    handle: CK_SESSION_HANDLE,
    operation: CK_FLAGS,
) -> CK_RV {
    if !matches!(rv, CKR_ARGUMENTS_BAD | CKR_MECHANISM_PARAM_INVALID) {
        return rv;
    }
    guarded(|| {
        if let Ok(session) = session(handle) {
            session.cancel_message(operation);
        }
        Err(Rv(rv))
    })
}

/// Defines exported functions. `continues(session, flag)` names the active operation that bad
/// arguments terminate, and `continues_message` the one whose current message they terminate.
macro_rules! export {
    ($(
        $(#[$meta:meta])*
        fn $name:ident($($argument:ident: $type:ty),* $(,)?)
        $(continues($handle:ident, $flag:expr))?
        $(continues_message($session:ident, $kind:expr))?
        { $($body:tt)* }
    )*) => {$(
        $(#[$meta])*
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($argument: $type),*) -> CK_RV {
            let rv = guarded(|| { $($body)* });
            $(let rv = crate::ffi::macros::terminate_on_bad_arguments(rv, $handle, $flag);)?
            $(let rv =
                crate::ffi::macros::terminate_message_on_bad_arguments(rv, $session, $kind);)?
            rv
        }
    )*};
}

/// Defines unsupported functions, for which the standard requires stubs.
macro_rules! unsupported {
    ($($name:ident($($type:ty),*);)*) => {$(
        /// Not supported.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($(_: $type),*) -> CK_RV {
            CKR_FUNCTION_NOT_SUPPORTED
        }
    )*};
}

/// Dereferences an argument of an exported function: `from_c!(bytes(start, length))`.
macro_rules! from_c {
    ($($call:tt)*) => {
        // SAFETY: the standard requires the caller to pass valid arguments.
        unsafe { $($call)* }
    };
}
