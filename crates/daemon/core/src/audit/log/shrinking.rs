//! Makes the file of a closed segment smaller, without changing the segment's content: by
//! compression, and by *eviction*, which leaves the content only in the backup target. Both steps
//! are atomic. All functions block.

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Mutex;

use strongroom_base::durable::Draft;

use super::compressed::{self, COMPRESSIBLE_BYTES_MIN, Content};
use super::content::{Form, StoredSegment};
use crate::threads::sharded::locked;

const DRAFT_FILE: &str = "compressed.new";

/// Held during a compression, so that two tasks neither compress the same segment nor write to the
/// same draft file.
static COMPRESSING: Mutex<()> = Mutex::new(());

/// Compresses the closed segment at `path`, unless it is small, torn, damaged or compressed already.
/// `log` is the folder of the server's own log.
///
/// # Errors
/// [`ErrorKind::WouldBlock`] while a backup or pruning uses the segments; if a file cannot be
/// read or written.
pub fn compress(log: &Path, path: &Path) -> io::Result<()> {
    let _turn = locked(&COMPRESSING);
    let segment = StoredSegment::open(path)?;
    if !segment.is_plain() || segment.length() < COMPRESSIBLE_BYTES_MIN {
        return Ok(());
    }
    let version = segment.version()?;
    let Some(stored) = compressed::compress(&segment.stored()?)? else {
        return Ok(());
    };
    let mut draft = Draft::at(path.with_file_name(DRAFT_FILE), path)?;
    draft.write_all(&stored)?;
    // Keep the modification time, because a new trail uses it to find the first segment to deliver.
    draft
        .file()
        .set_modified(segment.file.metadata()?.modified()?)?;
    draft.file().sync_all()?;
    let _lock = lock(log)?;
    if StoredSegment::open(path)?.version()? != version {
        return Err(ErrorKind::WouldBlock.into());
    }
    draft.replace()
}

/// Frees the space of a compressed segment by truncating its file to the descriptor, which needs no
/// free space. `copy` is the segment's copy, just read from another device, and must have the same
/// content. Returns the number of freed bytes.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if the copy differs, and the errors of [`compress`].
pub fn evict(log: &Path, segment: &StoredSegment, copy: Vec<u8>) -> io::Result<u64> {
    let Form::Compressed {
        descriptor,
        start,
        is_evicted: false,
    } = &segment.form
    else {
        return Ok(0);
    };
    let own = segment.content()?;
    if !own.is_intact || Content::of_stored(copy).bytes != own.bytes {
        return Err(io::Error::new(
            ErrorKind::InvalidData,
            "it differs from its copy",
        ));
    }
    let _lock = lock(log)?;
    let (file, read) = (
        File::options().write(true).open(&segment.path)?,
        segment.file.metadata()?,
    );
    if file.metadata()?.ino() != read.ino() {
        return Err(ErrorKind::WouldBlock.into());
    }
    file.set_len(*start)?;
    file.set_modified(read.modified()?)?;
    // A journalling file system reuses the blocks only after it has committed their release.
    file.sync_all()?;
    Ok(descriptor.frame_bytes)
}

/// Returns the bytes that eviction would leave of the file `stored`, or `None` if the file is not
/// compressed.
pub fn evicted_form(stored: &[u8]) -> Option<&[u8]> {
    stored.get(..compressed::skippable_length(stored)?)
}

/// Locks the log's folder. Backups, pruning and the replacement of the log lock it too, so none of
/// them runs meanwhile.
fn lock(log: &Path) -> io::Result<File> {
    let folder = File::open(log)?;
    match folder.try_lock() {
        Ok(()) => Ok(folder),
        Err(TryLockError::WouldBlock) => Err(ErrorKind::WouldBlock.into()),
        Err(TryLockError::Error(error)) => Err(error),
    }
}
