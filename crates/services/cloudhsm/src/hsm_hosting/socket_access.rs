//! Gives the group of `[hsm] sockets` access to each cluster's folder, whatever the umask.
//!
//! The server is usually not a member of that group. It then cannot `chown` to it, and its `chmod`
//! clears a folder's set-group-ID bit. Files therefore get the group by being created in a folder
//! that still has the bit, and are then moved into place.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown, lchown};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

const GROUP_READ_SEARCH: u32 = 0o050;
const SET_GROUP_ID: u32 = 0o2000;
const ACCESS_BITS: u32 = 0o777;

/// Creates the folder of a cluster, and returns the folder in which to create its files.
pub(super) fn prepare(sockets: &Path, cluster: &str) -> io::Result<PathBuf> {
    let folder = sockets.join(cluster);
    fs::create_dir_all(&folder)?;
    let metadata = fs::symlink_metadata(&folder)?;
    let has = |bits| metadata.mode() & bits == bits;
    // This also keeps a group that an operator has given to one cluster.
    if metadata.is_symlink() || has(SET_GROUP_ID | GROUP_READ_SEARCH) {
        return Ok(folder);
    }
    let parent = fs::metadata(sockets)?;
    if metadata.uid() != rustix::process::geteuid().as_raw() || metadata.dev() != parent.dev() {
        return Ok(folder);
    }
    let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let handle = File::from(rustix::fs::open(&folder, flags, Mode::empty())?);
    if metadata.gid() != parent.gid()
        && let Err(error) = fchown(&handle, None, Some(parent.gid()))
    {
        tracing::warn!(
            %error,
            folder = %folder.display(),
            "the group of [hsm] sockets may be unable to connect; give this folder that group, \
             run `chmod g+rxs` on it and its parent, and restart the server"
        );
        return Ok(folder);
    }
    if !has(GROUP_READ_SEARCH) {
        let mode = (metadata.mode() & ACCESS_BITS) | GROUP_READ_SEARCH;
        handle.set_permissions(Permissions::from_mode(mode))?;
    }
    Ok(match parent.mode() & SET_GROUP_ID {
        0 => folder,
        _ => sockets.to_owned(),
    })
}

/// Sets the mode of a new file, and gives it the group of its folder if the server may.
pub(super) fn share(file: &Path, mode: u32) -> io::Result<()> {
    let group = fs::metadata(file.with_file_name("."))?.gid();
    if fs::symlink_metadata(file)?.gid() != group
        && let Err(error) = lchown(file, None, Some(group))
    {
        tracing::warn!(
            %error,
            file = %file.display(),
            "the group of its folder cannot use this file; run `chmod g+s` on the folder"
        );
    }
    fs::set_permissions(file, Permissions::from_mode(mode))
}
