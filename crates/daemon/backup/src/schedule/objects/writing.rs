//! Adds a copy to an archive. It stores only the pieces that the archive lacks, so the next attempt
//! continues one that was cut short.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::mem;
use std::os::unix::fs::FileExt;

use minicbor::bytes::ByteVec;
use strongroom_crypto::digest::sha256;

use super::format::{CopyName, Id, PIECE_BYTES, Root, encode, entries_id, id_of, piece_file};
use super::reading::FileEntry;
use super::reserve::Reserve;
use super::{Archive, CopyKey, NotCopied, Permit, Plan, check_count};

/// A file of the gateway never changes, and begins with a random salt. So this much identifies it,
/// even if a restored folder has reused its name.
const HEAD_BYTES: u64 = 64;
/// The average length of a piece with records.
const RECORDS_BYTES: u32 = 256 << 10;
/// Each copy reads back one in so many of the unchanged pieces, and replaces damaged ones.
pub(super) const CHECK_PERIOD: u64 = 32;

/// A copy that is being made. Its methods fail only if the gateway's folder is at fault, or if the
/// server may no longer write to the target.
pub struct Draft<'a> {
    archive: &'a Archive,
    key: &'a CopyKey,
    permit: &'a dyn Fn() -> Permit,
    name: CopyName,
    reserve: Reserve<'a>,
    /// The pieces that the archive had before.
    stored: HashSet<Id>,
    needed: HashSet<Id>,
    /// After a failure of the target, the draft only collects the pieces that it needs. All others
    /// can then be removed, which may make room for the next attempt.
    failure: Option<NotCopied>,
    is_interrupted: bool,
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
    /// older copies that the plan does not keep. It asks `permit` again as it goes.
    pub fn add(
        &self,
        plan: &Plan,
        key: &CopyKey,
        permit: &dyn Fn() -> Permit,
        fill: impl FnOnce(&mut Draft<'_>) -> io::Result<()>,
    ) -> Result<(), NotCopied> {
        if permit() == Permit::Nothing {
            return Err(NotCopied::Interrupted);
        }
        let stored = self.take_stock().map_err(NotCopied::Target)?;
        let newest = self.copies().map_err(NotCopied::Target)?.pop();
        let is_current = |name| self.open(name).is_ok_and(|it| it.backup() == plan.backup);
        let (needed, failure) = match newest.is_some_and(is_current) {
            true => (HashSet::new(), None),
            false => {
                let number = newest.map_or(0, |name| name.number).saturating_add(1);
                let draft = Draft {
                    archive: self,
                    key,
                    permit,
                    name: CopyName::new(number, plan.env.clock.now()),
                    reserve: Reserve::new(self, plan).map_err(NotCopied::Target)?,
                    stored,
                    needed: HashSet::new(),
                    failure: None,
                    is_interrupted: false,
                    root: Root::new(plan.backup.clone()),
                    rows: Records::default(),
                    entries: Records::default(),
                };
                draft.complete(fill)?
            }
        };
        let may_remove = || permit() == Permit::AddAndRemove;
        let pruned = self.prune(plan, failure.is_none(), needed, &may_remove);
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
        if self.is_interrupted || (self.permit)() == Permit::Nothing {
            return Err(NotCopied::Interrupted);
        }
        // The oldest copy may be the only one with a file that the folder has lost.
        filled.map_err(NotCopied::Source)?;
        if self.failure.is_none() {
            let stored = released.and_then(|()| self.store_root());
            self.failure = stored.err().map(NotCopied::Target);
        }
        Ok((self.needed, self.failure))
    }

    fn store_root(&mut self) -> io::Result<()> {
        // A large copy takes hours, in which an operator or another server may remove pieces.
        if !self.needed.is_subset(&self.archive.take_stock()?) {
            return Err(io::Error::other("files of the copy were removed meanwhile"));
        }
        let file = self.name.file();
        self.root.tag = self.key.sign(&self.archive.path(&file), &self.root)?;
        self.archive.store(&file, &encode(&self.root)?)
    }

    fn end_rows(&mut self) -> io::Result<()> {
        let Some(content) = self.rows.take()? else {
            return Ok(());
        };
        let (key, piece) = (self.key, self.key.id_of(&content));
        self.root.rows.push(piece);
        self.add_piece(piece, || Ok(key.seal(piece, &content)))
    }

    fn end_entries(&mut self) -> io::Result<()> {
        let Some(content) = self.entries.take()? else {
            return Ok(());
        };
        let piece = entries_id(&content);
        self.root.entries.push(piece);
        self.add_piece(piece, || Ok(content))
    }

    fn add_piece(
        &mut self,
        piece: Id,
        read: impl FnOnce() -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        check_count(self.needed.len())?;
        if (self.permit)() == Permit::Nothing {
            self.is_interrupted = true;
            return Err(ErrorKind::Interrupted.into());
        }
        if !self.needed.insert(piece) || self.failure.is_some() || self.has(piece) {
            return Ok(());
        }
        let content = read()?;
        let stored = self.reserve.admit(content.len() as u64).and_then(|()| {
            let stored = self.archive.store(&piece_file(piece), &content);
            // The next attempt must not count on a piece that failed verification. But an earlier
            // piece may be sound, if the target has only failed to deliver it, and copies need it.
            if stored.is_err() && !self.stored.contains(&piece) {
                let _repeated = self.archive.remove(&piece_file(piece));
            }
            stored.map_err(NotCopied::Target)
        });
        self.failure = stored.err();
        if self.failure.is_some() {
            // The target may be full, so the journal needs that space now.
            let _repeated = self.reserve.release();
        }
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

    /// Ends the piece, and returns its content unless it is empty.
    fn take(&mut self) -> io::Result<Option<Vec<u8>>> {
        let records = mem::take(self).records;
        (!records.is_empty()).then(|| encode(&records)).transpose()
    }
}

fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut content = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut content, offset)?;
    Ok(content)
}
