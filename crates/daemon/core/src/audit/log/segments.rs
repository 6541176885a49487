//! The segment files of the log, `DATA/audit/<number>.log`. Each begins with a header that links it
//! to the chain. A segment is only ever modified at its end.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use minicbor::{Decode, Encode};
use rustix::fs::OFlags;
use strongroom_audit::Chain;
use strongroom_audit::log::SEGMENT_BYTES_MAX;
use strongroom_base::UnixMillis;
use strongroom_store::FILE_BYTES_MAX;

use super::reserve::NEXT_FILE;
use super::space::{self, held_bytes};

const SUFFIX: &str = "log";
/// The size at which a segment ends even on a full disk. It is a MiB below the size limit of a file
/// in a backup, which leaves room for the segment's last checkpoints.
const OVERDUE_BYTES_MAX: u64 = FILE_BYTES_MAX as u64 - (1 << 20);

/// A position between two bytes of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct LogPosition {
    /// The number of the segment.
    #[n(0)]
    pub segment: u64,
    /// Bytes from its start.
    #[n(1)]
    pub offset: u64,
}

impl LogPosition {
    /// Returns the start of `segment`.
    pub fn start_of(segment: u64) -> Self {
        Self { segment, offset: 0 }
    }
}

/// Returns the path of the segment `number` in `folder`.
pub fn segment_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:012}.{SUFFIX}"))
}

/// Returns the numbers and paths of the segments in `folder`, oldest first.
///
/// # Errors
/// When the folder cannot be read.
pub fn segments(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .and_then(|stem| stem.parse().ok());
        if let (Some(number), Some(true)) = (
            number,
            path.extension().map(|extension| extension == SUFFIX),
        ) {
            found.push((number, path));
        }
    }
    found.sort();
    Ok(found)
}

/// The segment that is written to.
pub(super) struct Segment {
    folder: PathBuf,
    file: Arc<File>,
    number: u64,
    end: LogPosition,
    /// The offset up to which the file has its disk space.
    allocated: u64,
    /// Whether an earlier process began it.
    is_resumed: bool,
}

impl Segment {
    /// Creates segment `number` with a header that continues `chain`. On failure, no such segment
    /// is created and the chain is unchanged.
    pub(super) fn create(
        folder: &Path,
        number: u64,
        chain: &mut Chain,
        time: UnixMillis,
    ) -> io::Result<Self> {
        let path = segment_path(folder, number);
        // The folder is opened first. If that failed after the header was written, the current
        // segment would stay in use although a later segment exists.
        let parent = File::open(folder)?;
        let file = match take_next(folder, &path)? {
            Some(file) => file,
            None => open_own(OpenOptions::new().create_new(true), &path)?,
        };
        let mut segment = Self::of(folder, file, LogPosition::start_of(number));
        let before = chain.clone();
        let header = chain.header(number, time.0);
        if let Err(error) = segment.append(&header) {
            *chain = before;
            // If the removal fails, readers skip the empty segment.
            let _ = std::fs::remove_file(&path);
            return Err(error);
        }
        // The header must be durable before anything that follows it, because it records the frame
        // of the previous segment from which the chain continues.
        segment.sync();
        if parent.sync_all().is_err() {
            std::process::abort();
        }
        Ok(segment)
    }

    /// Opens segment `number` to append to it, if it still has this `length`.
    pub(super) fn resume(folder: &Path, number: u64, length: u64) -> io::Result<Self> {
        let file = open_own(&mut OpenOptions::new(), &segment_path(folder, number))?;
        if file.metadata()?.len() != length {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let end = LogPosition {
            segment: number,
            offset: length,
        };
        Ok(Self::of(folder, file, end))
    }

    fn of(folder: &Path, file: File, end: LogPosition) -> Self {
        Self {
            folder: folder.to_owned(),
            allocated: end.offset.saturating_add(held_bytes(&file)),
            file: Arc::new(file),
            number: end.segment,
            is_resumed: end.offset > 0,
            end,
        }
    }

    /// Creates the next segment. On failure, this segment stays in use and the number is skipped.
    pub(super) fn next(&mut self, chain: &mut Chain, time: UnixMillis) -> io::Result<Self> {
        let number = self.number.saturating_add(1);
        let created = Self::create(&self.folder, number, chain, time);
        if created.is_err() {
            self.number = number;
        }
        created
    }

    /// Returns this segment with `folder` as its folder, after its file was moved there.
    pub(super) fn moved_to(self, folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            ..self
        }
    }

