//! Prevents files that are meant for another disk from being written into the empty mount point
//! while that disk is not mounted.
//!
//! A disk is expected at each mount point that `/etc/fstab` lists, and at the mount point where an
//! earlier check found a disk. Device numbers decide whether the disk is mounted, because systemd's
//! `ReadWritePaths=` makes any folder look like a mount.

use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use crate::durable::{Draft, PRIVATE_MODE};

const FSTAB: &str = "/etc/fstab";

/// Checks that the disk of an output folder is mounted. Every method may block on that disk.
#[derive(Clone, Debug)]
pub struct MountGuard {
    folder: PathBuf,
    data: PathBuf,
    /// The file in the data folder that remembers the mount point at which a check found the disk.
    record: PathBuf,
}

impl MountGuard {
    /// Guards `folder`, and remembers its mount point in `NAME.mount` in the data folder.
    pub fn new(folder: &Path, data: &Path, name: &str) -> Self {
        Self {
            folder: folder.to_owned(),
            data: data.to_owned(),
            record: data.join(format!("{name}.mount")),
        }
    }

    /// Checks the disk, and writes nothing.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`] if an expected disk is not mounted.
    pub fn check(&self) -> io::Result<()> {
        let (folder, data) = (resolve(&self.folder)?, resolve(&self.data)?);
        let is_missing = |point: &PathBuf| {
            folder.starts_with(point) && !data.starts_with(point) && !is_mounted(point)
        };
        let fstab = fs::read_to_string(FSTAB).unwrap_or_default();
        let (point, remedy) = if let Some(point) = disks_in(&fstab).find(is_missing) {
            (point, format!("remove it from {FSTAB}"))
        } else if let Some(point) = self.remembered().filter(is_missing) {
            (point, format!("delete {}", self.record.display()))
        } else {
            return Ok(());
        };
        let point = point.display();
        let text = format!("no disk is mounted at {point} (if that is intended, {remedy})");
        Err(io::Error::new(ErrorKind::NotFound, text))
    }

    /// Checks the disk, and remembers its mount point unless the data folder is on the same disk.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn check_and_remember(&self) -> io::Result<()> {
        self.check()?;
        let folder = resolve(&self.folder)?;
        if let Some(point) = folder.ancestors().find(|path| is_mounted(path))
            && device(point) != device(&self.data)
            && self.remembered().as_deref() != Some(point)
        {
            // A full data disk must not prevent backups. The next call tries again.
            let _unrecorded = self.remember(point);
        }
        Ok(())
    }

    fn remembered(&self) -> Option<PathBuf> {
        Some(OsString::from_vec(fs::read(&self.record).ok()?).into())
    }

    fn remember(&self, point: &Path) -> io::Result<()> {
        let mut file = Draft::beside(&self.record, PRIVATE_MODE)?;
        file.write_all(point.as_os_str().as_bytes())?;
        file.replace()
    }
}

/// Returns the mount points of fstab(5), without bind mounts, which need not change the device.
fn disks_in(fstab: &str) -> impl Iterator<Item = PathBuf> {
    fstab.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (source, point) = (fields.next()?, fields.next()?);
        let mut options = fields.nth(1).unwrap_or_default().split(',');
        let is_bind = options.any(|option| matches!(option, "bind" | "rbind"));
        (!source.starts_with('#') && !is_bind).then(|| point.replace(r"\040", " ").into())
    })
}

/// Returns `path` without symbolic links. Its last components need not exist.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    let resolved = path.ancestors().find_map(|existing| {
        let mut resolved = existing.canonicalize().ok()?;
        resolved.extend(path.strip_prefix(existing).ok()?);
        Some(resolved)
    });
    Ok(resolved.unwrap_or(path))
}

fn is_mounted(point: &Path) -> bool {
    let devices = device(point).zip(point.parent().and_then(device));
    devices.is_some_and(|(own, above)| own != above)
}

fn device(path: &Path) -> Option<u64> {
    Some(path.metadata().ok()?.dev())
}
