//! Describes what a backup target, or a copy of it, can restore. It needs no secret, so nothing is
//! authenticated. Errors are texts with their remedy.

mod checker;
mod pace;
mod survey;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use serde::Serialize;
use strongroom_aws::time::iso8601;
use strongroom_base::history::HistoryId;
use strongroom_base::{UnixMillis, hex};
use strongroom_store::BackupFault;

pub(crate) use checker::{Advice, ReadBack};
pub use checker::{Checker, Restorable};
pub use survey::Scope;

use crate::journal::archive::Archive;
use crate::journal::choice::{Candidates, JournalEnd, Undecided};
use crate::journal::doubt::{self, Doubt};
use crate::journal::fault::Fault;
use crate::journal::file::peek;
use crate::journal::follower::Until;
use crate::journal::live::LiveRecord;
use crate::journal::relocation;
use crate::journal::restoring::unreadable;
use crate::schedule::target::JOURNAL_PREFIX;
use crate::schedule::unreadable::Unreadable;
use crate::schedule::{Name, Series, Target};
use survey::Survey;

const CONTESTED: &str = "no journal is known to continue all others, so a recovery needs --journal";

/// The contents of a target.
#[derive(Serialize)]
pub struct Contents {
    /// Its folder or bucket.
    pub target: String,
    /// Its histories, by domain and then the oldest first.
    pub histories: Vec<History>,
    /// The files that are missing or unusable, and why no history is live.
    pub faults: Vec<String>,
}

/// The backups and the journal of one history. Times are in ISO 8601.
#[derive(Serialize)]
pub struct History {
    /// The ID of its domain.
    pub domain: String,
    /// Its ID; absent for the first history.
    pub id: Option<String>,
    /// The name of its journal, if that has files.
    pub journal: Option<String>,
    /// Its usable backups, the oldest first.
    pub backups: Vec<StoredBackup>,
    /// The periods in which any second can be restored.
    pub restorable: Vec<Period>,
    /// The folder in which a server on hold has continued its journal.
    pub held: Option<Held>,
    /// Whether a recovery takes its journal by default.
    pub is_live: bool,
    /// Whether a copy of the server wrote it.
    pub is_copy: bool,
    /// Why its journal may lack keys.
    pub doubts: Vec<Doubt>,
    /// Whether a promotion has ended it.
    pub is_ended: bool,
    /// The target in which it continues.
    pub moved_to: Option<String>,
    /// The latest time that can be restored.
    #[serde(skip)]
    pub reach: Option<UnixMillis>,
    /// The time of the last file of its journal.
    #[serde(skip)]
    pub journal_end: Option<UnixMillis>,
}

/// The files that a server on hold has written after the end of a journal.
#[derive(Serialize)]
pub struct Held {
    /// The name of their folder.
    pub name: String,
    /// The periods in which any second can be restored.
    pub restorable: Vec<Period>,
}

/// A scheduled backup.
#[derive(Serialize)]
pub struct StoredBackup {
    /// The name of its file or object.
    pub name: String,
    /// When it was made.
    pub time: String,
}

/// A run of journal files that follow a backup or a full file.
#[derive(Serialize)]
pub struct Period {
    /// The time of the first.
    pub from: String,
    /// The time of the last.
    pub to: String,
    /// The number of the first.
    pub first_file: u64,
    /// The number of the last.
    pub last_file: u64,
}

/// The names in a target.
#[derive(Default)]
pub struct Index {
    /// The scheduled backups, by domain and history, and then the oldest first.
    pub backups: Vec<Name>,
    /// Describes the backups and journals of which not even the domain can be read.
    illegible: Vec<String>,
    series: BTreeSet<Series>,
}

/// Returns whether `target` has a scheduled backup or a journal, even an illegible one. Blocks.
pub fn has_history(target: &dyn Target) -> io::Result<bool> {
    let journals = target.journals();
    let backups = journals.names("strongroom-")?;
    Ok(backups.iter().any(|name| name.ends_with(".backup")) || has_journal(target)?)
}

