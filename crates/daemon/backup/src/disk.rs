//! The disk of a data folder, on which a server must be able to go on while a backup is written.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{fstatvfs, major, minor, statvfs};
use strongroom_store::FREE_BYTES_RESERVE;

/// What a backup leaves free.
const FREE_BYTES_MIN: u64 = 2 * FREE_BYTES_RESERVE;
/// Of a disk that has less already, it may take so much.
const FREE_BYTES_TAKEN: u64 = 4 << 20;
/// How much is written between two looks at the disk.
const LOOK_BYTES: usize = 1 << 20;
/// This fraction of a target's bytes and inodes is for the journal, up to the next two limits.
const MARGIN_DIVISOR: u64 = 5;
const MARGIN_BYTES_MAX: u64 = 10 << 30;
const MARGIN_INODES_MAX: u64 = 1 << 20;

/// The disk of a data folder, which a backup must not fill.
pub(super) struct Disk {
    folder: File,
    free_bytes_min: u64,
}

impl Disk {
    pub(super) fn of(data: &Path) -> io::Result<Self> {
        let folder = File::open(data)?;
        let free = free_bytes(&folder)?;
        Ok(Self {
            folder,
            free_bytes_min: FREE_BYTES_MIN.min(free.saturating_sub(FREE_BYTES_TAKEN)),
        })
    }

    /// Returns whether `file` is on this disk.
    pub(super) fn holds(&self, file: &File) -> io::Result<bool> {
        Ok(file.metadata()?.dev() == self.folder.metadata()?.dev())
    }

    /// Returns whether the server would have enough room after `bytes` more were written. Unlike
    /// [`Self::watch`], it allows no exception, because scheduled backups would repeat it.
    pub(super) fn has_room(&self, bytes: u64) -> io::Result<bool> {
        Ok(free_bytes(&self.folder)? >= FREE_BYTES_MIN.saturating_add(bytes))
    }

    pub(super) fn watch<'w>(&'w self, out: &'w mut dyn Write) -> Watched<'w> {
        Watched {
            out,
            disk: self,
            unseen: LOOK_BYTES,
        }
    }
}

/// Returns whether both folders are on one file system, or on partitions or volumes of one disk.
pub fn is_shared(one: &Path, other: &Path) -> bool {
    let (Ok(one), Ok(other)) = (one.metadata(), other.metadata()) else {
        return false;
    };
    let [first, second] = [one.dev(), other.dev()].map(|device| {
        disks_of(format!("/sys/dev/block/{}:{}", major(device), minor(device)).as_ref())
    });
    one.dev() == other.dev() || first.iter().any(|disk| second.contains(disk))
}

/// Returns the free space in the folder `target` that the journal does not need.
pub(super) fn spare_bytes(target: &Path) -> io::Result<u64> {
    let disk = statvfs(target)?;
    // A file system without a limit on inodes reports none.
    if disk.f_favail < (disk.f_files / MARGIN_DIVISOR).min(MARGIN_INODES_MAX) {
        return Ok(0);
    }
    let size = disk.f_blocks.saturating_mul(disk.f_frsize);
    let margin = (size / MARGIN_DIVISOR).min(MARGIN_BYTES_MAX);
    Ok(disk
        .f_bavail
        .saturating_mul(disk.f_frsize)
        .saturating_sub(margin))
}

/// Returns the length of the files directly in `folder`. In a data folder, that is about the store's.
pub(super) fn file_bytes(folder: &Path) -> io::Result<u64> {
    // Drafts come and go.
    let found = folder
        .read_dir()?
        .filter_map(|entry| entry.ok()?.metadata().ok());
    let lengths = found.filter(|it| it.is_file()).map(|file| file.len());
    Ok(lengths.fold(0, u64::saturating_add))
}

/// Follows a block device in sysfs down to whole disks.
fn disks_of(device: &Path) -> Vec<PathBuf> {
    let Ok(mut device) = device.canonicalize() else {
        return Vec::new();
    };
    if device.join("partition").exists() {
        device.pop();
    }
    let members = device
        .join("slaves")
        .read_dir()
        .into_iter()
        .flatten()
        .flatten();
    let below = Vec::from_iter(members.flat_map(|member| disks_of(&member.path())));
    if below.is_empty() {
        vec![device]
    } else {
        below
    }
}

fn free_bytes(folder: &File) -> io::Result<u64> {
    let disk = fstatvfs(folder)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Writes as long as there is room on the disk of the data folder: it may be the one that is written to, and the server's
/// write-ahead log grows there meanwhile.
pub(super) struct Watched<'w> {
    out: &'w mut dyn Write,
    disk: &'w Disk,
    /// The bytes that were written since the last look.
    unseen: usize,
}

impl Write for Watched<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unseen >= LOOK_BYTES {
            if free_bytes(&self.disk.folder)? < self.disk.free_bytes_min {
                return Err(io::Error::new(ErrorKind::StorageFull, NoRoom));
            }
            self.unseen = 0;
        }
        let next = bytes.get(..LOOK_BYTES).unwrap_or(bytes);
        let written = self.out.write(next)?;
        self.unseen = self.unseen.saturating_add(written);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// The disk of the data folder has too little room.
#[derive(Debug, thiserror::Error)]
#[error(
    "the backup was aborted, because the data folder's disk has too little space left for the server; write it to another disk"
)]
struct NoRoom;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::disks_of;

    #[test]
    fn a_volume_on_a_partition_leads_to_its_disk() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        for path in ["sda/sda2", "sda/slaves", "dm-0/slaves"] {
            fs::create_dir_all(root.join(path)).unwrap();
        }
        fs::write(root.join("sda/sda2/partition"), "2").unwrap();
        symlink("../../sda/sda2", root.join("dm-0/slaves/sda2")).unwrap();
        assert_eq!(disks_of(&root.join("dm-0")), [root.join("sda")]);
        assert!(disks_of(&root.join("absent")).is_empty());
    }
}
