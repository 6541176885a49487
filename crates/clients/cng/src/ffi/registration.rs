//! The entry points of `regsvr32`. Both can be repeated, also after a failure.

use std::ffi::OsString;
use std::os::windows::ffi::OsStringExt as _;
use std::path::PathBuf;
use std::ptr::{null, null_mut};

use windows_sys::Win32::Foundation::{
    MAX_PATH, NTE_PROV_DLL_NOT_FOUND, NTSTATUS, STATUS_NOT_FOUND, STATUS_OBJECT_NAME_COLLISION,
    STATUS_OBJECT_NAME_NOT_FOUND,
};
use windows_sys::Win32::Security::Cryptography::{
    BCryptAddContextFunction, BCryptAddContextFunctionProvider, BCryptRegisterProvider,
    BCryptRemoveContextFunctionProvider, BCryptUnregisterProvider, CRYPT_IMAGE_REG,
    CRYPT_INTERFACE_REG, CRYPT_LOCAL, CRYPT_OVERWRITE, CRYPT_PRIORITY_BOTTOM, CRYPT_PROVIDER_REG,
    NCRYPT_KEY_STORAGE_ALGORITHM as FUNCTION, NCRYPT_KEY_STORAGE_INTERFACE as INTERFACE,
};
use windows_sys::Win32::System::SystemInformation::GetSystemDirectoryW;
use windows_sys::core::HRESULT;

use super::entry;
use crate::error::{Error, Result};
use crate::text::wide;
use crate::{PROVIDER_NAME, trace};

/// Windows loads a provider from System32.
const IMAGE: &str = "strongroom_cng.dll";
const PRESENT: &[NTSTATUS] = &[STATUS_OBJECT_NAME_COLLISION];
const ABSENT: &[NTSTATUS] = &[STATUS_NOT_FOUND, STATUS_OBJECT_NAME_NOT_FOUND];

#[unsafe(no_mangle)]
extern "system" fn DllRegisterServer() -> HRESULT {
    trace::configure();
    entry::run(|| "DllRegisterServer".to_owned(), register)
}

#[unsafe(no_mangle)]
extern "system" fn DllUnregisterServer() -> HRESULT {
    trace::configure();
    entry::run(|| "DllUnregisterServer".to_owned(), unregister)
}

/// Adds the provider with the lowest priority, so that it does not become the default.
fn register() -> Result<()> {
    if !system_folder().is_some_and(|folder| folder.join(IMAGE).is_file()) {
        let cause = format!("copy {IMAGE} to System32 first");
        return Err(Error::new(NTE_PROV_DLL_NOT_FOUND, cause));
    }
    let (name, mut file) = (wide(PROVIDER_NAME), wide(IMAGE));
    let mut functions = [FUNCTION.cast_mut()];
    let mut interface = CRYPT_INTERFACE_REG {
        dwInterface: INTERFACE,
        dwFlags: CRYPT_LOCAL,
        cFunctions: 1,
        rgpszFunctions: functions.as_mut_ptr(),
    };
    let mut interfaces = [&raw mut interface];
    let mut image = CRYPT_IMAGE_REG {
        pszImage: file.as_mut_ptr(),
        cInterfaces: 1,
        rgpInterfaces: interfaces.as_mut_ptr(),
    };
    let provider = CRYPT_PROVIDER_REG {
        cAliases: 0,
        rgpszAliases: null_mut(),
        pUM: &raw mut image,
        pKM: null_mut(),
    };
    let (name, last) = (name.as_ptr(), CRYPT_PRIORITY_BOTTOM);
    // SAFETY: the structures and their terminated strings outlive the call, which only reads them.
    let status = unsafe { BCryptRegisterProvider(name, CRYPT_OVERWRITE, &provider) };
    check("BCryptRegisterProvider", status, &[])?;
    // SAFETY: the string is terminated, and null selects the default context.
    let status =
        unsafe { BCryptAddContextFunction(CRYPT_LOCAL, null(), INTERFACE, FUNCTION, last) };
    check("BCryptAddContextFunction", status, PRESENT)?;
    // SAFETY: as above.
    let status = unsafe {
        BCryptAddContextFunctionProvider(CRYPT_LOCAL, null(), INTERFACE, FUNCTION, name, last)
    };
    check("BCryptAddContextFunctionProvider", status, PRESENT)
}

/// Removes the provider, but not the function, which all key storage providers share.
fn unregister() -> Result<()> {
    let name = wide(PROVIDER_NAME);
    // SAFETY: the strings are terminated, and null selects the default context.
    let removed = unsafe {
        BCryptRemoveContextFunctionProvider(CRYPT_LOCAL, null(), INTERFACE, FUNCTION, name.as_ptr())
    };
    // SAFETY: the name is terminated.
    let unregistered = unsafe { BCryptUnregisterProvider(name.as_ptr()) };
    check("BCryptRemoveContextFunctionProvider", removed, ABSENT)?;
    check("BCryptUnregisterProvider", unregistered, ABSENT)
}

fn system_folder() -> Option<PathBuf> {
    let mut path = [0; MAX_PATH as usize];
    // SAFETY: the buffer has this length.
    let length = unsafe { GetSystemDirectoryW(path.as_mut_ptr(), MAX_PATH) };
    let path = path
        .get(..length as usize)
        .filter(|path| !path.is_empty())?;
    Some(OsString::from_wide(path).into())
}

fn check(function: &str, status: NTSTATUS, harmless: &[NTSTATUS]) -> Result<()> {
    /// Marks an `NTSTATUS` inside an `HRESULT`.
    const FACILITY_NT_BIT: HRESULT = 0x1000_0000;
    if status >= 0 || harmless.contains(&status) {
        return Ok(());
    }
    let cause = format!("{function} failed; check that you are an administrator");
    Err(Error::new(status | FACILITY_NT_BIT, cause))
}