/// Returns whether `target` has the journal of any server. Blocks.
pub fn has_journal(target: &dyn Target) -> io::Result<bool> {
    Ok(!target.journals().names(JOURNAL_PREFIX)?.is_empty())
}

impl Index {
    /// Lists `target`. Blocks.
    pub fn of(target: &Arc<dyn Target>) -> Result<Self, String> {
        Self::read(target).map_err(|error| unreadable(&**target, &error))
    }

    /// Returns the domain of each history.
    pub fn domains(&self) -> Vec<[u8; 16]> {
        self.series.iter().map(|series| series.domain).collect()
    }

    /// Returns the backup to restore from a `target` without a journal, unless that is in doubt. Blocks.
    pub fn newest_backup(&self, target: &Arc<dyn Target>) -> Result<&Name, String> {
        // Without a sound record, the backups of a copy compete with those of its original.
        let copies = self.backups.last().and_then(|any| {
            let record = LiveRecord::read(&Archive::new(target, *any.series()), None);
            Some(record.ok()??.copies)
        });
        let copies = copies.unwrap_or_default();
        let mut backups = self
            .backups
            .iter()
            .filter(|name| !copies.contains(&name.series().history.map_or([0; 8], |id| id.0)));
        let Some(newest) = backups.next_back() else {
            return Err(format!(
                "{target} has no usable backup and no journal\n  mount its disk, check the \
                 folder or prefix in [backup], or name a copy or one backup file"
            ));
        };
        let start = newest.series().history.map(HistoryId::start);
        let competes = |other: &Name| {
            other.series() != newest.series()
                && (other.domain() != newest.domain() || Some(other.time()) > start)
        };
        if backups.any(competes) || !self.illegible.is_empty() {
            return Err(format!(
                "{target} may have the backups of several servers\n  name one backup file; \
                 `strongroom backup list` shows them"
            ));
        }
        let archive = Archive::new(target, *newest.series());
        match archive
            .file_of(newest)
            .map_err(|error| unreadable(&**target, &error))?
        {
            Some(_) => Err(format!(
                "{target} lacks {}, which has the keys after its backups\n  finish the copy, or \
                 name the file {} and lose them",
                archive.name,
                newest.as_str()
            )),
            None => Ok(newest),
        }
    }

    fn read(target: &Arc<dyn Target>) -> io::Result<Self> {
        let mut index = Self::default();
        for (name, end) in JournalEnd::read_all(target)? {
            match end {
                Ok(end) => index.series.extend([end.archive.series]),
                Err(cause) => index.illegible.push(format!("{name} {cause}")),
            }
        }
        let mut names = target.journals().names("strongroom-")?;
        names.retain(|text| text.ends_with(".backup"));
        let mut illegible = BTreeSet::new();
        for text in &names {
            if index.parse(text).is_some() {
                continue;
            }
            let name = Name::unchecked(text);
            match peek(target.open(&name)?) {
                Ok((summary, _)) => {
                    let series = Series {
                        domain: summary.domain,
                        ..*name.series()
                    };
                    index
                        .series
                        .extend(Name::parse(&series, text).map(|_| series));
                }
                Err(BackupFault::Read(error)) if Unreadable::of(&error).is_none() => {
                    return Err(error);
                }
                Err(_) => illegible.extend([text.clone()]),
            }
        }
        illegible.retain(|text| index.parse(text).is_none());
        index.illegible.extend(
            illegible
                .iter()
                .map(|name| format!("{name} is not legible")),
        );
        index.backups = names.iter().filter_map(|text| index.parse(text)).collect();
        index
            .backups
            .sort_by_key(|name| (*name.series(), name.number()));
        Ok(index)
    }

    fn parse(&self, text: &str) -> Option<Name> {
        self.series
            .iter()
            .find_map(|series| Name::parse(series, text))
    }
}

