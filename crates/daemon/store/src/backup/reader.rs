//! Reads a backup sequentially, and verifies each frame before it returns any of its content.

use std::io::Read;

use super::{
    BACKUP_FORMAT, BackupFault, CHECK_BYTES, Chain, FRAME_HEAD_BYTES, Fields, Head, Kind,
    PAYLOAD_BYTES_MAX, TITLE, TITLE_BYTES,
};
use crate::sqlite::{Row, Tally};
use crate::version::StoreVersion;

/// A file of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupFile {
    /// The name in the backup. It is untrusted: validate it before using it as a path.
    pub name: String,
    /// The content, at most [`FILE_BYTES_MAX`](super::FILE_BYTES_MAX) long.
    pub content: Vec<u8>,
}

/// A backup that is being read: first its rows, then its files.
pub struct BackupReader<R> {
    frames: Frames<R>,
    head: Head,
    /// A frame that was read ahead.
    next: Option<Frame>,
}

impl<R: Read> BackupReader<R> {
    /// Opens the backup in `source` and reads its head.
    pub fn open(mut source: R) -> Result<Self, BackupFault> {
        let title = read_up_to(&mut source, TITLE_BYTES)?;
        let format = title.strip_prefix(&TITLE).and_then(|rest| {
            let format = rest.try_into().ok()?;
            Some(u16::from_be_bytes(format))
        });
        if let Some(found) = format.filter(|found| *found > BACKUP_FORMAT) {
            return Err(BackupFault::Newer { found });
        }
        let version = format.and_then(StoreVersion::from_number);
        let version = version.ok_or(BackupFault::NotABackup)?;
        let mut frames = Frames {
            source,
            offset: long(TITLE_BYTES),
            chain: Chain::of(version),
        };
        let first = frames.read()?;
        let head = Head::decode(version, &first.payload).filter(|_| first.kind == Kind::Head);
        Ok(Self {
            head: head.ok_or_else(|| first.damaged())?,
            frames,
            next: None,
        })
    }

    /// Returns the backup's metadata.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the number of bytes read so far.
    pub fn offset(&self) -> u64 {
        self.frames.offset
    }

    /// Returns the payload of the link frame, which gives this file's place in a journal, or `None`
    /// if the file has no link frame. Call it before the rows are read.
    pub fn link(&mut self) -> Result<Option<&[u8]>, BackupFault> {
        let frame = self.frame()?;
        let frame = self.next.insert(frame);
        Ok((frame.kind == Kind::Link).then_some(&frame.payload))
    }

    /// Returns a digest of all frames up to the last file that was read.
    pub fn digest(&self) -> [u8; 32] {
        self.frames.chain.0
    }

