//! The backup format: one file with the rows of a store and the files beside it, all still
//! encrypted as in the data folder. The caller chooses which files to include.
//!
//! A backup is `SRBACKUP` ‖ format u16, then frames: kind u8 ‖ length u32 ‖ payload ‖ check (16).
//! Integers are big endian. The frames form a hash chain: a frame's hash is SHA-256(previous hash ‖
//! kind ‖ length ‖ payload), and the format determines the initial hash. The check is the first
//! half of the frame's hash. This detects a frame that was accidentally changed, omitted or taken
//! from another backup. Deliberate changes are detected when the store is compared with its
//! [`Statement`](crate::Statement). The payloads, in order:
//!
//! | kind | payload |
//! |---|---|
//! | 1 head | time made i64 (milliseconds since 1970) ‖ length u8 and version of the program ‖ sequence u64, rows u64 and keys u128 of the store ‖ its statement |
//! | 5 link | optional: its place in a journal, whose files may hold only changed rows, with version 0 for a deletion |
//! | 2 rows | of each: length u8 and key ‖ version u64 ‖ length u32 and value |
//! | 3 file | length u8 and name ‖ content |
//! | 4 end | |

mod reader;
mod writer;

pub use reader::{BackupFile, BackupReader};
pub use writer::BackupWriter;

use std::io;

use strongroom_base::UnixMillis;
use strongroom_crypto::digest::sha256;

use crate::anchor::STATEMENT_BYTES_MAX;
use crate::sqlite::Inventory;
use crate::version::StoreVersion;

/// The newest format. The format of a backup is the [`StoreVersion`] that a program needs to open
/// the store in it.
const BACKUP_FORMAT: u16 = StoreVersion::NEWEST.number() as u16;
/// The longest file in a backup, in bytes.
pub const FILE_BYTES_MAX: usize = 24 << 20;

const TITLE: [u8; 8] = *b"SRBACKUP";
const TITLE_BYTES: usize = TITLE.len() + 2;
const FRAME_HEAD_BYTES: usize = 1 + 4;
const CHECK_BYTES: usize = 16;
/// Large enough for a file, its name and the name's length byte.
const PAYLOAD_BYTES_MAX: usize = FILE_BYTES_MAX + 256;

/// The metadata at the start of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The creation time.
    pub made: UnixMillis,
    /// The version of the program that made it, at most 255 bytes.
    pub program: String,
    /// The summary of the store.
    pub store: Inventory,
}

/// Why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BackupFault {
    /// The file does not begin with a backup's header.
    #[error("this file is not a Strongroom backup")]
    NotABackup,
    /// Its format is newer than [`StoreVersion::NEWEST`].
    #[error(
        "this backup was created by a newer version of Strongroom (format {found}; this \
         version supports {BACKUP_FORMAT}); use that version"
    )]
    Newer {
        /// The format it states.
        found: u16,
    },
    /// The backup is truncated.
    #[error("this backup is truncated after {length} bytes; use another copy")]
    Cut {
        /// Its length in bytes.
        length: u64,
    },
    /// The backup is corrupt.
    #[error("this backup is damaged at byte {offset}; use another copy")]
    Damaged {
        /// The byte offset of the damaged part.
        offset: u64,
    },
    /// It cannot be read.
    #[error("this backup cannot be read: {0}")]
    Read(#[source] io::Error),
}

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Head,
    Rows,
    File,
    End,
    Link,
}

impl Kind {
    fn number(self) -> u8 {
        match self {
            Self::Head => 1,
            Self::Rows => 2,
            Self::File => 3,
            Self::End => 4,
            Self::Link => 5,
        }
    }

    fn of(number: u8) -> Option<Self> {
        [Self::Head, Self::Rows, Self::File, Self::End, Self::Link]
            .into_iter()
            .find(|kind| kind.number() == number)
    }
}

/// The hash chain over the frames.
struct Chain([u8; 32]);

impl Chain {
    /// Begins a chain whose initial hash depends on the format, so that a damaged format number
    /// fails the first check. Formats 1 and 2 share an initial hash, but their numbers differ in
    /// two bits, so one flipped bit cannot turn either into the other.
    fn of(version: StoreVersion) -> Self {
        match version <= StoreVersion::V2 {
            true => Self([0; 32]),
            false => Self([version.number(); 32]),
        }
    }

    /// Advances the chain by one frame, and returns that frame's check.
    fn next(&mut self, head: &[u8; FRAME_HEAD_BYTES], payload: &[u8]) -> [u8; CHECK_BYTES] {
        self.0 = sha256(&[&self.0, head, payload]);
        let [check @ .., _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _] = self.0;
        check
    }
}

impl Head {
    fn encode(&self) -> io::Result<Vec<u8>> {
        let Inventory {
            version: _,
            sequence,
            rows,
            keys,
            statement,
        } = &self.store;
        let mut payload = self.made.0.to_be_bytes().to_vec();
        put_short(&mut payload, self.program.as_bytes())?;
        payload.extend(sequence.to_be_bytes());
        payload.extend(rows.to_be_bytes());
        payload.extend(keys.to_be_bytes());
        payload.extend(statement);
        Ok(payload)
    }

    fn decode(version: StoreVersion, payload: &[u8]) -> Option<Self> {
        let mut fields = Fields(payload);
        let made = UnixMillis(i64::from_be_bytes(fields.array()?));
        let program = String::from_utf8(fields.short()?.to_vec()).ok()?;
        let store = Inventory {
            version,
            sequence: u64::from_be_bytes(fields.array()?),
            rows: u64::from_be_bytes(fields.array()?),
            keys: u128::from_be_bytes(fields.array()?),
            statement: fields.0.to_vec(),
        };
        (store.statement.len() <= STATEMENT_BYTES_MAX).then_some(Self {
            made,
            program,
            store,
        })
    }
}

/// Appends `bytes` after a one-byte length. Fails if there are more than 255.
fn put_short(out: &mut Vec<u8>, bytes: &[u8]) -> io::Result<()> {
    let length = u8::try_from(bytes.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
    out.push(length);
    out.extend(bytes);
    Ok(())
}

/// A cursor over the fields of a payload.
struct Fields<'f>(&'f [u8]);

impl<'f> Fields<'f> {
    fn bytes(&mut self, length: usize) -> Option<&'f [u8]> {
        let (bytes, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(bytes)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (bytes, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*bytes)
    }

    /// Reads a field that [`put_short`] wrote.
    fn short(&mut self) -> Option<&'f [u8]> {
        let [length] = self.array()?;
        self.bytes(length.into())
    }
}

#[cfg(test)]
mod tests;
