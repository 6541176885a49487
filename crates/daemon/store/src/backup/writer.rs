//! Writes a backup sequentially. The rows come first, because the store's write-ahead log grows for
//! as long as they are being read. Each call takes the destination, so the caller can switch to
//! another destination after the rows.

use std::io::{self, ErrorKind, Write};

use super::{Chain, FILE_BYTES_MAX, Head, Kind, TITLE, put_short};
use crate::sqlite::Row;

/// A frame of rows ends with the row that brings it to this size.
const ROWS_BYTES: usize = 256 << 10;

/// A backup that is being written: first its rows, then its files.
pub struct BackupWriter {
    chain: Chain,
    rows: Vec<u8>,
}

impl BackupWriter {
    /// Starts a backup by writing its header and `head`.
    pub fn begin(out: &mut dyn Write, head: &Head) -> io::Result<Self> {
        out.write_all(&TITLE)?;
        out.write_all(&u16::from(head.store.version.number()).to_be_bytes())?;
        let mut writer = Self {
            chain: Chain::of(head.store.version),
            rows: Vec::new(),
        };
        writer.frame(out, Kind::Head, &head.encode()?)?;
        Ok(writer)
    }

    /// Adds the link frame, which gives this file's place in a journal. Call it before any row.
    pub fn link(&mut self, out: &mut dyn Write, link: &[u8]) -> io::Result<()> {
        self.frame(out, Kind::Link, link)
    }

    /// Returns a digest of all frames so far.
    pub fn digest(&self) -> [u8; 32] {
        self.chain.0
    }

    /// Adds a row of the store.
    pub fn row(&mut self, out: &mut dyn Write, row: Row<'_>) -> io::Result<()> {
        let length = u32::try_from(row.value.len()).map_err(|_| ErrorKind::InvalidInput)?;
        put_short(&mut self.rows, row.key)?;
        self.rows.extend(row.version.to_be_bytes());
        self.rows.extend(length.to_be_bytes());
        self.rows.extend(row.value);
        if self.rows.len() < ROWS_BYTES {
            return Ok(());
        }
        self.end_rows(out)
    }

    /// Writes the buffered rows. Call it after the last row.
    pub fn end_rows(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.rows.is_empty() {
            return Ok(());
        }
        let mut rows = std::mem::take(&mut self.rows);
        self.frame(out, Kind::Rows, &rows)?;
        rows.clear();
        self.rows = rows;
        Ok(())
    }

    /// Adds a file with a name of at most 255 bytes and a content of at most [`FILE_BYTES_MAX`].
    pub fn file(&mut self, out: &mut dyn Write, name: &str, content: &[u8]) -> io::Result<()> {
        if content.len() > FILE_BYTES_MAX {
            return Err(ErrorKind::FileTooLarge.into());
        }
        let mut payload = Vec::with_capacity(1 + name.len() + content.len());
        put_short(&mut payload, name.as_bytes())?;
        payload.extend(content);
        self.frame(out, Kind::File, &payload)
    }

    /// Writes the frame that ends the backup.
    pub fn finish(mut self, out: &mut dyn Write) -> io::Result<()> {
        self.frame(out, Kind::End, &[])
    }

    fn frame(&mut self, out: &mut dyn Write, kind: Kind, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).map_err(|_| ErrorKind::InvalidInput)?;
        let [a, b, c, d] = length.to_be_bytes();
        let head = [kind.number(), a, b, c, d];
        let check = self.chain.next(&head, payload);
        out.write_all(&head)?;
        out.write_all(payload)?;
        out.write_all(&check)
    }
}
