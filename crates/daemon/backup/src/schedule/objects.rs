//! The copies of an S3 gateway's folder in a backup target (docs/design/object-copies.md).
//!
//! A copy is a list of pieces, which it shares with the other copies of its folder. Each folder has
//! an archive of its own, so the copies of a new, empty folder displace none of the former one.
//! Every function may block.

mod format;
mod key;
mod pruning;
mod reading;
mod reserve;
mod writing;

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::{Env, hex};
use strongroom_core::failure::Failure;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_key_protocol::command::GetStoreKeys;

pub use format::CopyName;
pub use key::CopyKey;
pub use reading::{FileEntry, StoredCopy, Verified};
pub use writing::Draft;

use super::name::Series;
use super::target::{Files, Target};
use crate::Backups;
use crate::detached::detach;
use crate::disk;
use crate::history::own_history;
use crate::identity::Provenance;
use crate::making::read_domain;
use format::COPIES;

/// The most pieces in an archive. A copy needs memory for the ID of each.
pub(super) const PIECES_MAX: usize = 20_000_000;
/// Begins the name of an archive.
const PREFIX: &str = "objects-";

/// The copies of one folder.
#[derive(Clone)]
pub struct Archive {
    target: Arc<dyn Target>,
    /// `objects-DOMAIN-FOLDER`, with the beginning of the domain's ID and the ID of the folder.
    name: String,
}

/// The scheduled backup that objects are added to.
#[derive(Clone)]
pub struct Plan {
    /// Where it is stored.
    pub target: Arc<dyn Target>,
    /// Its name.
    pub backup: String,
    /// The time between two backups.
    pub interval: Duration,
    keep: usize,
    series: Series,
    data: PathBuf,
    env: Env,
}

/// What a server may do to the copies at present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permit {
    /// It is sealed or on hold, or the copies may be those of another server.
    Nothing,
    /// It may add copies, but has not confirmed that it is the live server.
    Add,
    /// It may also remove old copies.
    AddAndRemove,
}

/// Why a copy was not made.
#[derive(Debug)]
pub enum NotCopied {
    /// The server may no longer write to the target.
    Interrupted,
    /// The gateway's folder cannot be read.
    Source(io::Error),
    /// The target cannot be listed or written.
    Target(io::Error),
    /// The rest of the target's disk is for the journal and the server's backups.
    NoRoom,
    /// The copy was made, but older ones cannot be removed.
    Removal(io::Error),
}

impl Backups {
    /// Returns what this server may do to the copies. Any node may make them, because a folder's
    /// gateway need not run on the leader.
    pub fn object_permit(&self) -> Permit {
        let Some(core) = self.core().filter(|core| core.is_current()) else {
            return Permit::Nothing;
        };
        // A clone of a machine has its own series of backups, but its folder has the original's ID.
        let may_be_clone = core.records.is(Restriction::OtherHistory)
            || (core.records.writes_journal() && self.provenance() >= Provenance::Moved);
        if may_be_clone || !core.may(Activity::RunSchedules) {
            Permit::Nothing
        } else if core.may(Activity::Destroy) {
            Permit::AddAndRemove
        } else {
            Permit::Add
        }
    }

    /// Returns the key of the copies. Keep it only for one attempt, so that it ends with a sealing.
    pub async fn copy_key(&self) -> Result<CopyKey, Failure> {
        let keys = self.site.key_process.call(&GetStoreKeys {}).await?;
        Ok(CopyKey::new(&keys))
    }

    /// Returns the last scheduled backup, unless this server must not change the target now. It
    /// does not use the target.
    pub fn object_plan(&self) -> Option<Plan> {
        let schedule = self.schedule.as_ref()?;
        let core = self.core()?;
        if self.object_permit() == Permit::Nothing {
            return None;
        }
        Some(Plan {
            target: Arc::clone(&schedule.target),
            backup: self.backup_status()?.last?.name,
            interval: schedule.interval,
            keep: schedule.keep,
            series: Series {
                domain: read_domain(&self.site.data).ok()?,
                history: own_history(core.records.journal_keys()).ok()?,
            },
            data: self.site.data.clone(),
            env: self.site.env.clone(),
        })
    }
}

