//! The system calls of a draft on Windows. A private file has its ACL from its creation, because a
//! handle that another user opened earlier would keep its access.

use std::ffi::{CStr, CString};
use std::fs::File;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::Path;
use std::{io, ptr};

use windows_sys::Win32::Foundation::{
    GENERIC_READ, GENERIC_WRITE, HLOCAL, INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorA, SDDL_REVISION_1,
};
use windows_sys::Win32::Security::{
    GetTokenInformation, SECURITY_ATTRIBUTES, SECURITY_MAX_SID_SIZE, TOKEN_QUERY, TOKEN_USER,
    TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_SHARE_DELETE, FILE_SHARE_READ,
    FILE_SHARE_WRITE, MoveFileExW,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use crate::windows::{check, length_of, wide_path};

/// The bits of a mode for other users than the owner.
const OTHERS: u32 = 0o077;

/// Memory that a function of Windows has allocated.
struct Allocation(HLOCAL);

impl Drop for Allocation {
    fn drop(&mut self) {
        // SAFETY: the pointer is null or from LocalAlloc, and is not used again.
        unsafe { LocalFree(self.0) };
    }
}

/// A TOKEN_USER, with room for the SID that it points to.
#[repr(C)]
struct UserInformation(TOKEN_USER, [u8; SECURITY_MAX_SID_SIZE as usize]);

pub(super) fn create(path: &Path, mode: u32) -> io::Result<File> {
    if mode & OTHERS != 0 {
        return File::create_new(path);
    }
    let (path, descriptor) = (wide_path(path)?, private_descriptor()?);
    let attributes = SECURITY_ATTRIBUTES {
        nLength: length_of::<SECURITY_ATTRIBUTES>()?,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    };
    // SAFETY: the path ends with NUL, and the attributes and their descriptor outlive the call.
    let handle = unsafe {
        CreateFileW(
            path.as_ptr(),
            GENERIC_READ | GENERIC_WRITE,
            FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE,
            &raw const attributes,
            CREATE_NEW,
            FILE_ATTRIBUTE_NORMAL,
            ptr::null_mut(),
        )
    };
    check((handle != INVALID_HANDLE_VALUE).into())?;
    // SAFETY: the handle is open, and has no other owner.
    Ok(unsafe { File::from_raw_handle(handle) })
}

/// Renames a file, unless `target` exists.
pub(super) fn rename_new(path: &Path, target: &Path) -> io::Result<()> {
    let (path, target) = (wide_path(path)?, wide_path(target)?);
    // SAFETY: both paths end with NUL.
    check(unsafe { MoveFileExW(path.as_ptr(), target.as_ptr(), 0) })
}

/// Makes the name of `file` durable: flushing a file also writes its metadata.
pub(super) fn sync_folder(_folder: &Path, file: &File) -> io::Result<()> {
    file.sync_all()
}

/// Returns a security descriptor that admits only this user, and inherits nothing.
fn private_descriptor() -> io::Result<Allocation> {
    let user = user_sid()?;
    let text = CString::new(format!("O:{user}D:P(A;;FA;;;{user})"))?;
    let mut descriptor = Allocation(ptr::null_mut());
    // SAFETY: `text` ends with NUL, `descriptor` is writable, and the size is optional.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorA(
            text.as_ptr().cast(),
            SDDL_REVISION_1,
            &raw mut descriptor.0,
            ptr::null_mut(),
        )
    })?;
    Ok(descriptor)
}

fn user_sid() -> io::Result<String> {
    // SAFETY: the call has no preconditions.
    let process = unsafe { GetCurrentProcess() };
    let mut token = ptr::null_mut();
    // SAFETY: `token` is writable.
    check(unsafe { OpenProcessToken(process, TOKEN_QUERY, &raw mut token) })?;
    // SAFETY: the handle is open, and has no other owner.
    let token = unsafe { OwnedHandle::from_raw_handle(token) };
    let mut user = UserInformation(TOKEN_USER::default(), [0; _]);
    let mut length = length_of::<UserInformation>()?;
    // SAFETY: `user` has `length` writable bytes, aligned for a TOKEN_USER.
    check(unsafe {
        GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            (&raw mut user).cast(),
            length,
            &raw mut length,
        )
    })?;
    let mut text = Allocation(ptr::null_mut());
    // SAFETY: the SID lies in `user`, which has not moved, and `text` is writable.
    check(unsafe { ConvertSidToStringSidA(user.0.User.Sid, (&raw mut text.0).cast()) })?;
    // SAFETY: the call succeeded, so `text` holds a string that ends with NUL.
    let sid = unsafe { CStr::from_ptr(text.0.cast()) };
    Ok(sid.to_string_lossy().into_owned())
}