impl Contents {
    /// Reads `target`. Blocks.
    pub fn of(target: &Arc<dyn Target>, scope: Scope) -> Result<Self, String> {
        let index = Index::of(target)?;
        let mut contents = Self {
            target: target.to_string(),
            histories: Vec::new(),
            faults: index.illegible,
        };
        for &series in &index.series {
            // One history must not hide the others.
            let archive = Archive::new(target, series);
            if let Err(fault) = contents.add(&archive, scope) {
                let (name, remedy) = (&archive.name, fault.remedy(&**target));
                contents.faults.push(format!(
                    "the history of {name} cannot be read: {fault}; {remedy}"
                ));
            }
        }
        for domain in BTreeSet::from_iter(index.series.iter().map(|series| series.domain)) {
            let first = Archive::new(
                target,
                Series {
                    domain,
                    history: None,
                },
            );
            let candidates = Candidates::read(target, &first.name);
            contents.add_roles(&candidates.map_err(|error| unreadable(&**target, &error))?);
        }
        Ok(contents)
    }

    /// Fails if it has faults.
    pub fn check(&self) -> Result<(), &'static str> {
        if self.faults.iter().any(|fault| fault != CONTESTED) {
            return Err(
                "files are missing or unusable, so only the listed times can be restored\n  put \
                 good copies back, or finish the copy",
            );
        }
        match self.faults.is_empty() {
            true => Ok(()),
            false => Err(
                "two servers may have gone on side by side, and nobody has chosen one\n  stop the \
                 server that should not go on; on the other, run 'strongroom resume --dry-run', and \
                 choose with --keep",
            ),
        }
    }

    fn add_roles(&mut self, candidates: &Candidates) {
        let (live, copies) = (candidates.choose(None, Until::End), candidates.copies());
        for history in &mut self.histories {
            if let Some(name) = &history.journal {
                history.is_live |= matches!(&live, Ok(Some(live)) if live.name == *name);
                history.is_copy |= copies.contains(name);
            }
        }
        match live {
            Err(Undecided::BadRecord(cause)) => self.faults.push(cause),
            Err(Undecided::Lacks(name)) => self.faults.push(format!("{name} is missing")),
            Err(Undecided::Contested) => self.faults.push(CONTESTED.to_owned()),
            _ => {}
        }
    }

    fn add(&mut self, archive: &Archive, scope: Scope) -> Result<(), Fault> {
        let survey = Survey::of(archive, scope, None, None)?;
        let backups = survey.backups.iter().rev().map(|name| StoredBackup {
            name: name.as_str().to_owned(),
            time: iso8601(name.time()),
        });
        // A forced promotion ends a journal without them.
        let ended = survey.last.as_ref().filter(|_| survey.is_ended);
        let held = match archive.held_after(ended.map_or(survey.listed, |it| it.link.number))? {
            Some(folder) => Some((Survey::of(&folder, scope, None, None)?, folder)),
            None => None,
        };
        // A recovery ends there.
        let (end, last_folder) = match &held {
            Some((held, folder)) if held.last.is_some() && !survey.is_ended => (held, folder),
            _ => (&survey, archive),
        };
        self.histories.push(History {
            domain: hex::encode(&archive.series.domain),
            id: archive.series.history.map(|history| history.to_string()),
            journal: (survey.listed > 0).then(|| archive.name.clone()),
            backups: backups.collect(),
            restorable: list_periods(&survey),
            held: held.as_ref().map(|(held, folder)| Held {
                name: folder.name.clone(),
                restorable: list_periods(held),
            }),
            is_live: false,
            is_copy: false,
            doubts: match &end.last {
                Some(file) => doubt::read(last_folder, &file.link, file.summary.made, None)?,
                None => Vec::new(),
            },
            is_ended: survey.is_ended,
            moved_to: relocation::new_target(archive, survey.listed)?,
            reach: end.reach(),
            journal_end: end.last.as_ref().map(|file| file.summary.made),
        });
        let held_faults = held.iter().flat_map(|(held, _)| &held.faults);
        let faults = survey.faults.iter().chain(held_faults);
        self.faults.extend(faults.map(Fault::to_string));
        Ok(())
    }
}

fn list_periods(survey: &Survey) -> Vec<Period> {
    let describe = |&((first_file, from), (last_file, to))| Period {
        from: iso8601(from),
        to: iso8601(to),
        first_file,
        last_file,
    };
    survey.ranges.iter().map(describe).collect()
}
