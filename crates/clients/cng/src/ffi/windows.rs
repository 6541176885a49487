//! The provider's calls to the Windows loader, access tokens and Credential Manager.

use std::{io, ptr, slice};

use strongroom_base::Secret;
use windows_sys::Win32::Foundation::{NTE_PERM, NTE_PROVIDER_DLL_FAIL};
use windows_sys::Win32::Security::Credentials::{CRED_TYPE_GENERIC, CredFree, CredReadW};
use windows_sys::Win32::Security::{GetLengthSid, GetTokenInformation, TOKEN_USER, TokenUser};
use windows_sys::Win32::System::LibraryLoader::{
    GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS, GET_MODULE_HANDLE_EX_FLAG_PIN, GetModuleHandleExW,
};
use zeroize::Zeroize as _;

use super::arguments::string;
use super::functions::TABLE;
use crate::credentials::{Credentials, SOURCE, unusable};
use crate::error::{Error, Result};
use crate::text::wide;

/// Keeps the DLL loaded after its last handle is freed. Threads still have destructors in it, and
/// it must not forget a refused password.
pub(super) fn pin_library() -> Result<()> {
    let flags = GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN;
    // SAFETY: with these flags, the name is only an address in the DLL.
    if unsafe { GetModuleHandleExW(flags, ptr::from_ref(&TABLE).cast(), &mut ptr::null_mut()) } == 0
    {
        let cause = format!("cannot pin the DLL: {}", io::Error::last_os_error());
        return Err(Error::new(NTE_PROVIDER_DLL_FAIL, cause));
    }
    Ok(())
}

/// Returns the security identifier of the calling thread's account.
pub(super) fn account() -> Result<Vec<u8>> {
    /// `GetCurrentThreadEffectiveToken`, which is an inline function.
    const EFFECTIVE_TOKEN: isize = -6;
    /// At least `TOKEN_USER_MAX_SIZE`.
    const BYTES: u32 = 128;
    let token = ptr::without_provenance_mut(EFFECTIVE_TOKEN.cast_unsigned());
    let mut buffer = [0_u64; BYTES as usize / 8];
    let user = buffer.as_mut_ptr().cast::<TOKEN_USER>();
    // SAFETY: the buffer is aligned, and has this size.
    if unsafe { GetTokenInformation(token, TokenUser, user.cast(), BYTES, &mut 0) } == 0 {
        let cause = format!(
            "cannot identify the account: {}",
            io::Error::last_os_error()
        );
        return Err(Error::new(NTE_PERM, cause));
    }
    // SAFETY: the call has written the structure.
    let sid = unsafe { user.read() }.User.Sid;
    // SAFETY: it points to a valid identifier in the buffer.
    let length = unsafe { GetLengthSid(sid) };
    // SAFETY: the identifier has this length.
    Ok(unsafe { slice::from_raw_parts(sid.cast(), length as usize) }.to_vec())
}

/// Reads the generic credential of the calling thread's account.
pub(super) fn stored_credentials() -> Result<Credentials> {
    let (target, mut address) = (wide(SOURCE), ptr::null_mut());
    // SAFETY: `target` is terminated, and `address` is writable.
    if unsafe { CredReadW(target.as_ptr(), CRED_TYPE_GENERIC, 0, &mut address) } == 0 {
        let error = io::Error::last_os_error();
        return Err(unusable(&format!(
            "cannot read this account's credential: {error}"
        )));
    }
    // SAFETY: CredReadW has returned a structure.
    let entry = unsafe { address.read() };
    let blob = match entry.CredentialBlobSize as usize {
        0 => &mut [],
        // SAFETY: the blob has this size, and is ours until CredFree.
        size => unsafe { slice::from_raw_parts_mut(entry.CredentialBlob, size) },
    };
    let password = decode_password(blob);
    blob.zeroize();
    // SAFETY: the name is null or terminated.
    let user = unsafe { string(entry.UserName) };
    // SAFETY: nothing refers to the allocation any more.
    unsafe { CredFree(address.cast()) };
    match (user, password) {
        (Ok(user), Some(password)) if !user.is_empty() => Ok(Credentials { user, password }),
        _ => Err(unusable(
            "the credential lacks a user name or a UTF-16 password",
        )),
    }
}

/// Decodes UTF-16, with or without a terminator.
fn decode_password(blob: &[u8]) -> Option<Secret<String>> {
    let (units, []) = blob.as_chunks() else {
        return None;
    };
    let units = units.iter().map(|unit| u16::from_le_bytes(*unit));
    // Growing the string would leave a copy behind.
    let mut password = Secret::new(String::with_capacity(2 * blob.len()));
    for character in char::decode_utf16(units.take_while(|unit| *unit != 0)) {
        password.expose_mut().push(character.ok()?);
    }
    Some(password).filter(|password| !password.expose().is_empty())
}
