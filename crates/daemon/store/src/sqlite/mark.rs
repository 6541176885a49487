//! `store.mark`: the sequence of the last acknowledged commit. It is kept outside the store to
//! detect the loss of the end of the write-ahead log.
//!
//! The file has two slots of 32 bytes, written alternately: title (8) ‖ sequence (8, big-endian) ‖
//! the first 16 bytes of the SHA-256 of both. A slot with a wrong checksum is ignored. Updates are
//! not synced, so after a power failure the mark may be older than the store, but never newer.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use strongroom_crypto::digest::sha256;

use crate::folder::{create_file, sync_folder};

use super::MARK_FILE;

const SLOT_BYTES: usize = 32;
const TITLE: [u8; 8] = *b"srmark\x00\x01";

pub(super) struct Mark(File);

impl Mark {
    /// Opens the mark of `folder`, and returns it with its sequence, if it has one. Creates an
    /// empty mark if the file is missing.
    pub(super) fn open(folder: &Path) -> io::Result<(Self, Option<u64>)> {
        let path = folder.join(MARK_FILE);
        let file = match OpenOptions::new().read(true).write(true).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok((Self(make(folder, &path)?), None));
            }
            opened => opened?,
        };
        let sequence = [0, 1]
            .into_iter()
            .filter_map(|slot| read_slot(&file, slot))
            .max();
        Ok((Self(file), sequence))
    }

    /// Writes `sequence` to the mark, without syncing it. The commits up to `sequence` must already
    /// be durable in the store.
    pub(super) fn advance(&self, sequence: u64) -> io::Result<()> {
        self.0.write_all_at(&encode(sequence), offset(sequence % 2))
    }

    /// Syncs the mark to disk.
    pub(super) fn flush(&self) -> io::Result<()> {
        self.0.sync_data()
    }
}

fn make(folder: &Path, path: &Path) -> io::Result<File> {
    let file = create_file(path)?;
    file.write_all_at(&[0; 2 * SLOT_BYTES], 0)?;
    file.sync_all()?;
    sync_folder(folder)?;
    Ok(file)
}

fn read_slot(file: &File, slot: u64) -> Option<u64> {
    let mut bytes = [0; SLOT_BYTES];
    file.read_exact_at(&mut bytes, offset(slot)).ok()?;
    let sequence = bytes.get(TITLE.len()..)?.first_chunk()?;
    let sequence = u64::from_be_bytes(*sequence);
    (bytes == encode(sequence)).then_some(sequence)
}

fn encode(sequence: u64) -> [u8; SLOT_BYTES] {
    let mut slot = [0; SLOT_BYTES];
    let sequence = sequence.to_be_bytes();
    let check = sha256(&[&TITLE, &sequence]);
    let content = TITLE.iter().chain(&sequence).chain(&check);
    for (byte, value) in slot.iter_mut().zip(content) {
        *byte = *value;
    }
    slot
}

fn offset(slot: u64) -> u64 {
    if slot == 0 { 0 } else { 32 }
}
