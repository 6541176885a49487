//! Lets SQLite open a store on a full disk without freeing the index of its write-ahead log.
//!
//! The first connection truncates `store.db-shm` and grows it again, to discard its content. In
//! between, another program can take the blocks, and then the store cannot be opened. SQLite keeps
//! the file if it finds it locked by another user, and rebuilds an index whose header is invalid.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc::{self, c_int, c_short};

const INDEX_FILE: &str = "store.db-shm";
/// Every user of the index holds a shared lock on this byte.
const USERS_BYTE: libc::off_t = 128;

/// Discards the content of the index in place, unless it is in use, and keeps SQLite from
/// truncating it. The file must stay open as long as any connection: closing it drops their locks.
pub(super) fn keep(folder: &Path) -> Option<File> {
    let index = File::options()
        .write(true)
        .read(true)
        .custom_flags(libc::O_NOFOLLOW)
        .open(folder.join(INDEX_FILE));
    let index = index.ok()?;
    if lock(&index, libc::F_WRLCK).is_ok() {
        let zeroed = index
            .metadata()
            .and_then(|found| io::copy(&mut io::repeat(0).take(found.len()), &mut &index));
        // INVARIANT: SQLite never finds the lock together with content from before a crash.
        let kind = zeroed.map_or(libc::F_UNLCK, |_| libc::F_RDLCK);
        // No connection exists yet, so closing the file only ends this lock.
        lock(&index, kind).ok()?;
    }
    Some(index)
}

/// The lock belongs to the open file, so SQLite in this process sees it as another user's.
fn lock(index: &File, kind: c_int) -> io::Result<()> {
    let short = |number| c_short::try_from(number).map_err(io::Error::other);
    let range = libc::flock {
        l_type: short(kind)?,
        l_whence: short(libc::SEEK_SET)?,
        l_start: USERS_BYTE,
        l_len: 1,
        l_pid: 0,
    };
    fcntl(index, FcntlArg::F_OFD_SETLK(&range))?;
    Ok(())
}
