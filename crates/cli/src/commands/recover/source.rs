//! Finds and restores what a recovery begins with, and describes it.

use std::io::{BufReader, Read, Write};
use std::path::Path;
use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_backup::contents::Index;
use strongroom_backup::schedule::Target;
use strongroom_backup::{self as backup, Summary};
use strongroom_base::{Env, hex};
use strongroom_store::{FolderDraft, Kind};

use crate::commands::restore::{JournalPoint, target, warn_if_newer};
use crate::operator::Server;
use crate::output::Standard;
use crate::table::printable;
use crate::{Failed, files, object_backup};

/// It is opened as the caller, and read as the server's user.
pub(super) enum Source<'s> {
    Target(Arc<dyn Target>, &'s JournalPoint),
    Backup(&'s Path, files::Input, &'s Server),
}

impl<'s> Source<'s> {
    pub(super) fn find(
        server: &'s Server,
        path: Option<&'s Path>,
        point: &'s JournalPoint,
    ) -> Result<Self, Failed> {
        match path {
            Some(file) if !file.is_dir() && !point.is_given() => {
                Ok(Self::Backup(file, files::open(file)?, server))
            }
            Some(folder) if object_backup::has_parts(folder) => Err(
                "this backup also contains S3 objects\n  use `strongroom restore --objects DIR`"
                    .into(),
            ),
            folder => Ok(Self::Target(target(server, folder, &Env::system())?, point)),
        }
    }

    pub(super) fn fill(self, draft: &FolderDraft) -> Result<Summary, Failed> {
        let summary = match self {
            Self::Target(target, point) => from_target(target, point, draft)?,
            Self::Backup(path, file, server) => {
                from_backup(&path.to_string_lossy(), file.content, draft)
                    .inspect(|summary| warn_if_newer(server, summary))?
            }
        };
        if summary.kind == Kind::Dev {
            return Err(
                "this backup is of a development server\n  use `strongroom restore`".into(),
            );
        }
        writeln!(Standard, "domain     {}", hex::encode(&summary.domain))?;
        writeln!(
            Standard,
            "store      {} records, as of {}",
            summary.records,
            iso8601(summary.made)
        )?;
        Ok(summary)
    }
}

fn from_target(
    target: Arc<dyn Target>,
    point: &JournalPoint,
    draft: &FolderDraft,
) -> Result<Summary, Failed> {
    writeln!(Standard, "target     {target}")?;
    let index = Index::of(&target)?;
    if index.has_journal || point.is_given() {
        let restored = point.fill(target, draft, false)?;
        let extent = if restored.is_at_end {
            "its last"
        } else {
            "without any later changes"
        };
        writeln!(Standard, "base       {}", restored.base)?;
        writeln!(
            Standard,
            "journal    {} up to file {}, {extent}",
            restored.journal, restored.file
        )?;
        return Ok(restored.summary);
    }
    let newest = index.newest_backup(&target)?;
    from_backup(newest.as_str(), target.open(newest)?, draft)
}

fn from_backup(name: &str, source: impl Read, draft: &FolderDraft) -> Result<Summary, Failed> {
    let name = printable(name);
    let summary = backup::fill(&Env::system(), BufReader::new(source), draft)
        .map_err(|error| format!("{name}: {error}"))?;
    writeln!(Standard, "backup     {name}")?;
    writeln!(
        Standard,
        "journal    none, so any later keys and revocations are omitted"
    )?;
    Ok(summary)
}
