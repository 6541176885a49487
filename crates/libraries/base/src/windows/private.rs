//! Files and folders that only this user can use. The ACL is set when they are created: if it were
//! set afterwards, another user could open a handle in between, and that handle would keep its
//! access.

use std::ffi::{CStr, CString};
use std::fs::File;
use std::mem::offset_of;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::Path;
use std::{io, ptr};

use windows_sys::Win32::Foundation::{
    ERROR_SUCCESS, GENERIC_READ, GENERIC_WRITE, HLOCAL, INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorA, GetSecurityInfo,
    SDDL_REVISION_1, SE_FILE_OBJECT,
};
use windows_sys::Win32::Security::{
    ACCESS_ALLOWED_ACE, ACE_HEADER, ACL, DACL_SECURITY_INFORMATION, GetAce, GetTokenInformation,
    OWNER_SECURITY_INFORMATION, PSID, SECURITY_ATTRIBUTES, SECURITY_MAX_SID_SIZE, TOKEN_QUERY,
    TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateDirectoryW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_SHARE_DELETE,
    FILE_SHARE_READ, FILE_SHARE_WRITE,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use super::{check, length_of, wide_path};

/// SYSTEM and Administrators, which like root can read any file.
const PRIVILEGED_SIDS: [&str; 2] = ["S-1-5-18", "S-1-5-32-544"];
// MS-DTYP §2.4.4.1
const ACCESS_ALLOWED: u8 = 0;
const ACCESS_DENIED: u8 = 1;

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

/// Creates a new file. A file system without ACLs, such as FAT, silently leaves it open to all.
pub fn create_file(path: &Path) -> io::Result<File> {
    let (path, descriptor) = (wide_path(path)?, descriptor("")?);
    let attributes = attributes(&descriptor)?;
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

/// Creates a new folder, whose files and folders inherit its ACL.
pub fn create_folder(path: &Path) -> io::Result<()> {
    let (path, descriptor) = (wide_path(path)?, descriptor("OICI")?);
    let attributes = attributes(&descriptor)?;
    // SAFETY: the path ends with NUL, and the attributes and their descriptor outlive the call.
    check(unsafe { CreateDirectoryW(path.as_ptr(), &raw const attributes) })
}

/// Returns whether the owner and the ACL of `file` admit no other ordinary user.
pub fn is_private(file: &File) -> io::Result<bool> {
    let (mut owner, mut acl) = (ptr::null_mut(), ptr::null_mut());
    let mut descriptor = Allocation(ptr::null_mut());
    // SAFETY: the handle is open, and each result is writable or omitted.
    let status = unsafe {
        GetSecurityInfo(
            file.as_raw_handle(),
            SE_FILE_OBJECT,
            OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION,
            &raw mut owner,
            ptr::null_mut(),
            &raw mut acl,
            ptr::null_mut(),
            &raw mut descriptor.0,
        )
    };
    if status != ERROR_SUCCESS {
        return Err(io::Error::from_raw_os_error(status.cast_signed()));
    }
    // Without an ACL, everyone has full access.
    if owner.is_null() || acl.is_null() {
        return Ok(false);
    }
    // SAFETY: the ACL lies in `descriptor`.
    let Some(admitted) = unsafe { admitted_sids(acl) }? else {
        return Ok(false);
    };
    let user = user_sid()?;
    for sid in admitted.into_iter().chain([owner]) {
        // SAFETY: the SID lies in `descriptor`.
        let sid = unsafe { sid_text(sid) }?;
        if sid != user && !PRIVILEGED_SIDS.contains(&sid.as_str()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the SIDs to which `acl` allows any access. Returns `None` if the ACL has an entry that
/// is neither a plain allow nor a plain deny, such as a conditional one.
///
/// # Safety
/// `acl` must point to a valid ACL.
unsafe fn admitted_sids(acl: *const ACL) -> io::Result<Option<Vec<PSID>>> {
    let mut sids = Vec::new();
    // SAFETY: the caller guarantees that `acl` points to a valid ACL.
    for index in 0..unsafe { (*acl).AceCount } {
        let mut entry = ptr::null_mut();
        // SAFETY: the ACL is valid, and `entry` is writable.
        check(unsafe { GetAce(acl, index.into(), &raw mut entry) })?;
        // SAFETY: every entry begins with this header.
        match unsafe { (*entry.cast::<ACE_HEADER>()).AceType } {
            ACCESS_ALLOWED => {
                sids.push(entry.wrapping_byte_add(offset_of!(ACCESS_ALLOWED_ACE, SidStart)));
            }
            ACCESS_DENIED => {}
            _ => return Ok(None),
        }
    }
    Ok(Some(sids))
}

/// Returns a security descriptor that admits only this user, and inherits nothing. `flags` are the
/// inheritance flags of its only ACL entry, in SDDL.
fn descriptor(flags: &str) -> io::Result<Allocation> {
    let user = user_sid()?;
    let text = CString::new(format!("O:{user}D:P(A;{flags};FA;;;{user})"))?;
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

fn attributes(descriptor: &Allocation) -> io::Result<SECURITY_ATTRIBUTES> {
    Ok(SECURITY_ATTRIBUTES {
        nLength: length_of::<SECURITY_ATTRIBUTES>()?,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    })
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
    // SAFETY: the SID lies in `user`, which has not moved.
    unsafe { sid_text(user.0.User.Sid) }
}

/// # Safety
/// `sid` must point to a valid SID.
unsafe fn sid_text(sid: PSID) -> io::Result<String> {
    let mut text = Allocation(ptr::null_mut());
    // SAFETY: the SID is valid, and `text` is writable.
    check(unsafe { ConvertSidToStringSidA(sid, (&raw mut text.0).cast()) })?;
    // SAFETY: the call succeeded, so `text` holds a string that ends with NUL.
    let sid = unsafe { CStr::from_ptr(text.0.cast()) };
    Ok(sid.to_string_lossy().into_owned())
}
