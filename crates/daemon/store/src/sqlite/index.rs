//! Lets SQLite open a store on a full disk without freeing the index of its write-ahead log.
//!
//! The first connection truncates `store.db-shm` and grows it again, to discard its content. In
//! between, another program can take the blocks, and then the store cannot be opened. SQLite does
//! not truncate the file if another connection has locked it, and it rebuilds an index whose header
//! is invalid. So this module zeroes the file in place, and takes the lock of such a connection.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc::{self, c_int, c_short};

const INDEX_FILE: &str = "store.db-shm";
/// Every connection that uses the index holds a shared lock on this byte.
const USERS_BYTE: libc::off_t = 128;

/// Discards the content of the index in place, unless it is in use, and keeps SQLite from
/// truncating it. The returned file must stay open as long as any connection, because closing it
/// would drop this process's POSIX locks on the index.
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
        // INVARIANT: the lock is kept only if the file was zeroed. SQLite trusts the content of a
        // locked index, which must therefore never date from before a crash.
        let kind = zeroed.map_or(libc::F_UNLCK, |_| libc::F_RDLCK);
        // If this fails, the file is closed. That drops no lock of SQLite, because no connection
        // exists yet.
        lock(&index, kind).ok()?;
    }
    Some(index)
}

/// Sets an open file description (OFD) lock. It belongs to `index` and not to the process, so
/// SQLite in this process sees it as the lock of another process.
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