impl Plan {
    /// Starts `work` on a thread that nothing else waits for, because a target or a folder may hang.
    pub fn run<T, F>(self, work: F) -> impl Future<Output = io::Result<T>> + Send
    where
        T: Send + 'static,
        F: FnOnce(&Self) -> T + Send + 'static,
    {
        detach(move || work(&self))
    }

    /// Returns whether the target is on the data folder's disk.
    pub fn shares_data_disk(&self) -> bool {
        self.shares_disk(&self.data)
    }

    /// Returns whether the target is on the disk of `folder`.
    pub fn shares_disk(&self, folder: &Path) -> bool {
        let target = self.target.folder();
        target.is_some_and(|target| disk::is_shared(target, folder))
    }

    /// Returns the archive of the folder with the ID `folder`, unless that is malformed.
    pub fn archive(&self, folder: &str) -> Option<Archive> {
        hex::decode_lower::<16>(folder).map(|_| Archive {
            target: Arc::clone(&self.target),
            name: format!("{}{folder}", prefix(Some(self.series.domain))),
        })
    }

    /// Returns this server's archives.
    pub fn archives(&self) -> io::Result<Vec<Archive>> {
        Archive::list(&self.target, Some(self.series.domain))
    }
}

impl Archive {
    /// Returns the archives in `target`, of `domain` or else of any server.
    pub fn list(target: &Arc<dyn Target>, domain: Option<[u8; 16]>) -> io::Result<Vec<Self>> {
        let mut names = target.journals().names(&prefix(domain))?;
        names.retain(|name| is_archive(name));
        names.sort();
        let archive = |name| Self {
            target: Arc::clone(target),
            name,
        };
        Ok(names.into_iter().map(archive).collect())
    }

    /// Returns the name of its folder or prefix in the target.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns its copies, the oldest first.
    pub fn copies(&self) -> io::Result<Vec<CopyName>> {
        let mut copies = Vec::new();
        self.files()?
            .for_each_file(&self.path(COPIES), &mut |name| {
                copies.extend(CopyName::parse(name));
                check_count(copies.len())
            })?;
        copies.sort();
        Ok(copies)
    }

    /// Returns whether it has any file, even of an incomplete copy.
    pub fn has_files(&self) -> io::Result<bool> {
        let mut has_files = false;
        let listed = self.files()?.for_each_file(&self.name, &mut |file| {
            // A store may list markers of folders.
            has_files = !file.is_empty() && !file.ends_with('/');
            // The rest of the listing is not needed.
            match has_files {
                true => Err(ErrorKind::Interrupted.into()),
                false => Ok(()),
            }
        });
        match has_files {
            true => Ok(true),
            false => listed.map(|()| false),
        }
    }

    fn files(&self) -> io::Result<&dyn Files> {
        self.target.files().ok_or(ErrorKind::Unsupported.into())
    }

    /// Returns the path in the target of the archive's `file`.
    fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.name)
    }
}

fn prefix(domain: Option<[u8; 16]>) -> String {
    match domain {
        Some([a, b, c, d, ..]) => format!("{PREFIX}{}-", hex::encode(&[a, b, c, d])),
        None => PREFIX.to_owned(),
    }
}

fn is_archive(name: &str) -> bool {
    let ids = name
        .strip_prefix(PREFIX)
        .and_then(|ids| ids.split_once('-'));
    ids.is_some_and(|(domain, folder)| {
        hex::decode_lower::<4>(domain).is_some() && hex::decode_lower::<16>(folder).is_some()
    })
}

fn check_count(files: usize) -> io::Result<()> {
    match files > PIECES_MAX {
        true => Err(io::Error::other(format!(
            "the copies have more than {PIECES_MAX} files"
        ))),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests;
