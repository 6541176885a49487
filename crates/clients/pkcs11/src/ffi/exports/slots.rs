//! Slot and token management (§5.5).

use std::ffi::c_void;

use cryptoki_sys::*;

use crate::error::Rv;
use crate::ffi::arguments::{bytes, list_output, require_pin, value_mut};
use crate::ffi::instance::{current, session};
use crate::ffi::macros::guarded;
use crate::functions::{login, slots};

export! {
    /// Lists the slots in the order of their IDs, up to the highest of a configured cluster.
    fn C_GetSlotList(token_present: CK_BBOOL, list: *mut CK_SLOT_ID, count: *mut CK_ULONG) {
        let mut out = from_c!(list_output(list, count))?;
        slots::list(&*current()?, token_present != 0, &mut out)
    }

    /// Returns information about a slot.
    fn C_GetSlotInfo(slot: CK_SLOT_ID, info: *mut CK_SLOT_INFO) {
        let info = from_c!(value_mut(info))?;
        info.0 = slots::slot_info(&*current()?, slot)?;
        Ok(())
    }

    /// Returns information about a token.
    fn C_GetTokenInfo(slot: CK_SLOT_ID, info: *mut CK_TOKEN_INFO) {
        let info = from_c!(value_mut(info))?;
        info.0 = slots::token_info(&*current()?, slot)?;
        Ok(())
    }

    /// Reports that no slot event has occurred. Blocking is not supported.
    fn C_WaitForSlotEvent(flags: CK_FLAGS, _slot: *mut CK_SLOT_ID, _reserved: *mut c_void) {
        current()?;
        match flags & CKF_DONT_BLOCK {
            0 => Err(Rv(CKR_FUNCTION_NOT_SUPPORTED)),
            _ => Err(Rv(CKR_NO_EVENT)),
        }
    }

    /// Lists the supported mechanisms.
    fn C_GetMechanismList(slot: CK_SLOT_ID, list: *mut CK_MECHANISM_TYPE, count: *mut CK_ULONG) {
        let mut out = from_c!(list_output(list, count))?;
        slots::mechanisms(&*current()?, slot, &mut out)
    }

    /// Returns a mechanism's key sizes and flags.
    fn C_GetMechanismInfo(
        slot: CK_SLOT_ID,
        mechanism: CK_MECHANISM_TYPE,
        info: *mut CK_MECHANISM_INFO,
    ) {
        let info = from_c!(value_mut(info))?;
        info.0 = slots::mechanism_info(current()?.slot(slot)?, mechanism)?;
        Ok(())
    }

    /// Reinitializes the token of a development server (§5.5.7).
    fn C_InitToken(
        slot: CK_SLOT_ID,
        pin: *mut CK_UTF8CHAR,
        length: CK_ULONG,
        label: *mut CK_UTF8CHAR,
    ) {
        require_pin(pin)?;
        let pin = from_c!(bytes(pin, length))?;
        // The label is padded with blanks to 32 bytes.
        let label = from_c!(bytes(label, 32))?;
        let library = current()?;
        login::init_token(&library, library.slot(slot)?, pin, label)
    }

    /// Sets a crypto user's PIN, and creates the user if necessary.
    fn C_InitPIN(handle: CK_SESSION_HANDLE, pin: *mut CK_UTF8CHAR, length: CK_ULONG) {
        let pin = from_c!(bytes(pin, length))?;
        login::init_pin(&*session(handle)?, pin)
    }

    /// Changes a PIN.
    fn C_SetPIN(
        handle: CK_SESSION_HANDLE,
        old: *mut CK_UTF8CHAR,
        old_length: CK_ULONG,
        new: *mut CK_UTF8CHAR,
        new_length: CK_ULONG,
    ) {
        let old = from_c!(bytes(old, old_length))?;
        let new = from_c!(bytes(new, new_length))?;
        let library = current()?;
        login::set_pin(&library, &*library.session(handle)?, old, new)
    }
}
