//! Files on Linux and macOS.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use rustix::event::{Timespec, poll};
use rustix::fs::{FileType, fstat};
use strongroom_base::durable::Draft;

/// How often, and how long each time, the reader of standard error is waited for: two seconds in all.
const LOOKS_MAX: usize = 400;
const LOOK_PAUSE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 5_000_000,
};

/// Returns whether standard error is a pipe of its own. After `2>&1 |`, another program reads it.
pub(crate) fn is_error_output_piped() -> bool {
    let Ok(errors) = fstat(io::stderr()) else {
        return false;
    };
    let is_merged = fstat(io::stdout())
        .is_ok_and(|output| (output.st_dev, output.st_ino) == (errors.st_dev, errors.st_ino));
    matches!(
        FileType::from_raw_mode(errors.st_mode),
        FileType::Fifo | FileType::Socket
    ) && !is_merged
}

/// Waits briefly until the pipe of standard error is empty.
pub(crate) fn wait_until_error_output_is_read() {
    for _ in 0..LOOKS_MAX {
        if rustix::io::ioctl_fionread(io::stderr()).unwrap_or(0) == 0 {
            return;
        }
        // A signal only shortens the pause.
        let _interrupted = poll(&mut [], Some(&LOOK_PAUSE));
    }
}

pub(crate) fn is_same_file(file: &File, path: &Path) -> bool {
    let files = (file.metadata(), path.metadata());
    matches!(files, (Ok(own), Ok(other)) if (own.dev(), own.ino()) == (other.dev(), other.ino()))
}

pub(crate) fn link_count(path: &Path) -> io::Result<u64> {
    Ok(path.metadata()?.nlink())
}

/// Returns a value that differs after a file was changed or replaced.
pub(crate) fn revision(metadata: &Metadata) -> impl PartialEq + use<> {
    (
        metadata.ino(),
        metadata.len(),
        metadata.ctime(),
        metadata.ctime_nsec(),
    )
}

/// Gives `copy` the owner and permissions of the file at `path`.
pub(crate) fn copy_access(path: &Path, copy: &mut Draft) -> io::Result<()> {
    let (metadata, copy) = (path.metadata()?, &*copy.file());
    fchown(copy, Some(metadata.uid()), Some(metadata.gid()))?;
    copy_acl(path, copy)?;
    copy.set_permissions(metadata.permissions())
}

#[cfg(target_os = "linux")]
fn copy_acl(path: &Path, copy: &File) -> io::Result<()> {
    use rustix::fs::{XattrFlags, fremovexattr, fsetxattr, getxattr};
    use rustix::io::Errno;

    const ACL: &str = "system.posix_acl_access";
    /// xattr(7): the limit of Linux for one value.
    const ACL_BYTES_MAX: usize = 64 << 10;

    let mut acl = vec![0; ACL_BYTES_MAX];
    let copied = match getxattr(path, ACL, acl.as_mut_slice()) {
        Ok(length) => fsetxattr(
            copy,
            ACL,
            acl.get(..length).unwrap_or_default(),
            XattrFlags::empty(),
        ),
        // The copy may have inherited the folder's default.
        Err(Errno::NODATA) => fremovexattr(copy, ACL),
        Err(error) => Err(error),
    };
    match copied {
        Ok(()) | Err(Errno::NODATA | Errno::NOTSUP) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

#[cfg(target_os = "macos")]
fn copy_acl(path: &Path, copy: &File) -> io::Result<()> {
    use std::os::fd::AsRawFd;

    let original = File::open(path)?;
    let (from, to) = (original.as_raw_fd(), copy.as_raw_fd());
    // SAFETY: both descriptors are open, and copyfile(3) accepts a null state.
    match unsafe { libc::fcopyfile(from, to, std::ptr::null_mut(), libc::COPYFILE_ACL) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
