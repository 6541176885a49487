//! Session management (§5.6).

use std::ffi::c_void;

use cryptoki_sys::*;

use crate::ffi::arguments::{bytes, output, require_pin, value_mut};
use crate::ffi::instance::{current, session};
use crate::ffi::macros::guarded;
use crate::functions::{login, operation_state, sessions};

export! {
    /// Opens a session. The notification callback is never called.
    fn C_OpenSession(
        slot: CK_SLOT_ID,
        flags: CK_FLAGS,
        _application: *mut c_void,
        _notify: CK_NOTIFY,
        handle: *mut CK_SESSION_HANDLE,
    ) {
        let handle = from_c!(value_mut(handle))?;
        handle.0 = sessions::open(&*current()?, slot, flags)?;
        Ok(())
    }

    /// Closes a session.
    fn C_CloseSession(handle: CK_SESSION_HANDLE) {
        sessions::close(&*current()?, handle)
    }

    /// Closes all sessions of a slot.
    fn C_CloseAllSessions(slot: CK_SLOT_ID) {
        sessions::close_all(&*current()?, slot)
    }

    /// Returns information about a session.
    fn C_GetSessionInfo(handle: CK_SESSION_HANDLE, info: *mut CK_SESSION_INFO) {
        let info = from_c!(value_mut(info))?;
        info.0 = sessions::info(&*session(handle)?);
        Ok(())
    }

    /// Terminates the active operations that `flags` selects (3.0).
    fn C_SessionCancel(handle: CK_SESSION_HANDLE, flags: CK_FLAGS) {
        session(handle)?.cancel(flags);
        Ok(())
    }

    /// Saves the state of a digest operation.
    fn C_GetOperationState(handle: CK_SESSION_HANDLE, state: *mut CK_BYTE, length: *mut CK_ULONG) {
        let saved = operation_state::save(&*session(handle)?)?;
        from_c!(output(state, length))?.write(saved.expose())
    }

    /// Restores a saved state.
    fn C_SetOperationState(
        handle: CK_SESSION_HANDLE,
        state: *mut CK_BYTE,
        length: CK_ULONG,
        encryption: CK_OBJECT_HANDLE,
        authentication: CK_OBJECT_HANDLE,
    ) {
        let session = session(handle)?;
        let state = from_c!(bytes(state, length))?;
        operation_state::restore(&session, state, [encryption, authentication])
    }

    /// Logs the application in to the session's token.
    fn C_Login(
        handle: CK_SESSION_HANDLE,
        user: CK_USER_TYPE,
        pin: *mut CK_UTF8CHAR,
        length: CK_ULONG,
    ) {
        require_pin(pin)?;
        let pin = from_c!(bytes(pin, length))?;
        let library = current()?;
        login::log_in(&library, &*library.session(handle)?, user, pin, None)
    }

    /// Logs in with a separate user name (3.0).
    fn C_LoginUser(
        handle: CK_SESSION_HANDLE,
        user: CK_USER_TYPE,
        pin: *mut CK_UTF8CHAR,
        length: CK_ULONG,
        name: *mut CK_UTF8CHAR,
        name_length: CK_ULONG,
    ) {
        require_pin(pin)?;
        let pin = from_c!(bytes(pin, length))?;
        let name = from_c!(bytes(name, name_length))?;
        let name = Some(name).filter(|name| !name.is_empty());
        let library = current()?;
        login::log_in(&library, &*library.session(handle)?, user, pin, name)
    }

    /// Logs the application out of the session's token.
    fn C_Logout(handle: CK_SESSION_HANDLE) {
        session(handle)?.slot.log_out()
    }
}
