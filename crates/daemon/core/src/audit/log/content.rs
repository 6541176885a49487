//! Reads a segment in whichever form its file has (docs/design/audit.md): plain, compressed, or
//! evicted. The file of an *evicted* segment has only a descriptor, and the content is in the
//! backup target. The file's name is the same in each form, and positions always refer to the plain
//! content, so only this module distinguishes the forms. All functions block.

use std::fs::File;
use std::io::{self, BufReader, Cursor, ErrorKind, Read};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use serde::{Deserialize, Serialize};
use strongroom_audit::{Header, LogError, LogReader};

pub use super::compressed::{COMPRESSIBLE_BYTES_MIN, Content};
use super::compressed::{
    CONTENT_BYTES_MAX, Descriptor, PREFIX_BYTES, from_skippable, skippable_length,
};
use super::segments::{LogPosition, segment_path, sync};
use crate::threads::sharded::locked;

/// Why a server without a backup target cannot fetch a segment.
pub const NO_SOURCE: &str = "the server has no target now; add [backup] to its configuration again";

/// The sources of evicted segments, by the folder of their log. Readers know a segment only by its
/// path, and find its source here as they would find a file in a mounted file system.
static SOURCES: Mutex<Vec<(PathBuf, Weak<dyn SegmentSource>)>> = Mutex::new(Vec::new());

/// Identifies the content of a closed segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentId {
    /// The ID of its log.
    pub log: [u8; 16],
    /// Its number.
    pub number: u64,
    /// Its length.
    pub length: u64,
    /// Its last bytes. They are part of the chain hash, and so depend on the whole log before them.
    pub check: [u8; 8],
}

/// Provides the segments that were evicted.
pub trait SegmentSource: Send + Sync {
    /// Returns the bytes of a segment's file, as the backup target has them. The error is a message
    /// for an operator, with the cause and the remedy. It blocks for a limited time.
    fn fetch(&self, segment: SegmentId) -> Result<Vec<u8>, String>;
}

/// The error of an evicted segment that cannot be fetched now.
#[derive(Debug, thiserror::Error)]
#[error("only the backup target has this segment, and {0}")]
pub struct Unfetched(pub String);

/// The open file of a segment.
pub struct StoredSegment {
    pub(super) path: PathBuf,
    pub(super) file: File,
    pub(super) form: Form,
}

pub(super) enum Form {
    Plain {
        length: u64,
    },
    Compressed {
        descriptor: Descriptor,
        /// The length of the descriptor's frame, which is all that an evicted segment has.
        start: u64,
        is_evicted: bool,
    },
    /// The readable part of a compressed file with a damaged descriptor or a wrong length.
    Salvaged(Vec<u8>),
}

/// Makes `source` provide the evicted segments below the folder `log`, until `source` is dropped.
pub fn attach(log: &Path, source: &Arc<dyn SegmentSource>) {
    let mut sources = locked(&SOURCES);
    sources.retain(|(folder, source)| folder != log && source.strong_count() > 0);
    sources.push((log.to_owned(), Arc::downgrade(source)));
}

/// Returns a reader of the frames of the segment at `path`.
///
/// # Errors
/// The same as [`StoredSegment::content`].
pub fn frames(path: &Path) -> io::Result<LogReader<Box<dyn Read + Send>>> {
    Ok(LogReader::new(StoredSegment::open(path)?.reader()?))
}

/// Writes `bytes` durably at `position` in the copy of a log in `folder`, and returns the file. Several
/// writers may extend a copy at once, because they write the same bytes.
///
/// # Errors
/// [`ErrorKind::AlreadyExists`] if the segment is compressed, and thus complete; if the file cannot be written.
pub fn write_at(folder: &Path, position: LogPosition, bytes: &[u8]) -> io::Result<File> {
    let mut options = File::options();
    options
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600);
    let file = options.open(segment_path(folder, position.segment))?;
    if skippable_length(&read_from(&file, 0, PREFIX_BYTES as u64)?).is_some() {
        return Err(ErrorKind::AlreadyExists.into());
    }
    file.write_all_at(bytes, position.offset)?;
    sync(&file);
    if position.offset == 0 {
        sync(&File::open(folder)?);
    }
    Ok(file)
}

