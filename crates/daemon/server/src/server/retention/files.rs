//! Lists, reads, locks and removes the files of segments. Errors name the file.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use rustix::fs::statvfs;
use strongroom_audit::log::Link;
use strongroom_audit::retention::Summary;
use strongroom_audit::{Header, LogError, LogReader};
use strongroom_core::audit::log::content::StoredSegment;
use strongroom_core::audit::log::segments;
use strongroom_service_cloudtrail::history::index::summary_path;

/// A segment, as it was when it was listed.
#[derive(Clone)]
pub(super) struct SegmentFile {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    /// The length of its file, or for an evicted segment, the length that its file had before.
    pub(super) length: u64,
    pub(super) is_evicted: bool,
}

impl SegmentFile {
    /// Passes its content to `read`.
    pub(super) fn read<T>(
        &self,
        read: impl FnOnce(Box<dyn Read + Send>) -> io::Result<T>,
    ) -> io::Result<T> {
        let result = StoredSegment::open(&self.path).and_then(|file| read(file.reader()?));
        result.map_err(|error| at(&self.path, &error))
    }

    pub(super) fn summarize(&self) -> io::Result<Summary> {
        self.read(Summary::read)
    }

    pub(super) fn header(&self) -> io::Result<Option<Header>> {
        let header = StoredSegment::open(&self.path).and_then(|segment| segment.header());
        header.map_err(|error| at(&self.path, &error))
    }

    /// Returns its header, and the link (the value of the hash chain) of its last intact frame.
    pub(super) fn ends(&self) -> io::Result<Option<(Header, Link)>> {
        self.read(|segment| {
            let (mut header, mut link) = (None, None);
            for frame in LogReader::new(segment) {
                let frame = match frame {
                    Ok(frame) => frame,
                    Err(LogError::Read(error)) => return Err(error),
                    Err(LogError::Torn { .. } | LogError::Damaged { .. }) => break,
                };
                header = header.or_else(|| Header::from_bytes(&frame.payload));
                link = Some(frame.link);
            }
            Ok(header.zip(link))
        })
    }

    /// Removes it durably. Otherwise a power failure could undo the removal but keep a later
    /// removal, and leave a gap in the chain.
    pub(super) fn remove(&self, folder: &File) -> io::Result<()> {
        // The error is ignored: there may be no summary, and the indexer removes a summary that is
        // left behind.
        let _ = fs::remove_file(summary_path(&self.path));
        fs::remove_file(&self.path).map_err(|error| at(&self.path, &error))?;
        // INVARIANT: a failed sync is never retried.
        if folder.sync_all().is_err() {
            std::process::abort();
        }
        Ok(())
    }
}

/// The space of a file system, in bytes.
#[derive(Clone, Copy)]
pub(super) struct Space {
    pub(super) used: u64,
    /// The space that users other than root can still allocate.
    pub(super) free: u64,
}

impl Space {
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        let disk = statvfs(path)?;
        let used = disk.f_blocks.saturating_sub(disk.f_bfree);
        Ok(Self {
            used: used.saturating_mul(disk.f_frsize),
            free: disk.f_bavail.saturating_mul(disk.f_frsize),
        })
    }
}

/// Locks the folder `log` for a removal. Returns `None` if it is already locked, as by a backup
/// that reads the segments.
pub(super) fn try_lock(log: &Path) -> io::Result<Option<File>> {
    let folder = File::open(log).map_err(|error| at(log, &error))?;
    match folder.try_lock() {
        Ok(()) => Ok(Some(folder)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(at(log, &error)),
    }
}

/// Returns the segments in the folder `log`, oldest first.
pub(super) async fn list(log: &Path) -> io::Result<Vec<SegmentFile>> {
    let log = log.to_owned();
    blocking(move || {
        let mut files = Vec::new();
        for (number, path) in segments(&log).map_err(|error| at(&log, &error))? {
            let segment = match StoredSegment::open(&path) {
                Ok(segment) => segment,
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(at(&path, &error)),
            };
            files.push(SegmentFile {
                number,
                path,
                length: segment.stored_length(),
                is_evicted: segment.is_evicted(),
            });
        }
        Ok(files)
    })
    .await
}

/// Runs `work` on a thread that may wait for the disk.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let done = strongroom_workers::spawn_blocking(work).await;
    done.map_err(io::Error::other)?
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
