//! General-purpose functions (§5.4), the legacy functions of §5.20, and stubs.

use std::ffi::c_void;

use cryptoki_sys::*;

use crate::error::{Result, Rv};
use crate::ffi::arguments::{slice_mut, value_mut};
use crate::ffi::instance::{self, current, session};
use crate::ffi::interfaces;
use crate::ffi::macros::guarded;
use crate::functions::slots;
use crate::output::{padded, ulong};

export! {
    /// Initializes the library (§5.4.1).
    fn C_Initialize(arguments: *mut c_void) {
        let arguments = from_c!(arguments.cast::<CK_C_INITIALIZE_ARGS>().as_ref());
        if let Some(arguments) = arguments {
            check_arguments(arguments)?;
        }
        instance::initialize()
    }

    /// Closes all connections and releases the library's state.
    fn C_Finalize(reserved: *mut c_void) {
        if !reserved.is_null() {
            return Err(Rv(CKR_ARGUMENTS_BAD));
        }
        instance::finalize()
    }

    /// Returns the library's name and version.
    fn C_GetInfo(info: *mut CK_INFO) {
        let info = from_c!(value_mut(info))?;
        current()?;
        info.0 = CK_INFO {
            cryptokiVersion: interfaces::VERSION_2_40,
            manufacturerID: padded("Strongroom"),
            flags: 0,
            libraryDescription: padded("Strongroom PKCS#11 library"),
            libraryVersion: slots::VERSION,
        };
        Ok(())
    }

    /// Returns the function list of version 2.40. Works before C_Initialize.
    fn C_GetFunctionList(list: *mut *mut CK_FUNCTION_LIST) {
        from_c!(value_mut(list))?.0 = interfaces::function_list();
        Ok(())
    }

    /// Lists the supported interfaces (3.0). Works before C_Initialize.
    fn C_GetInterfaceList(list: *mut CK_INTERFACE, count: *mut CK_ULONG) {
        let count = from_c!(value_mut(count))?;
        let all = interfaces::all();
        let capacity = count.0;
        count.0 = ulong(all.len());
        if list.is_null() {
            return Ok(());
        }
        let list = from_c!(slice_mut(list, capacity))?;
        let list = list.get_mut(..all.len()).ok_or(Rv(CKR_BUFFER_TOO_SMALL))?;
        list.copy_from_slice(all);
        Ok(())
    }

    /// Returns an interface by name and version (3.0). Works before C_Initialize.
    fn C_GetInterface(
        name: *mut CK_UTF8CHAR,
        version: *mut CK_VERSION,
        interface: *mut *mut CK_INTERFACE,
        flags: CK_FLAGS,
    ) {
        let interface = from_c!(value_mut(interface))?;
        let is_standard = name.is_null() || from_c!(interfaces::is_standard_name(name));
        let version = from_c!(version.as_ref());
        let found = interfaces::find(version, flags).filter(|_| is_standard);
        interface.0 = found.ok_or(Rv(CKR_ARGUMENTS_BAD))?;
        Ok(())
    }

    /// A legacy function that always fails (§5.20).
    fn C_GetFunctionStatus(handle: CK_SESSION_HANDLE) {
        session(handle)?;
        Err(Rv(CKR_FUNCTION_NOT_PARALLEL))
    }

    /// A legacy function that always fails (§5.20).
    fn C_CancelFunction(handle: CK_SESSION_HANDLE) {
        session(handle)?;
        Err(Rv(CKR_FUNCTION_NOT_PARALLEL))
    }
}

unsupported! {
    C_GetSessionValidationFlags(CK_SESSION_HANDLE, CK_SESSION_VALIDATION_FLAGS_TYPE, *mut CK_FLAGS);
    C_AsyncComplete(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, *mut CK_ASYNC_DATA);
    C_AsyncGetID(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, *mut CK_ULONG);
    C_AsyncJoin(CK_SESSION_HANDLE, *mut CK_UTF8CHAR, CK_ULONG, *mut CK_BYTE, CK_ULONG);
    C_WrapKeyAuthenticated(
        CK_SESSION_HANDLE, *mut CK_MECHANISM, CK_OBJECT_HANDLE, CK_OBJECT_HANDLE, *mut CK_BYTE,
        CK_ULONG, *mut CK_BYTE, *mut CK_ULONG
    );
    C_UnwrapKeyAuthenticated(
        CK_SESSION_HANDLE, *mut CK_MECHANISM, CK_OBJECT_HANDLE, *mut CK_BYTE, CK_ULONG,
        *mut CK_ATTRIBUTE, CK_ULONG, *mut CK_BYTE, CK_ULONG, *mut CK_OBJECT_HANDLE
    );
}

/// Validates the locking arguments (§5.4.1). The library always uses the operating system's locks,
/// never the caller's.
fn check_arguments(arguments: &CK_C_INITIALIZE_ARGS) -> Result<()> {
    // The braces copy each field, which is unaligned on Windows.
    let callbacks = [
        { arguments.CreateMutex }.is_some(),
        { arguments.DestroyMutex }.is_some(),
        { arguments.LockMutex }.is_some(),
        { arguments.UnlockMutex }.is_some(),
    ];
    let has_all = callbacks.iter().all(|is_set| *is_set);
    let has_some = callbacks.iter().any(|is_set| *is_set);
    if !arguments.pReserved.is_null() || has_some != has_all {
        return Err(Rv(CKR_ARGUMENTS_BAD));
    }
    if has_all && arguments.flags & CKF_OS_LOCKING_OK == 0 {
        return Err(Rv(CKR_CANT_LOCK));
    }
    Ok(())
}