impl StoredSegment {
    /// Opens the segment at `path`. That reads no content.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let form = match skippable_length(&read_from(&file, 0, PREFIX_BYTES as u64)?) {
            None => Form::Plain { length },
            Some(start) => {
                let start = start as u64;
                match from_skippable::<Descriptor>(&read_from(&file, 0, start)?) {
                    Some(descriptor)
                        if [0, descriptor.frame_bytes].contains(&length.wrapping_sub(start)) =>
                    {
                        Form::Compressed {
                            descriptor,
                            start,
                            is_evicted: length == start,
                        }
                    }
                    _ => Form::Salvaged(Content::of_stored(read_from(&file, 0, length)?).bytes),
                }
            }
        };
        Ok(Self {
            path: path.to_owned(),
            file,
            form,
        })
    }

    /// Returns the path of its file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the length of its content when it was opened.
    pub fn length(&self) -> u64 {
        match &self.form {
            Form::Plain { length } => *length,
            Form::Compressed { descriptor, .. } => descriptor.length,
            Form::Salvaged(bytes) => bytes.len() as u64,
        }
    }

    /// Returns the length of its file. For an evicted segment, that is the length before the
    /// eviction.
    pub fn stored_length(&self) -> u64 {
        match &self.form {
            Form::Compressed {
                descriptor, start, ..
            } => start.saturating_add(descriptor.frame_bytes),
            Form::Plain { .. } | Form::Salvaged(_) => self.length(),
        }
    }

    /// Returns whether its file has the frames as they were written, so that more can be appended.
    pub fn is_plain(&self) -> bool {
        matches!(self.form, Form::Plain { .. })
    }

    /// Returns whether only the backup target has its content.
    pub fn is_evicted(&self) -> bool {
        matches!(
            self.form,
            Form::Compressed {
                is_evicted: true,
                ..
            }
        )
    }

    /// Returns its ID, if it is compressed or evicted.
    pub fn id(&self) -> Option<SegmentId> {
        let Form::Compressed { descriptor, .. } = &self.form else {
            return None;
        };
        let header = self.header().ok()??;
        Some(SegmentId {
            log: header.writer,
            number: header.segment,
            length: descriptor.length,
            check: descriptor.check,
        })
    }

    /// Returns a value that changes whenever its content does. For a plain file, the value includes
    /// the change time (`ctime`), which a repair of the file updates even if it keeps the inode and
    /// the length.
    ///
    /// # Errors
    /// If the file cannot be examined.
    pub fn version(&self) -> io::Result<Vec<u8>> {
        if let Form::Compressed { descriptor, .. } = &self.form {
            return Ok([descriptor.length.to_be_bytes(), descriptor.check].concat());
        }
        let file = self.file.metadata()?;
        let parts = [
            file.ino().to_be_bytes(),
            file.len().to_be_bytes(),
            file.ctime().to_be_bytes(),
            file.ctime_nsec().to_be_bytes(),
        ];
        Ok(parts.concat())
    }

    /// Returns a reader of its first frames, which include its header and its first record. It
    /// decompresses and fetches nothing.
    pub fn head(&self) -> LogReader<Box<dyn Read + '_>> {
        LogReader::new(match &self.form {
            Form::Plain { .. } => Box::new(BufReader::with_capacity(
                1024,
                ReadAt {
                    file: &self.file,
                    offset: 0,
                },
            )),
            Form::Compressed { descriptor, .. } => Box::new(descriptor.head.as_slice()),
            Form::Salvaged(bytes) => Box::new(bytes.as_slice()),
        })
    }

    /// Returns its header, if it has an intact one.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn header(&self) -> io::Result<Option<Header>> {
        match self.head().next() {
            Some(Ok(frame)) => Ok(Header::from_bytes(&frame.payload)),
            Some(Err(LogError::Read(error))) => Err(error),
            Some(Err(LogError::Torn { .. } | LogError::Damaged { .. })) | None => Ok(None),
        }
    }

    /// Returns a part of its content. A read of exactly the last eight bytes needs no
    /// decompression, because the descriptor has them.
    ///
    /// # Errors
    /// [`ErrorKind::UnexpectedEof`] if the content ends before `range` does, and the errors of
    /// [`Self::content`].
    pub fn read(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let count = range.end.saturating_sub(range.start);
        let bytes = match &self.form {
            Form::Plain { .. } => read_from(&self.file, range.start, count)?,
            Form::Compressed { descriptor, .. }
                if range.end == descriptor.length && count == descriptor.check.len() as u64 =>
            {
                descriptor.check.to_vec()
            }
            Form::Compressed { .. } | Form::Salvaged(_) => {
                let mut content = Cursor::new(self.content()?.bytes);
                content.set_position(range.start);
                let mut bytes = Vec::new();
                content.take(count).read_to_end(&mut bytes)?;
                bytes
            }
        };
        match bytes.len() as u64 == count {
            true => Ok(bytes),
            false => Err(ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Returns a reader of its content.
    ///
    /// # Errors
    /// The same as [`Self::content`].
    pub fn reader(self) -> io::Result<Box<dyn Read + Send>> {
        Ok(match self.form {
            Form::Plain { .. } => Box::new(BufReader::new(self.file)),
            _ => Box::new(Cursor::new(self.content()?.bytes)),
        })
    }

    /// Returns its whole content.
    ///
    /// # Errors
    /// If the file cannot be read, or with [`Unfetched`] if the segment is evicted and its
    /// [`SegmentSource`] cannot provide it.
    pub fn content(&self) -> io::Result<Content> {
        let content = Content::of_stored(self.stored()?);
        match &self.form {
            Form::Compressed {
                descriptor,
                is_evicted: true,
                ..
            } if !descriptor.describes(&content.bytes) => Err(io::Error::other(Unfetched(
                "the copy there differs from this segment".to_owned(),
            ))),
            _ => Ok(content),
        }
    }

    /// Returns the bytes of its file or, if it is evicted, of its copy in the backup target.
    ///
    /// # Errors
    /// The same as [`Self::content`].
    pub fn stored(&self) -> io::Result<Vec<u8>> {
        let bytes = read_from(&self.file, 0, self.file.metadata()?.len())?;
        // Checked after the read, because a concurrent eviction may have truncated the file.
        match (&self.form, self.id()) {
            (Form::Compressed { start, .. }, Some(id)) if self.file.metadata()?.len() == *start => {
                self.fetch(id)
            }
            _ => Ok(bytes),
        }
    }

    fn fetch(&self, id: SegmentId) -> io::Result<Vec<u8>> {
        let source = locked(&SOURCES)
            .iter()
            .find(|(folder, _)| self.path.starts_with(folder))
            .and_then(|(_, source)| source.upgrade());
        let fetched = source
            .ok_or_else(|| NO_SOURCE.to_owned())
            .and_then(|source| source.fetch(id));
        fetched.map_err(|cause| match self.path.try_exists() {
            // Pruning has removed both the file and its copy in the backup target.
            Ok(false) => ErrorKind::NotFound.into(),
            _ => io::Error::other(Unfetched(cause)),
        })
    }
}

impl Unfetched {
    /// Returns the inner error, if `error` was caused by an evicted segment that could not be
    /// fetched.
    pub fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

/// Reads a file without moving its position.
struct ReadAt<'f> {
    file: &'f File,
    offset: u64,
}

impl Read for ReadAt<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset = self.offset.saturating_add(count as u64);
        Ok(count)
    }
}

/// Returns `count` bytes from `offset` on, or fewer at the end of the file.
pub(super) fn read_from(file: &File, offset: u64, count: u64) -> io::Result<Vec<u8>> {
    let capacity = usize::try_from(count)
        .ok()
        .filter(|_| count <= CONTENT_BYTES_MAX);
    let mut bytes = vec![0; capacity.ok_or(ErrorKind::FileTooLarge)?];
    let (mut source, mut filled) = (ReadAt { file, offset }, 0);
    while let Some(rest @ [_, ..]) = bytes.get_mut(filled..) {
        match source.read(rest) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}

#[cfg(test)]
mod tests;
