//! Content on its way into files, and out of them. Disks are waited for by threads of their own.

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

/// How much is gathered before it is written.
const WRITE_BYTES: usize = 256 << 10;
/// How much is read at one time, at most: four frames.
const READ_BYTES: u64 = 257 << 10;

impl Folder {
    /// Stores what arrives. The file, if there is one, is on the disk, and goes unless it is kept.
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

    /// The same of what is there already.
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

/// Bytes that need not arrive.
struct Buffered(Option<Bytes>);

impl SealedStream for Buffered {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async { Ok(self.0.take()) })
    }

    fn summary(&mut self) -> crate::store::Summary {
        crate::store::Summary::default()
    }
}

/// Does something that waits for the disk.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, StoreError> {
    let done = tokio::task::spawn_blocking(work).await;
    let done = done.map_err(|_| StoreError::Failed("a thread of the store ended".to_owned()))?;
    done.map_err(StoreError::from)
}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full,
            io::ErrorKind::UnexpectedEof => Self::Corrupt("a file that is too short"),
            io::ErrorKind::NotFound => Self::Corrupt("a file that is gone"),
            _ => Self::Failed(error.to_string()),
        }
    }
}

/// The stored bytes of an object in a folder.
pub(super) struct FolderData {
    files: Arc<Files>,
    segments: Arc<Segments>,
    /// Its files stay while this lives.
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
        Box::new(FolderReading {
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
        // What lies in the database is overwritten in its place, so nobody shares it.
        match self.segments.have_files() {
            true => Source::Content(self.pin.content()),
            false => Source::Bytes(self.segments.inline_bytes().into()),
        }
    }
}

/// Reads a stretch of an object.
struct FolderReading {
    files: Arc<Files>,
    segments: Arc<Segments>,
    _pin: Arc<Pin>,
    /// Which segment comes next, and how far it was read.
    segment: usize,
    position: u64,
    /// How much is still to be passed over, and to be read.
    skipped: u64,
    remaining: u64,
    /// The file of the segment, once it is open.
    file: Option<File>,
}

impl FolderReading {
    /// The next stretch: its segment, and where in it.
    fn advance<'s>(
        &mut self,
        segments: &'s Segments,
    ) -> Result<Option<(&'s Segment, Range<u64>)>, StoreError> {
        while self.remaining > 0 {
            let segment = segments.0.get(self.segment);
            let segment = segment.ok_or(StoreError::Corrupt("an object that is too short"))?;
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
            // Frames that are read as wholes need not be put together.
            let end = end.min(aligned(start, READ_BYTES));
            self.remaining = self.remaining.saturating_sub(end.saturating_sub(start));
            self.position = end;
            return Ok(Some((segment, start..end)));
        }
        Ok(None)
    }
}

impl DataReader for FolderReading {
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
            // Made here: threads that wait for disks are many, and each would keep memory for the next time.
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
