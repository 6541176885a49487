//! The data folder of `dev --ephemeral`: one of its own, in memory where there is room, gone at the end. What a killed server
//! left is removed by the next one; the folder of one that runs never is.

use std::fs::{self, DirEntry};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access, statvfs};
use rustix::process::geteuid;
use strongroom_base::{Env, hex};
use strongroom_store::{Folder, Kind};

/// Every Linux has it, containers too. Nothing there waits for a disk, or outlives the machine's next start.
const IN_MEMORY: &str = "/dev/shm";
/// A store refuses changes when less than 16 MiB are free. Containers have 64 in all unless told otherwise.
const FREE_BYTES_MIN: u64 = 32 << 20;
const PREFIX: &str = "strongroom-ephemeral-";
/// How many folders of killed servers one start removes.
const LEFT_BEHIND_MAX: usize = 16;

/// The place of a data folder that is removed when this is dropped.
pub(crate) struct EphemeralData(PathBuf);

impl EphemeralData {
    /// Chooses a place; making the folder is up to who opens it.
    pub(crate) fn choose(env: &Env) -> Self {
        let place = place();
        remove_left_behind(&place);
        let number = hex::encode(&env.random_bytes::<8>());
        Self(place.join(format!("{PREFIX}{number}")))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for EphemeralData {
    fn drop(&mut self) {
        match fs::remove_dir_all(&self.0) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                let path = self.0.display();
                tracing::error!(%path, %error, "cannot remove the data folder; remove it manually");
            }
            _ => {}
        }
    }
}

fn place() -> PathBuf {
    let may_write = access(IN_MEMORY, Access::WRITE_OK | Access::EXEC_OK).is_ok();
    let free = statvfs(IN_MEMORY).map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
    if may_write && free >= FREE_BYTES_MIN {
        IN_MEMORY.into()
    } else {
        std::env::temp_dir()
    }
}

fn remove_left_behind(place: &Path) {
    // Where nobody may list the files, nothing can be found and nothing is lost but room.
    let entries = fs::read_dir(place).into_iter().flatten().flatten();
    for entry in entries.filter(is_ours).take(LEFT_BEHIND_MAX) {
        let path = entry.path();
        // A server locks its folder before it writes what makes it one, and until it ends: who gets in is alone.
        let Ok(_locked) = Folder::open(&path, Kind::Dev) else {
            continue;
        };
        if let Err(error) = fs::remove_dir_all(&path) {
            tracing::warn!(path = %path.display(), %error, "cannot remove stale ephemeral data");
        }
    }
}

/// Whether this user made the folder and nobody else may write in it: in somebody else's, links could lead anywhere.
fn is_ours(entry: &DirEntry) -> bool {
    let is_named = entry.file_name().to_string_lossy().starts_with(PREFIX);
    is_named
        && entry.metadata().is_ok_and(|found| {
            found.is_dir() && found.uid() == geteuid().as_raw() && found.mode() & 0o077 == 0
        })
}
