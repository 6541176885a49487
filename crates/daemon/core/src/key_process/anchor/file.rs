//! The anchor file: two slots of 4096 bytes that are written alternately. Each holds a zero-padded
//! [`Statement`], the key process's authenticated record of the store's state. An acknowledged
//! statement is never overwritten until the other slot holds a later statement.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use strongroom_key_protocol::anchor::{Position, Statement};
use strongroom_store::{folder_of, replace_file};

/// Each slot has its own disk block, so that a torn write cannot damage the other slot.
const SLOT_BYTES: usize = 4096;
const SLOT_OFFSETS: [u64; 2] = [0, 4096];
const FILE_BYTES: usize = 2 * SLOT_BYTES;

/// An open anchor file.
pub struct AnchorFile {
    file: File,
    slots: Mutex<[Vec<u8>; 2]>,
}

impl AnchorFile {
    /// Reads both slots of the file at `path`. A slot that cannot be read in full is returned
    /// empty.
    pub(crate) fn read(path: &Path) -> io::Result<[Vec<u8>; 2]> {
        match File::open(path) {
            Ok(file) => Ok(SLOT_OFFSETS.map(|offset| read_slot(&file, offset))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok([Vec::new(), Vec::new()]),
            Err(error) => Err(error),
        }
    }

    /// Creates the anchor of a new domain. It may replace the anchor of a store that never had a
    /// commit.
    ///
    /// # Errors
    /// I/O errors, and the errors of [`AnchorFile::check_free`].
    pub(crate) fn begin(path: &Path, statement: &[u8]) -> io::Result<()> {
        Self::check_free(path)?;
        make(path, statement)
    }

    /// Checks that a new domain can have its anchor at `path`.
    ///
    /// # Errors
    /// `AlreadyExists` if `path` is the anchor of a store in use, or exists and is not an anchor.
    pub fn check_free(path: &Path) -> io::Result<()> {
        let length = length_for_anchor(path)?;
        let slots = Self::read(path)?;
        match slots.iter().filter_map(|slot| age(slot)).max() {
            None if length > 0 => Err(no_anchor()),
            Some(newest) if newest > (0, 0) => {
                let told =
                    "it is the anchor of another store; choose a different file, or remove it";
                Err(io::Error::new(ErrorKind::AlreadyExists, told))
            }
            _ => Ok(()),
        }
    }

    /// Opens the file at `path`, or creates an empty one. Its content is durable when this returns.
    ///
    /// # Errors
    /// I/O errors, and `AlreadyExists` if `path` cannot be an anchor, not even a damaged one.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        length_for_anchor(path)?;
        let mut options = OpenOptions::new();
        options.read(true).write(true);
        let file = match options.open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                make(path, &[])?;
                options.open(path)?
            }
            opened => opened?,
        };
        // The previous writer may have ended between writing a slot and syncing it.
        file.sync_data()?;
        let slots = Mutex::new(SLOT_OFFSETS.map(|offset| read_slot(&file, offset)));
        Ok(Self { file, slots })
    }

    /// Durably writes `statement`, which must be the newest one, into the older slot. Does nothing
    /// if a slot already holds it.
    pub(crate) fn publish(&self, statement: &[u8]) -> io::Result<()> {
        let slot = slot_of(statement)?;
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        if slots.contains(&slot) {
            return Ok(());
        }
        let ([first, second], [start, middle]) = (&mut *slots, SLOT_OFFSETS);
        let (held, offset) = if goes_first(first, second, statement) {
            (first, start)
        } else {
            (second, middle)
        };
        self.file.write_all_at(&slot, offset)?;
        self.file.sync_data()?;
        *held = slot;
        Ok(())
    }
}

/// Returns the length of the file at `path`, or 0 if it does not exist. Fails if it is not a
/// regular file, or is too long to be an anchor.
fn length_for_anchor(path: &Path) -> io::Result<u64> {
    match fs::metadata(path) {
        Ok(found) if found.is_file() && found.len() <= FILE_BYTES as u64 => Ok(found.len()),
        Ok(_) => Err(no_anchor()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        Err(error) => Err(error),
    }
}

fn no_anchor() -> io::Error {
    let told = "it exists and is not an anchor; choose a different file";
    io::Error::new(ErrorKind::AlreadyExists, told)
}

/// Returns whether the first slot is the older one, and should therefore receive `statement`, which
/// must be the newest one.
pub fn goes_first(first: &[u8], second: &[u8], statement: &[u8]) -> bool {
    // A slot that claims to be newer than `statement` is damaged or belongs to another domain.
    let rank = |slot: &[u8]| age(slot).filter(|claimed| Some(*claimed) <= age(statement));
    rank(first) <= rank(second)
}

fn make(path: &Path, statement: &[u8]) -> io::Result<()> {
    let name = path.file_name().and_then(|name| name.to_str());
    let name = name.ok_or(ErrorKind::InvalidInput)?;
    let mut bytes = slot_of(statement)?;
    bytes.resize(FILE_BYTES, 0);
    replace_file(folder_of(path), name, &bytes)
}

fn slot_of(statement: &[u8]) -> io::Result<Vec<u8>> {
    let mut slot = statement.to_vec();
    if slot.len() > SLOT_BYTES {
        return Err(ErrorKind::InvalidInput.into());
    }
    slot.resize(SLOT_BYTES, 0);
    Ok(slot)
}

fn read_slot(file: &File, offset: u64) -> Vec<u8> {
    let mut slot = vec![0; SLOT_BYTES];
    match file.read_exact_at(&mut slot, offset) {
        Ok(()) => slot,
        Err(_) => Vec::new(),
    }
}

/// Returns the epoch and sequence that a slot claims. A slot without a statement gives `None`,
/// which sorts first.
fn age(slot: &[u8]) -> Option<(u32, u64)> {
    let statement = Statement::read_padded(slot).ok()?;
    Some(Position::age(&statement.position))
}

#[cfg(test)]
mod tests;
