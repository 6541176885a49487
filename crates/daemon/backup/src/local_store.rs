//! Carries a single server's local store, with its CloudWatch samples, inside a backup. No fault of
//! that store may keep the keys from being backed up or restored.
//!
//! Its rows form a nested backup, which is cut into pieces. Version 0.4.0 refuses a backup with an
//! unknown file, so each piece has the name of the HSM roster. The real roster follows, and replaces
//! them in a restore by that version.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::path::Path;

use strongroom_core::nodes::files::NODE_FILE;
use strongroom_service_cloudhsm::hsm_hosting::roster;
use strongroom_store::{
    BackupFault, BackupFile, BackupReader, BackupWriter, Folder, FolderDraft, Head, Kind,
    OpenError, Snapshot, make_store,
};

use crate::making::NotMade;
use crate::reading::NotRead;

/// The folder of the records that only one server has, in its data folder.
pub const LOCAL_FOLDER: &str = "local";

/// Begins each piece.
const TITLE: &[u8] = b"strongroom-local 1\n";

/// Collects the pieces of a backup for the data folder `data`.
pub(crate) struct Pieces<'p> {
    data: &'p Path,
    /// Absent before the first piece. An error frees its space.
    spool: Option<io::Result<File>>,
}

/// Turns each write into a piece of the outer backup.
struct PieceWriter<'w> {
    writer: &'w mut BackupWriter,
    out: &'w mut dyn Write,
}

/// Returns the rows of the local store in `data`, unless it has none or belongs to a node.
pub(crate) fn snapshot(data: &Path) -> Result<Option<Snapshot>, OpenError> {
    let folder = data.join(LOCAL_FOLDER);
    if data.join(NODE_FILE).exists() || Folder::check(&folder, Kind::Server).is_err() {
        return Ok(None);
    }
    Ok(Some(Snapshot::take(&folder)?).filter(|snapshot| snapshot.inventory().rows > 0))
}

/// Adds `snapshot` to the backup with `head`, after its rows. Returns the fault of a damaged one,
/// whose copy stays unfinished.
pub(crate) fn write(
    writer: &mut BackupWriter,
    out: &mut dyn Write,
    head: Head,
    snapshot: &Snapshot,
) -> io::Result<Option<NotMade>> {
    let store = snapshot.inventory().clone();
    let pieces = &mut BufWriter::new(PieceWriter { writer, out });
    let mut nested = BackupWriter::begin(pieces, &Head { store, ..head })?;
    let fault = match snapshot.read(|row| nested.row(pieces, row).map_err(NotMade::Write)) {
        Ok(()) => {
            nested.end_rows(pieces)?;
            nested.finish(pieces)?;
            None
        }
        Err(NotMade::Write(error)) => return Err(error),
        Err(fault) => Some(fault),
    };
    pieces.flush().map(|()| fault)
}

/// Restores only the local store of the backup in `source` into the data folder `data`.
pub(crate) fn restore(source: impl Read, data: &Path) -> Result<(), NotRead> {
    let (mut reader, mut pieces) = (
        BackupReader::open(BufReader::new(source))?,
        Pieces::new(data),
    );
    reader.changes(|_| Ok::<_, BackupFault>(()))?;
    while let Some(piece) = reader.file()?.as_ref().and_then(piece_in) {
        pieces.add(piece);
    }
    pieces.finish()
}

/// Returns the content of `file`, if that is a piece.
pub(crate) fn piece_in(file: &BackupFile) -> Option<&[u8]> {
    file.content
        .strip_prefix(TITLE)
        .filter(|_| file.name == roster::FILE)
}

impl<'p> Pieces<'p> {
    pub(crate) fn new(data: &'p Path) -> Self {
        Self { data, spool: None }
    }

    pub(crate) fn add(&mut self, piece: &[u8]) {
        let spool = self
            .spool
            .take()
            .unwrap_or_else(|| tempfile::tempfile_in(self.data));
        self.spool = Some(spool.and_then(|mut spool| spool.write_all(piece).map(|()| spool)));
    }

    /// Creates the local store, in place of that of an earlier backup.
    pub(crate) fn finish(self) -> Result<(), NotRead> {
        let Some(mut spool) = self.spool.transpose()? else {
            return Ok(());
        };
        let folder = self.data.join(LOCAL_FOLDER);
        if folder.try_exists()? {
            fs::remove_dir_all(&folder)?;
        }
        spool.rewind()?;
        let mut reader = BackupReader::open(BufReader::new(spool))?;
        let (draft, inventory) = (FolderDraft::begin(&folder)?, reader.head().store.clone());
        make_store(draft.content(), &inventory, |put| {
            reader.rows(|row| Ok::<_, NotRead>(put(row)?))
        })?;
        Ok(draft.finish(Kind::Server)?)
    }
}

impl Write for PieceWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer
            .file(self.out, roster::FILE, &[TITLE, bytes].concat())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
