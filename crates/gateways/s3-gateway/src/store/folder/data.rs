//! Writes and reads object files. All disk I/O runs on blocking threads.

use std::fs::File;
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use super::Folder;
use super::content::{INLINE_BYTES_MAX, Segment, Segments};
use super::files::{Files, NewFile};
use super::removal::Pin;
use crate::object::aligned;
use crate::store::{Data, DataReader, SealedStream, Source, StoreError, StoreFuture};

/// The number of bytes to buffer before each write.
const WRITE_BYTES: usize = 256 << 10;
/// Maximum size of a read: four frames.
const READ_BYTES: u64 = 257 << 10;

impl Folder {
    /// Stores a stream. The returned file, if any, is synced, and is removed on drop unless
    /// persisted.
    pub(super) async fn receive(
        &self,
        stream: &mut dyn SealedStream,
    ) -> Result<(Segments, NewFile), StoreError> {
        let (mut buffered, mut bytes) = (Vec::new(), 0_usize);
        let (mut file, mut written) = (None, 0_u64);
        while let Some(part) = stream.next().await? {
            bytes = bytes.saturating_add(part.len());
            buffered.push(part);
            if bytes >= WRITE_BYTES {
                file = Some(self.write(file, std::mem::take(&mut buffered)).await?);
                written = written.saturating_add(std::mem::take(&mut bytes) as u64);
            }
        }
        if file.is_none() && bytes <= INLINE_BYTES_MAX {
            let inline = Segment::Inline(buffered.concat());
            return Ok((Segments(vec![inline]), NewFile::none()));
        }
        let file = self.write(file, buffered).await?;
        written = written.saturating_add(bytes as u64);
        let file = blocking(move || file.sync().map(|()| file)).await?;
        let name = file
            .name()
            .ok_or(StoreError::Corrupt("a file without a name"))?;
        Ok((Segments(vec![Segment::File(name, written)]), file))
    }

    /// Like [`Folder::receive`], for bytes in memory.
    pub(super) async fn receive_bytes(
        &self,
        bytes: Bytes,
    ) -> Result<(Segments, NewFile), StoreError> {
        self.receive(&mut Buffered(Some(bytes))).await
    }

    async fn write(&self, file: Option<NewFile>, parts: Vec<Bytes>) -> Result<NewFile, StoreError> {
        let files = Arc::clone(&self.files);
        blocking(move || {
            let mut new = match file {
                Some(file) => file,
                None => files.create()?,
            };
            if let Some(file) = new.file() {
                parts.iter().try_for_each(|part| file.write_all(part))?;
            }
            Ok(new)
        })
        .await
    }
}

/// A stream over bytes in memory.
struct Buffered(Option<Bytes>);

impl SealedStream for Buffered {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async { Ok(self.0.take()) })
    }

    fn summary(&mut self) -> crate::store::Summary {
        crate::store::Summary::default()
    }
}

/// Runs disk I/O on a blocking thread.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, StoreError> {
    let done = strongroom_workers::spawn_blocking(work).await;
    let done = done.map_err(|_| StoreError::Failed("a disk I/O task failed".to_owned()))?;
    done.map_err(StoreError::from)
}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full,
            io::ErrorKind::UnexpectedEof => Self::Corrupt("a truncated file"),
            io::ErrorKind::NotFound => Self::Corrupt("a missing file"),
            _ => Self::Failed(error.to_string()),
        }
    }
}

/// The stored bytes of an object in a folder.
pub(super) struct FolderData {
    files: Arc<Files>,
    segments: Arc<Segments>,
    /// Keeps the files from being removed.
    pin: Arc<Pin>,
}

impl FolderData {
    pub(super) fn new(files: Arc<Files>, segments: Segments, pin: Pin) -> Self {
        Self {
            files,
            segments: Arc::new(segments),
            pin: Arc::new(pin),
        }
    }
}

impl Data for FolderData {
    fn read(&self, range: Range<u64>) -> Box<dyn DataReader> {
        Box::new(FolderReader {
            files: Arc::clone(&self.files),
            segments: Arc::clone(&self.segments),
            _pin: Arc::clone(&self.pin),
            position: 0,
            segment: 0,
            skipped: range.start,
            remaining: range.end.saturating_sub(range.start),
            file: None,
        })
    }

    fn source(&self) -> Source {
        // Inline content is overwritten in place, so it cannot be shared.
        match self.segments.have_files() {
            true => Source::Content(self.pin.content()),
            false => Source::Bytes(self.segments.inline_bytes().into()),
        }
    }
}

/// Reads a range of an object's segments.
struct FolderReader {
    files: Arc<Files>,
    segments: Arc<Segments>,
    _pin: Arc<Pin>,
    /// The index of the current segment, and the offset within it.
    segment: usize,
    position: u64,
    /// The number of bytes still to skip, and then to read.
    skipped: u64,
    remaining: u64,
    /// The current segment's file, once it is open.
    file: Option<File>,
}

impl FolderReader {
    /// Returns the segment and range of the next read.
    fn advance<'s>(
        &mut self,
        segments: &'s Segments,
    ) -> Result<Option<(&'s Segment, Range<u64>)>, StoreError> {
        while self.remaining > 0 {
            let segment = segments.0.get(self.segment);
            let segment = segment.ok_or(StoreError::Corrupt("a truncated object"))?;
            let rest = segment.bytes().saturating_sub(self.position);
            if self.skipped >= rest {
                self.skipped = self.skipped.saturating_sub(rest);
                (self.segment, self.position, self.file) =
                    (self.segment.saturating_add(1), 0, None);
                continue;
            }
            let start = self
                .position
                .saturating_add(std::mem::take(&mut self.skipped));
            let end = segment.bytes().min(start.saturating_add(self.remaining));
            // Reads that end on a frame boundary spare the opener a copy.
            let end = end.min(aligned(start, READ_BYTES));
            self.remaining = self.remaining.saturating_sub(end.saturating_sub(start));
            self.position = end;
            return Ok(Some((segment, start..end)));
        }
        Ok(None)
    }
}

impl DataReader for FolderReader {
    fn next(&mut self) -> StoreFuture<'_, Option<BytesMut>> {
        Box::pin(async move {
            let segments = Arc::clone(&self.segments);
            let Some((segment, range)) = self.advance(&segments)? else {
                return Ok(None);
            };
            let offset = |position: u64| usize::try_from(position).unwrap_or(usize::MAX);
            let name = match segment {
                Segment::File(name, _) => *name,
                Segment::Inline(bytes) => {
                    let part = bytes.get(offset(range.start)..offset(range.end));
                    return Ok(Some(part.unwrap_or_default().into()));
                }
            };
            let (files, open) = (Arc::clone(&self.files), self.file.take());
            // Allocate on this thread: there are many blocking threads, and the allocator would
            // retain memory for each.
            let mut read = BytesMut::zeroed(offset(range.end.saturating_sub(range.start)));
            let (file, read) = blocking(move || {
                let file = match open {
                    Some(file) => file,
                    None => File::open(files.path(name))?,
                };
                file.read_exact_at(&mut read, range.start)?;
                Ok((file, read))
            })
            .await?;
            self.file = Some(file);
            Ok(Some(read))
        })
    }
}
