//! The C boundary, and the only module of this crate with `unsafe` code.
#![allow(
    non_snake_case,
    reason = "the entry points have the names that Windows documents"
)]

// Declared first, because the other modules use its macros.
#[macro_use]
mod entry;

mod arguments;
mod buffers;
mod functions;
#[cfg(windows)]
mod registration;
#[cfg(windows)]
mod windows;

use windows_sys::Win32::Foundation::{NTSTATUS, STATUS_INVALID_PARAMETER, STATUS_SUCCESS};
use windows_sys::Win32::Security::Cryptography::NCRYPT_KEY_STORAGE_FUNCTION_TABLE;
use windows_sys::core::PCWSTR;

use self::arguments::Out;

/// Returns the provider's function table.
///
/// # Safety
/// `table` must be null or writable.
#[unsafe(no_mangle)]
pub unsafe extern "system" fn GetKeyStorageInterface(
    _name: PCWSTR,
    table: *mut *const NCRYPT_KEY_STORAGE_FUNCTION_TABLE,
    _flags: u32,
) -> NTSTATUS {
    let Ok(table) = from_c!(Out::new(table)) else {
        return STATUS_INVALID_PARAMETER;
    };
    table.set(&functions::TABLE);
    STATUS_SUCCESS
}
