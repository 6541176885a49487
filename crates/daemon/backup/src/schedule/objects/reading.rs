//! Reads and verifies a copy.

use std::collections::HashSet;
use std::io::{self, Write};

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::format::{
    CopyName, Id, PIECE_BYTES, Root, damaged, decode, entries_id, id_of, piece_file,
};
use super::{Archive, CopyKey};

/// A copy of a gateway's folder.
pub struct StoredCopy<'a> {
    archive: &'a Archive,
    name: CopyName,
    pub(super) root: Root,
}

/// A file of the gateway.
#[derive(Debug, PartialEq, Eq, Encode, Decode)]
pub struct FileEntry {
    /// Its path in the folder. The gateway has chosen it.
    #[n(0)]
    pub path: String,
    /// Its length in bytes.
    #[n(1)]
    pub length: u64,
    #[n(2)]
    pub(super) id: Id,
}

/// The pieces of an archive that have been verified, so that each is read once.
#[derive(Default)]
pub struct Verified {
    pieces: HashSet<Id>,
    /// Their total length.
    pub bytes: u64,
}

impl Archive {
    /// Opens one of its [copies](Self::copies).
    pub fn open(&self, name: CopyName) -> io::Result<StoredCopy<'_>> {
        Ok(StoredCopy {
            archive: self,
            name,
            root: decode(&self.load(&name.file())?)?,
        })
    }

    /// Returns the file entries in a piece.
    pub(super) fn entries(&self, piece: Id) -> io::Result<Vec<FileEntry>> {
        let content = self.load(&piece_file(piece))?;
        if entries_id(&content) != piece {
            return Err(damaged());
        }
        let records: Vec<ByteVec> = decode(&content)?;
        records.iter().map(|it| decode(it.as_slice())).collect()
    }
}

impl StoredCopy<'_> {
    /// Returns the name of the scheduled backup that it follows.
    pub fn backup(&self) -> &str {
        &self.root.backup
    }

    /// Fails unless a server with `key` has made this copy, with these rows and file entries.
    pub fn authenticate(&self, key: &CopyKey) -> io::Result<()> {
        key.verify(&self.archive.path(&self.name.file()), &self.root)
    }

    /// Calls `visit` with each row of the gateway's index, in order.
    pub fn for_each_row(
        &self,
        key: &CopyKey,
        mut visit: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        for piece in &self.root.rows {
            let content = key.open(*piece, &self.archive.load(&piece_file(*piece))?)?;
            for row in decode::<Vec<ByteVec>>(content.expose())? {
                visit(row.as_slice())?;
            }
        }
        Ok(())
    }

    /// Calls `visit` with each file of the gateway.
    pub fn for_each_file(
        &self,
        mut visit: impl FnMut(&FileEntry) -> io::Result<()>,
    ) -> io::Result<()> {
        for piece in &self.root.entries {
            for entry in self.archive.entries(*piece)? {
                visit(&entry)?;
            }
        }
        Ok(())
    }

    /// Writes the content of `file` to `out`.
    pub fn write_file(&self, file: &FileEntry, out: &mut impl Write) -> io::Result<()> {
        for (piece, _, length) in file.pieces() {
            let content = self.archive.load(&piece_file(piece))?;
            if content.len() as u64 != length {
                return Err(damaged());
            }
            out.write_all(&content)?;
        }
        Ok(())
    }

    /// Reads every piece that is not in `verified` yet.
    pub fn verify(&self, verified: &mut Verified) -> io::Result<()> {
        let mut check = |piece: Id| -> io::Result<()> {
            if !verified.pieces.contains(&piece) {
                let length = self.archive.load(&piece_file(piece))?.len() as u64;
                verified.bytes = verified.bytes.saturating_add(length);
                verified.pieces.insert(piece);
            }
            Ok(())
        };
        self.root.rows.iter().copied().try_for_each(&mut check)?;
        self.for_each_file(|file| file.pieces().try_for_each(|(piece, ..)| check(piece)))
    }
}

impl FileEntry {
    /// Returns the ID, offset and length of each piece.
    pub(super) fn pieces(&self) -> impl Iterator<Item = (Id, u64, u64)> {
        (0..self.length.div_ceil(PIECE_BYTES)).map(|number| {
            let offset = number * PIECE_BYTES;
            let id = id_of(&[b"part", self.id.as_slice(), &number.to_be_bytes()]);
            (id, offset, PIECE_BYTES.min(self.length - offset))
        })
    }
}