    /// Returns its number. A failed [`Self::next`] increases the number, so it can be higher than
    /// the number in the file's name.
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns whether its name in the folder still leads to the open file.
    pub(super) fn is_named(&self) -> io::Result<bool> {
        let named = segment_path(&self.folder, self.end.segment).metadata()?;
        let open = self.file.metadata()?;
        Ok((named.dev(), named.ino()) == (open.dev(), open.ino()))
    }

    /// If the segment's file has been deleted, frees its space and returns `true`. A deleted file
    /// would otherwise keep its blocks for as long as it is open.
    pub(super) fn release_if_removed(&self) -> bool {
        let is_removed = self.file.metadata().is_ok_and(|file| file.nlink() == 0);
        // A journalling file system reuses the blocks only after it has committed their release.
        is_removed && self.file.set_len(0).is_ok() && self.file.sync_all().is_ok()
    }

    pub(super) fn end(&self) -> LogPosition {
        self.end
    }

    pub(super) fn is_resumed(&self) -> bool {
        self.is_resumed
    }

    /// Returns the preallocated space beyond its end, in bytes.
    pub(super) fn held(&self) -> u64 {
        self.allocated.saturating_sub(self.end.offset)
    }

    /// Extends the preallocated space to `bytes`, if that leaves `margin` bytes of the disk free.
    pub(super) fn preallocate(&mut self, bytes: u64, margin: u64) -> io::Result<()> {
        space::allocate(&self.file, self.end.offset, self.held(), bytes, margin)?;
        self.allocated = self.allocated.max(self.end.offset.saturating_add(bytes));
        Ok(())
    }

    /// Frees the preallocated space, and returns its size.
    pub(super) fn release(&mut self) -> u64 {
        self.allocated = self.end.offset;
        release(&self.file)
    }

    /// Returns whether `bytes` more fit within the larger limit that applies while the disk has no
    /// room for a new segment.
    pub(super) fn can_grow(&self, bytes: usize) -> bool {
        self.end.offset.saturating_add(bytes as u64) <= OVERDUE_BYTES_MAX
    }

    /// Returns whether `bytes` more fit within the normal size limit.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.end.offset.saturating_add(bytes) <= SEGMENT_BYTES_MAX
    }

    /// Appends all of `bytes`, or nothing on failure.
    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Err(error) = (&*self.file).write_all(bytes) {
            self.cut();
            return Err(error);
        }
        let added = u64::try_from(bytes.len()).unwrap_or(0);
        self.end.offset = self.end.offset.saturating_add(added);
        Ok(())
    }

    /// Truncates a partial write, so that the next frame starts at a frame boundary.
    fn cut(&mut self) {
        let length = self.file.metadata().map(|file| file.len());
        if length.is_ok_and(|length| length == self.end.offset) {
            return;
        }
        // Truncating also frees the space that is preallocated beyond the end.
        self.allocated = self.end.offset;
        if self.file.set_len(self.end.offset).is_err() {
            std::process::abort();
        }
    }

    /// Returns its file, so that it can be synced without holding the writer's lock.
    pub(super) fn file(&self) -> Arc<File> {
        Arc::clone(&self.file)
    }

    /// Syncs all appended data to disk.
    pub(super) fn sync(&self) {
        sync(&self.file);
    }
}

/// Syncs `file` to disk. After a failed sync its content is unknown, so the process aborts and the
/// next start examines the file.
pub fn sync(file: &File) {
    if file.sync_data().is_err() {
        std::process::abort();
    }
}

/// Opens a file of the log to append to it. It refuses symbolic and hard links, through which
/// another folder could share the file.
pub(super) fn open_own(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let options = options.append(true).mode(0o600).custom_flags(flags);
    let file = options.open(path)?;
    let found = file.metadata()?;
    if !found.is_file() || found.nlink() > 1 {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    Ok(file)
}

/// Makes the space beyond the end of `file` available again, and returns its size.
pub(super) fn release(file: &File) -> u64 {
    // A failure is ignored, because the space also becomes free when the segment is removed.
    let released = space::release(file).unwrap_or(0);
    if released > 0 {
        sync(file);
    }
    released
}

/// Renames the file that has the space for the next segment to `path`, if there is a usable one.
fn take_next(folder: &Path, path: &Path) -> io::Result<Option<File>> {
    if path.symlink_metadata().is_ok() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    let next = folder.join(NEXT_FILE);
    match open_own(&mut OpenOptions::new(), &next) {
        Ok(file) if file.metadata()?.len() == 0 => {
            std::fs::rename(next, path)?;
            Ok(Some(file))
        }
        _ => {
            // The file is missing or unusable. `Reserve::prepare_next` will create a new one.
            let _ = std::fs::remove_file(next);
            Ok(None)
        }
    }
}
