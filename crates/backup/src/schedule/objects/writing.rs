//! Adds a copy to an archive. It stores only the pieces that the archive lacks, so the next attempt
//! continues one that was cut short.

use std::collections::HashSet;
use std::fs::File;
use std::io;
use std::mem;
use std::os::unix::fs::FileExt;

use minicbor::bytes::ByteVec;
use strongroom_crypto::digest::sha256;

use super::format::{CopyName, Id, PIECE_BYTES, Root, encode, id_of, piece_file};
use super::reading::FileEntry;
use super::reserve::Reserve;
use super::{Archive, NotCopied, Plan, check_count};

/// A file of the gateway never changes, and begins with a random salt. So this much identifies it,
/// even if a restored folder has reused its name.
const HEAD_BYTES: u64 = 64;
/// The average length of a piece with records.
const RECORDS_BYTES: u32 = 256 << 10;
/// Each copy reads back one in so many of the unchanged pieces, and replaces damaged ones.
pub(super) const CHECK_PERIOD: u64 = 32;

/// A copy that is being made. Its methods fail only if the gateway's folder is at fault.
pub struct Draft<'a> {
    archive: &'a Archive,
    name: CopyName,
    reserve: Reserve<'a>,
    /// The pieces that the archive had before.
    stored: HashSet<Id>,
    needed: HashSet<Id>,
    /// After a failure of the target, the draft only collects the pieces that it needs. All others
    /// can then be removed, which may make room for the next attempt.
    failure: Option<NotCopied>,
    root: Root,
    rows: Records,
    entries: Records,
}

/// The records of the next piece.
#[derive(Default)]
struct Records {
    records: Vec<ByteVec>,
    bytes: u64,
}

impl Archive {
    /// Adds the copy that `fill` describes, unless the plan's backup has one, and then removes the
    /// older copies that the plan does not keep. Once `may_remove` is false, nothing is removed.
    pub fn add(
        &self,
        plan: &Plan,
        fill: impl FnOnce(&mut Draft<'_>) -> io::Result<()>,
        may_remove: &dyn Fn() -> bool,
    ) -> Result<(), NotCopied> {
        let stored = self.take_stock().map_err(NotCopied::Target)?;
        let newest = self.copies().map_err(NotCopied::Target)?.pop();
        let is_current = |name| self.open(name).is_ok_and(|it| it.backup() == plan.backup);
        let (needed, failure) = match newest.is_some_and(is_current) {
            true => (HashSet::new(), None),
            false => {
                let number = newest.map_or(0, |name| name.number).saturating_add(1);
                let draft = Draft {
                    archive: self,
                    name: CopyName::new(number, plan.env.clock.now()),
                    reserve: Reserve::new(self, plan).map_err(NotCopied::Target)?,
                    stored,
                    needed: HashSet::new(),
                    failure: None,
                    root: Root {
                        backup: plan.backup.clone(),
                        ..Root::default()
                    },
                    rows: Records::default(),
                    entries: Records::default(),
                };
                draft.complete(fill)?
            }
        };
        let pruned = self.prune(plan, failure.is_none(), needed, may_remove);
        failure.map_or(pruned.map_err(NotCopied::Removal), Err)
    }
}

impl Draft<'_> {
    /// Adds the next row of the gateway's index.
    pub fn add_row(&mut self, row: &[u8]) -> io::Result<()> {
        if self.rows.push(row) {
            self.end_rows()?;
        }
        Ok(())
    }

    /// Adds the gateway's `file`, which has `length` bytes.
    pub fn add_file(&mut self, path: &str, file: &File, length: u64) -> io::Result<()> {
        let head = read_at(file, 0, length.min(HEAD_BYTES))?;
        let entry = FileEntry {
            path: path.to_owned(),
            length,
            id: id_of(&[b"file", &length.to_be_bytes(), &head, path.as_bytes()]),
        };
        for (piece, offset, length) in entry.pieces() {
            self.add_piece(piece, || read_at(file, offset, length))?;
        }
        if self.entries.push(&encode(&entry)?) {
            self.end_entries()?;
        }
        Ok(())
    }

    /// Returns the pieces that the copy needs, and the target's failure if it was not stored.
    fn complete(
        mut self,
        fill: impl FnOnce(&mut Draft<'_>) -> io::Result<()>,
    ) -> Result<(HashSet<Id>, Option<NotCopied>), NotCopied> {
        let filled = fill(&mut self)
            .and_then(|()| self.end_rows())
            .and_then(|()| self.end_entries());
        let released = self.reserve.release();
        // The oldest copy may be the only one with a file that the folder has lost.
        filled.map_err(NotCopied::Source)?;
        let failure = self.failure.or_else(|| {
            let stored = released.and_then(|()| encode(&self.root));
            let stored = stored.and_then(|root| self.archive.store(&self.name.file(), &root));
            stored.err().map(NotCopied::Target)
        });
        Ok((self.needed, failure))
    }

    fn end_rows(&mut self) -> io::Result<()> {
        let rows = mem::take(&mut self.rows);
        let piece = self.add_records(&rows)?;
        self.root.rows.extend(piece);
        Ok(())
    }

    fn end_entries(&mut self) -> io::Result<()> {
        let entries = mem::take(&mut self.entries);
        let piece = self.add_records(&entries)?;
        self.root.entries.extend(piece);
        Ok(())
    }

    fn add_records(&mut self, records: &Records) -> io::Result<Option<Id>> {
        if records.records.is_empty() {
            return Ok(None);
        }
        let content = encode(&records.records)?;
        let piece = id_of(&[b"list", &content]);
        self.add_piece(piece, || Ok(content))?;
        Ok(Some(piece))
    }

    fn add_piece(
        &mut self,
        piece: Id,
        read: impl FnOnce() -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        check_count(self.needed.len())?;
        if !self.needed.insert(piece) || self.failure.is_some() || self.has(piece) {
            return Ok(());
        }
        let content = read()?;
        let stored = self.reserve.admit(content.len() as u64).and_then(|()| {
            let stored = self.archive.store(&piece_file(piece), &content);
            // The next attempt must not count on a piece that failed verification.
            stored.map_err(|error| {
                let _repeated = self.archive.remove(&piece_file(piece));
                NotCopied::Target(error)
            })
        });
        self.failure = stored.err();
        Ok(())
    }

    fn has(&self, piece: Id) -> bool {
        let [first, ..] = *piece;
        let is_checked = u64::from(first) % CHECK_PERIOD == self.name.number % CHECK_PERIOD;
        let is_sound = || {
            let loaded = self.archive.load(&piece_file(piece));
            loaded
                .inspect_err(
                    |error| tracing::warn!(%error, "replacing a piece of the copied S3 objects"),
                )
                .is_ok()
        };
        self.stored.contains(&piece) && (!is_checked || is_sound())
    }
}

impl Records {
    /// Returns whether the piece ends after `record`. That depends on the record itself, so a change
    /// does not move the ends of the other pieces.
    fn push(&mut self, record: &[u8]) -> bool {
        self.records.push(record.to_vec().into());
        self.bytes += record.len() as u64;
        let [a, b, c, d, ..] = sha256(&[record]);
        let lot = u32::from_be_bytes([a, b, c, d]) % RECORDS_BYTES;
        u64::from(lot) < record.len() as u64 || self.bytes >= PIECE_BYTES
    }
}

fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut content = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut content, offset)?;
    Ok(content)
}