    /// Passes every row of the store to `take`. Call it once, before reading the files.
    ///
    /// # Errors
    /// A [`BackupFault`], also if rows of the store are missing, and any error of `take`.
    pub fn rows<E: From<BackupFault>>(
        &mut self,
        mut take: impl FnMut(Row<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut tally = Tally::default();
        let damaged = self.read_rows(
            |row| row.is_possible(),
            |row| {
                tally.add(&row);
                take(row)
            },
        )?;
        match tally.is_all_of(&self.head.store) {
            true => Ok(()),
            false => Err(damaged.into()),
        }
    }

    /// As [`Self::rows`], for a file that may hold only some rows, and deletions.
    pub fn changes<E: From<BackupFault>>(
        &mut self,
        take: impl FnMut(Row<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.read_rows(|row| row.is_possible() || row.is_deletion(), take)
            .map(drop)
    }

    /// Passes each row to `take`, and fails on a row that `is_valid` rejects. On success, returns
    /// the fault that the caller should report if it finds that rows are missing.
    fn read_rows<E: From<BackupFault>>(
        &mut self,
        is_valid: fn(&Row<'_>) -> bool,
        mut take: impl FnMut(Row<'_>) -> Result<(), E>,
    ) -> Result<BackupFault, E> {
        if self.link()?.is_some() {
            self.next = None;
        }
        loop {
            let frame = self.frame()?;
            if frame.kind != Kind::Rows {
                return Ok(self.next.insert(frame).damaged());
            }
            let mut fields = Fields(&frame.payload);
            while !fields.0.is_empty() {
                let row = row(&mut fields).filter(is_valid);
                take(row.ok_or_else(|| frame.damaged())?)?;
            }
        }
    }

    fn frame(&mut self) -> Result<Frame, BackupFault> {
        self.next.take().map_or_else(|| self.frames.read(), Ok)
    }

    /// Returns the next file, or `None` at the end of the backup.
    pub fn file(&mut self) -> Result<Option<BackupFile>, BackupFault> {
        let frame = self.frame()?;
        match frame.kind {
            Kind::File => {
                let file = file(&frame.payload).ok_or_else(|| frame.damaged())?;
                Ok(Some(file))
            }
            Kind::End if frame.payload.is_empty() => self.frames.end().map(|()| None),
            Kind::End | Kind::Head | Kind::Rows | Kind::Link => Err(frame.damaged()),
        }
    }
}

fn row<'f>(fields: &mut Fields<'f>) -> Option<Row<'f>> {
    let key = fields.short()?;
    let version = u64::from_be_bytes(fields.array()?);
    let length = u32::from_be_bytes(fields.array()?);
    let value = fields.bytes(usize::try_from(length).ok()?)?;
    Some(Row {
        key,
        version,
        value,
    })
}

fn file(payload: &[u8]) -> Option<BackupFile> {
    let mut fields = Fields(payload);
    let name = String::from_utf8(fields.short()?.to_vec()).ok()?;
    let content = fields.0.to_vec();
    Some(BackupFile { name, content })
}

/// Reads frames and verifies their hash chain.
struct Frames<R> {
    source: R,
    offset: u64,
    chain: Chain,
}

struct Frame {
    kind: Kind,
    payload: Vec<u8>,
    /// The byte offset of the frame in the backup.
    offset: u64,
}

impl Frame {
    fn damaged(&self) -> BackupFault {
        let offset = self.offset;
        BackupFault::Damaged { offset }
    }
}

impl<R: Read> Frames<R> {
    fn read(&mut self) -> Result<Frame, BackupFault> {
        let offset = self.offset;
        let damaged = BackupFault::Damaged { offset };
        let head = self.take(FRAME_HEAD_BYTES)?;
        let Some((&[number, a, b, c, d], [])) = head.split_first_chunk::<FRAME_HEAD_BYTES>() else {
            return Err(damaged);
        };
        let length = usize::try_from(u32::from_be_bytes([a, b, c, d])).ok();
        let length = length.filter(|length| *length <= PAYLOAD_BYTES_MAX);
        let (Some(kind), Some(length)) = (Kind::of(number), length) else {
            return Err(damaged);
        };
        let payload = self.take(length)?;
        let check = self.take(CHECK_BYTES)?;
        if self.chain.next(&[number, a, b, c, d], &payload) != *check {
            return Err(damaged);
        }
        Ok(Frame {
            kind,
            payload,
            offset,
        })
    }

    /// Fails unless the source is at its end.
    fn end(&mut self) -> Result<(), BackupFault> {
        let offset = self.offset;
        match read_up_to(&mut self.source, 1)?.as_slice() {
            [] => Ok(()),
            _ => Err(BackupFault::Damaged { offset }),
        }
    }

    /// Reads exactly `count` bytes.
    fn take(&mut self, count: usize) -> Result<Vec<u8>, BackupFault> {
        let bytes = read_up_to(&mut self.source, count)?;
        self.offset = self.offset.saturating_add(long(bytes.len()));
        if bytes.len() < count {
            let length = self.offset;
            return Err(BackupFault::Cut { length });
        }
        Ok(bytes)
    }
}

/// Reads `count` bytes, or fewer at the end of the source. The buffer grows with the data, because
/// `count` is untrusted.
fn read_up_to(source: &mut impl Read, count: usize) -> Result<Vec<u8>, BackupFault> {
    let mut bytes = Vec::new();
    let read = source.take(long(count)).read_to_end(&mut bytes);
    read.map_err(BackupFault::Read)?;
    Ok(bytes)
}

fn long(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}
