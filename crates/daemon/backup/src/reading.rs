//! Reads a backup, and makes a data folder of it. Everything is checked that can be checked without the secret; whether the
//! records are genuine, the key process tells once it is unsealed.

use std::io::{self, Read};
use std::path::Path;

use strongroom_base::Env;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;
use strongroom_core::state::hold;
use strongroom_store::{
    BackupFault, BackupFile, BackupReader, FolderDraft, FolderError, Kind, Marker, folder_of,
    make_folder, make_store, replace_file,
};

use super::link::{Content, Link};
use super::local_store::{Pieces, piece_in};
use super::{OmittedLog, Origin, Part, Summary, domain_of};

/// Why a backup was not read, or no data folder made of it.
#[derive(Debug, thiserror::Error)]
pub enum NotRead {
    /// The backup cannot be used.
    #[error("{0}")]
    Backup(BackupFault),
    /// It is what was written, but not by a strongroom.
    #[error("the parts of this backup do not belong together; use another copy")]
    Strange,
    /// It is a file of a journal.
    #[error("this is one file of a journal, not a backup; use `strongroom restore --until`")]
    JournalFile,
    /// The data folder cannot be made.
    #[error("{0}")]
    Folder(FolderError),
}

impl From<BackupFault> for NotRead {
    fn from(fault: BackupFault) -> Self {
        Self::Backup(fault)
    }
}

impl From<FolderError> for NotRead {
    fn from(error: FolderError) -> Self {
        Self::Folder(error)
    }
}

impl From<io::Error> for NotRead {
    fn from(error: io::Error) -> Self {
        Self::Folder(error.into())
    }
}

/// Reads the backup in `source` to its end, and gives each of its files to `each`.
pub fn read(source: impl Read, each: &mut dyn FnMut(Part, BackupFile)) -> Result<Summary, NotRead> {
    let mut take = |part, file| {
        each(part, file);
        Ok(())
    };
    go_through(source, None, &mut take)
}

/// Makes the data folder `data`, which must not be there or be empty, of the backup in `source`. When this returns it is
/// durable; after an error all is as it was.
pub fn restore(env: &Env, source: impl Read, data: &Path) -> Result<Summary, NotRead> {
    let draft = FolderDraft::begin(data)?;
    let summary = fill(env, source, &draft)?;
    draft.finish(summary.kind)?;
    Ok(summary)
}

/// As [`restore`], but leaves it to the caller to finish `draft`.
pub fn fill(env: &Env, source: impl Read, draft: &FolderDraft) -> Result<Summary, NotRead> {
    let content = draft.content();
    let log = audit_folder(content);
    make_folder(&log)?;
    make_folder(&log.join(PUBLIC_KEYS_FOLDER))?;
    let mut pieces = Pieces::new(content);
    let mut put = |part: Part, file: BackupFile| {
        if let Some(piece) = piece_in(&file) {
            pieces.add(piece);
            return Ok(());
        }
        if part == Part::OmittedLog {
            return Ok(());
        }
        // Only names of parts come here.
        let path = content.join(&file.name);
        let name = path.file_name().and_then(|name| name.to_str());
        replace_file(folder_of(&path), name.unwrap_or_default(), &file.content)
    };
    let mut summary = go_through(source, Some(content), &mut put)?;
    if let Some(omitted) = &summary.omitted_log {
        omitted.begin_successor(env, &log, summary.made)?;
    }
    Origin::of(&summary).write(content)?;
    hold::mark_as(content, None)?;
    summary.lacks_local_store = pieces.finish().is_err();
    Ok(summary)
}

/// As [`read`], but also creates the data folder `data` with only the store and the seal.
pub fn unpack(
    source: impl Read,
    data: &Path,
    each: &mut dyn FnMut(Part, BackupFile),
) -> Result<Summary, NotRead> {
    let draft = FolderDraft::begin(data)?;
    let content = draft.content();
    let mut take = |part, file: BackupFile| {
        if part == Part::Seal {
            replace_file(content, &file.name, &file.content)?;
        }
        each(part, file);
        Ok(())
    };
    let summary = go_through(source, Some(content), &mut take)?;
    draft.finish(summary.kind)?;
    Ok(summary)
}

/// Reads a backup to its end. Its store is made in `folder`, if there is one.
fn go_through(
    source: impl Read,
    folder: Option<&Path>,
    each: &mut dyn FnMut(Part, BackupFile) -> io::Result<()>,
) -> Result<Summary, NotRead> {
    let mut reader = BackupReader::open(source)?;
    if Link::read(&mut reader)?.is_some_and(|link| link.content != Content::Backup) {
        return Err(NotRead::JournalFile);
    }
    let mut head = reader.head().clone();
    // The folder is on hold before its store has the marker.
    head.store.version = head.store.version.max(Marker::Restored.version());
    let mut summary = Summary::of(&head).ok_or(NotRead::Strange)?;
    match folder {
        Some(folder) => make_store(folder, &head.store, |put| {
            reader.rows(|row| Ok::<_, NotRead>(put(row)?))
        })?,
        None => reader.rows(|_| Ok::<_, NotRead>(()))?,
    }
    let (mut seals, mut has_segments) = (0_u32, false);
    while let Some(file) = reader.file()? {
        let part = Part::of(&file.name).ok_or(NotRead::Strange)?;
        if part == Part::Seal {
            seals += 1;
            if domain_of(&file.content) != Some(summary.domain) {
                return Err(NotRead::Strange);
            }
        }
        if part == Part::DevKey {
            summary.kind = Kind::Dev;
        }
        if part == Part::OmittedLog {
            summary.omitted_log = Some(OmittedLog::parse(&file.content).ok_or(NotRead::Strange)?);
        }
        has_segments |= matches!(part, Part::Segment(_));
        each(part, file)?;
    }
    match seals {
        1 if !has_segments || summary.omitted_log.is_none() => Ok(summary),
        _ => Err(NotRead::Strange),
    }
}
