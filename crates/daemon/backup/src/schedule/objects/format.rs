//! The files of an archive, and their names (docs/design/object-copies.md).

use std::fmt;
use std::io::{self, ErrorKind, Read};

use minicbor::bytes::ByteArray;
use minicbor::{Decode, Encode};
use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::digest::sha256;

use super::Archive;

/// The folder of the copies' lists.
pub(super) const COPIES: &str = "copies";
/// The length of a file's pieces, except its last.
pub(super) const PIECE_BYTES: u64 = 4 << 20;
/// A piece of the index can be longer than the others by one row, which lists up to 10,000 parts.
const STORED_BYTES_MAX: u64 = 256 << 20;
const VERSION: u8 = 1;

/// Identifies a piece, or a file of the gateway.
pub(super) type Id = ByteArray<16>;

/// The name of a copy, `NUMBER-TIME`. The number orders them, because the clock may have been wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CopyName {
    pub(super) number: u64,
    /// When the copy began.
    pub time: UnixMillis,
}

/// The content of a copy.
#[derive(Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Root {
    /// The scheduled backup that it follows.
    #[n(0)]
    pub(super) backup: String,
    /// The encrypted pieces with the rows of the gateway's index.
    #[n(1)]
    pub(super) rows: Vec<Id>,
    /// The pieces with the entries of the gateway's files.
    #[n(2)]
    pub(super) entries: Vec<Id>,
    /// Authenticates the other fields and the copy's name.
    #[n(3)]
    pub(super) tag: ByteArray<32>,
}

impl Root {
    pub(super) fn new(backup: String) -> Self {
        Self {
            backup,
            rows: Vec::new(),
            entries: Vec::new(),
            tag: ByteArray::from([0; 32]),
        }
    }
}

impl CopyName {
    pub(super) fn new(number: u64, time: UnixMillis) -> Self {
        let time = UnixMillis(time.seconds().saturating_mul(1000));
        Self { number, time }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let (number, time) = text.split_once('-')?;
        let name = Self::new(number.parse().ok()?, parse_iso8601(time)?);
        (name.to_string() == text).then_some(name)
    }

    pub(super) fn file(self) -> String {
        format!("{COPIES}/{self}")
    }
}

impl fmt::Display for CopyName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stamp = iso8601(self.time).replace(['-', ':'], "");
        write!(out, "{:08}-{stamp}", self.number)
    }
}

impl Archive {
    /// Stores `content` as `file`, and reads it back.
    pub(super) fn store(&self, file: &str, content: &[u8]) -> io::Result<()> {
        let check = sha256(&[file.as_bytes(), &[VERSION], content]);
        let stored = [[VERSION].as_slice(), content, check.as_slice()].concat();
        self.files()?.put_file(&self.path(file), stored)?;
        match self.read(file)? == content {
            true => Ok(()),
            false => Err(damaged()),
        }
    }

    /// Returns the content of `file`. An error names the file.
    pub(super) fn load(&self, file: &str) -> io::Result<Vec<u8>> {
        self.read(file)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.path(file))))
    }

    fn read(&self, file: &str) -> io::Result<Vec<u8>> {
        let (source, mut stored) = (self.files()?.open_file(&self.path(file))?, Vec::new());
        source.take(STORED_BYTES_MAX).read_to_end(&mut stored)?;
        let (checked, check) = stored.split_last_chunk::<32>().ok_or_else(damaged)?;
        match checked.split_first() {
            _ if sha256(&[file.as_bytes(), checked]) != *check => Err(damaged()),
            Some((&VERSION, content)) => Ok(content.to_vec()),
            _ => Err(io::Error::other(
                "a newer version of Strongroom wrote the file; use that version",
            )),
        }
    }
}

pub(super) fn id_of(parts: &[&[u8]]) -> Id {
    truncate(&sha256(parts))
}

/// Returns the ID of a piece of file entries.
pub(super) fn entries_id(content: &[u8]) -> Id {
    id_of(&[b"list", content])
}

pub(super) fn truncate(digest: &[u8; 32]) -> Id {
    digest
        .first_chunk::<16>()
        .copied()
        .unwrap_or_default()
        .into()
}

pub(super) fn piece_file(id: Id) -> String {
    let [first, ..] = *id;
    format!("pieces/{first:02x}/{}", hex::encode(id.as_slice()))
}

/// Returns the ID of the piece that is stored as `file`.
pub(super) fn parse_piece_file(file: &str) -> Option<Id> {
    let id = Id::from(hex::decode_lower::<16>(file.rsplit_once('/')?.1)?);
    (piece_file(id) == file).then_some(id)
}

pub(super) fn encode(value: &impl Encode<()>) -> io::Result<Vec<u8>> {
    minicbor::to_vec(value).map_err(|error| io::Error::other(error.to_string()))
}

pub(super) fn decode<T: for<'b> Decode<'b, ()>>(bytes: &[u8]) -> io::Result<T> {
    minicbor::decode(bytes).map_err(|_| damaged())
}

pub(super) fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the file is damaged")
}
