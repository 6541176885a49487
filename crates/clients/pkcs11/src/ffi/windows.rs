//! The library's calls to the Windows loader and memory manager.

use std::ptr;

use cryptoki_sys::CKR_GENERAL_ERROR;
use windows_sys::Win32::System::LibraryLoader::{
    GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS, GET_MODULE_HANDLE_EX_FLAG_PIN, GetModuleHandleExW,
};
use windows_sys::Win32::System::Memory::{
    MEM_COMMIT, MEMORY_BASIC_INFORMATION, PAGE_EXECUTE_READWRITE, PAGE_EXECUTE_WRITECOPY,
    PAGE_READWRITE, PAGE_WRITECOPY, VirtualQuery,
};

use crate::error::{Result, Rv};

/// Keeps the DLL loaded after `FreeLibrary`, as `-z nodelete` does on Linux. Threads still have
/// destructors in it, and `iv_buffer` must not forget the IVs that it has generated.
///
/// # Errors
/// `CKR_GENERAL_ERROR` if the loader refuses.
pub(super) fn pin_library() -> Result<()> {
    static INSIDE_LIBRARY: u16 = 0;
    let flags = GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN;
    let mut module = ptr::null_mut();
    // SAFETY: with these flags the name is only an address, and `module` is writable.
    match unsafe { GetModuleHandleExW(flags, &INSIDE_LIBRARY, &mut module) } {
        0 => Err(Rv(CKR_GENERAL_ERROR)),
        _ => Ok(()),
    }
}

/// Returns whether the page that contains `address` is writable.
pub(super) fn is_writable(address: *const u8) -> bool {
    let writable =
        PAGE_READWRITE | PAGE_WRITECOPY | PAGE_EXECUTE_READWRITE | PAGE_EXECUTE_WRITECOPY;
    let mut page = MEMORY_BASIC_INFORMATION::default();
    let size = size_of_val(&page);
    // SAFETY: `address` is not dereferenced, and `page` has `size` bytes.
    let written = unsafe { VirtualQuery(address.cast(), &mut page, size) };
    written != 0 && page.State == MEM_COMMIT && page.Protect & writable != 0
}
