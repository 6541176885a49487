//! Files on Windows.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::windows::fs::MetadataExt;
use std::os::windows::io::AsRawHandle;
use std::path::{Path, PathBuf};

use strongroom_base::durable::{Draft, folder_of};
pub(crate) use strongroom_base::windows::private::is_private;
use strongroom_base::windows::{check, private, wide_path};
use windows_sys::Win32::Security::{
    DACL_SECURITY_INFORMATION, GetFileSecurityW, OWNER_SECURITY_INFORMATION, SetFileSecurityW,
};
use windows_sys::Win32::Storage::FileSystem::{
    BY_HANDLE_FILE_INFORMATION, GetFileInformationByHandle,
};

use crate::Failed;

/// Twice the longest ACL.
const DESCRIPTOR_BYTES_MAX: u32 = 128 << 10;

/// Returns the folder of the saved login, which does not roam to other machines.
pub(crate) fn cache_folder() -> Result<PathBuf, Failed> {
    let local = std::env::var_os("LOCALAPPDATA")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .ok_or("set LOCALAPPDATA to an absolute path")?;
    Ok(local.join("strongroom"))
}

/// Creates a folder that only this user can use, and any missing parents.
pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir_all(folder_of(path))?;
    match private::create_folder(path) {
        Err(_) if path.is_dir() => Ok(()),
        created => created,
    }
}

/// Outside a profile, all users can write by default, so no file is trusted unasked.
pub(crate) fn is_write_protected(_file: &File) -> io::Result<bool> {
    Ok(false)
}

pub(crate) fn is_same_file(file: &File, path: &Path) -> bool {
    let id = |file: &File| {
        information(file).map(|found| {
            (
                found.dwVolumeSerialNumber,
                found.nFileIndexHigh,
                found.nFileIndexLow,
            )
        })
    };
    let ids = (id(file), File::open(path).and_then(|other| id(&other)));
    matches!(ids, (Ok(own), Ok(other)) if own == other)
}

pub(crate) fn link_count(path: &Path) -> io::Result<u64> {
    Ok(information(&File::open(path)?)?.nNumberOfLinks.into())
}

/// Returns a value that differs after a file was changed or replaced.
pub(crate) fn revision(metadata: &Metadata) -> impl PartialEq + use<> {
    (
        metadata.creation_time(),
        metadata.last_write_time(),
        metadata.len(),
    )
}

/// Gives `copy` the owner and permissions of the file at `path`.
pub(crate) fn copy_access(path: &Path, copy: &mut Draft) -> io::Result<()> {
    let (original, copy) = (wide_path(path)?, wide_path(copy.path())?);
    let parts = OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION;
    let mut buffer = vec![0_u64; DESCRIPTOR_BYTES_MAX as usize / size_of::<u64>()];
    let (descriptor, mut length) = (buffer.as_mut_ptr().cast(), DESCRIPTOR_BYTES_MAX);
    // SAFETY: the path ends with NUL, and the buffer has `length` writable bytes.
    check(unsafe {
        GetFileSecurityW(
            original.as_ptr(),
            parts,
            descriptor,
            length,
            &raw mut length,
        )
    })?;
    // SAFETY: the path ends with NUL, and the buffer holds a descriptor.
    check(unsafe { SetFileSecurityW(copy.as_ptr(), parts, descriptor) })
}

fn information(file: &File) -> io::Result<BY_HANDLE_FILE_INFORMATION> {
    let mut found = BY_HANDLE_FILE_INFORMATION::default();
    // SAFETY: the handle is open, and `found` is writable.
    check(unsafe { GetFileInformationByHandle(file.as_raw_handle(), &raw mut found) })?;
    Ok(found)
}
