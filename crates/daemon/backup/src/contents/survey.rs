//! Reads the files of one history, and finds the points that a restore can reach. Everything here blocks.

use std::collections::BTreeMap;
use std::io::Read;

use strongroom_base::UnixMillis;
use strongroom_key_protocol::anchor::Position;

use super::pace::{Pace, Paced};
use crate::journal::archive::Archive;
use crate::journal::fault::{Fault, Flaw};
use crate::journal::file::{JournalFile, peek};
use crate::link::Content;
use crate::reading::NotRead;
use crate::schedule::{Name, series};

/// How often a survey begins, because retention can remove the files that it has listed.
const ATTEMPTS_MAX: usize = 3;

/// The files to read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// All of them.
    Everything,
    /// The journal, and only the beginning of each backup.
    Journal,
    /// Those that a restore to the end would read.
    LatestChain,
    /// The newest sound backup.
    LatestBackup,
}

/// A journal file, by its number and time.
pub(crate) type Mark = (u64, UnixMillis);

/// The result of reading a history.
#[derive(Default)]
pub(crate) struct Survey {
    /// The sound backups, the newest first.
    pub(crate) backups: Vec<Name>,
    /// The first and last file of each run that can be restored.
    pub(crate) ranges: Vec<(Mark, Mark)>,
    /// The last file of the last run.
    pub(crate) last: Option<JournalFile>,
    /// The highest number in the journal's folder, or 0.
    pub(crate) listed: u64,
    /// Whether a promotion has ended the journal.
    pub(crate) is_ended: bool,
    pub(crate) faults: Vec<Fault>,
    pub(crate) files_read: u64,
    pub(crate) bytes_read: u64,
    pace: Option<Pace>,
}

/// The snapshots of sound backups, by the journal file that they name.
type Bases = BTreeMap<u64, Position>;

impl Survey {
    /// Reads only the beginning of the `verified` backup. Fails only if the target cannot be read.
    /// `pace` applies until the first fault.
    pub(crate) fn of(
        archive: &Archive,
        scope: Scope,
        verified: Option<&str>,
        mut pace: Option<Pace>,
    ) -> Result<Self, Fault> {
        let (mut backups, mut attempts) = (archive.backups().map_err(Fault::Target)?, 1);
        loop {
            let survey = Self::read(archive, &backups, scope, verified, pace.take());
            if attempts == ATTEMPTS_MAX
                || survey.as_ref().is_ok_and(|found| found.faults.is_empty())
            {
                return survey;
            }
            let current = archive.backups().map_err(Fault::Target)?;
            if current == backups {
                return survey;
            }
            (backups, attempts) = (current, attempts + 1);
        }
    }

    /// Returns the latest time that can be restored.
    pub(crate) fn reach(&self) -> Option<UnixMillis> {
        let journal = self.last.as_ref().map(|file| file.summary.made);
        journal.max(self.backups.first().map(Name::time))
    }

    fn read(
        archive: &Archive,
        backups: &[Name],
        scope: Scope,
        verified: Option<&str>,
        pace: Option<Pace>,
    ) -> Result<Self, Fault> {
        let mut survey = Self {
            pace,
            ..Self::default()
        };
        let mut bases = Bases::new();
        for name in backups.iter().rev() {
            let read = Self::base_of(archive, name).and_then(|base| {
                if scope != Scope::Journal && verified != Some(name.as_str()) {
                    survey.verify(archive, name)?;
                }
                Ok(base)
            });
            let Some(base) = survey.unless_flawed(read)? else {
                continue;
            };
            survey.backups.push(name.clone());
            bases.extend(base);
            if scope == Scope::LatestBackup || (scope == Scope::LatestChain && base.is_some()) {
                break;
            }
        }
        let first = match scope {
            Scope::LatestBackup => return Ok(survey),
            Scope::LatestChain => bases.keys().next().copied().unwrap_or(1),
            Scope::Everything | Scope::Journal => 1,
        };
        survey.read_journal(archive, first, &bases, scope)?;
        Ok(survey)
    }

    /// Returns the journal file that a backup names, with their snapshot.
    fn base_of(archive: &Archive, name: &Name) -> Result<Option<(u64, Position)>, Fault> {
        let source = archive.target.open(name).map_err(Fault::Target)?;
        let (summary, link) = peek(source).map_err(|fault| Fault::of_file(name.as_str(), fault))?;
        if !name.describes(&summary) {
            return Err(Fault::File(name.as_str().to_owned(), Flaw::Foreign));
        }
        Ok(link.map(|link| (link.number, summary.position)))
    }

    fn verify(&mut self, archive: &Archive, name: &Name) -> Result<(), Fault> {
        let source = archive.target.open(name).map_err(Fault::Target)?;
        self.counting(source, |source| series::verify(name, source))
            .map_err(|error| match error {
                NotRead::Backup(fault) => Fault::of_file(name.as_str(), fault),
                _ => Fault::File(name.as_str().to_owned(), Flaw::Damaged),
            })
    }

    fn read_journal(
        &mut self,
        archive: &Archive,
        first: u64,
        bases: &Bases,
        scope: Scope,
    ) -> Result<(), Fault> {
        let numbers = archive.numbers(first)?;
        // Retention removes a backup before the files that follow it.
        let first_needed = bases.keys().next().copied().unwrap_or(0);
        let mut read_ahead = archive.reader();
        for &number in &numbers {
            let opened = match scope {
                // The server's own check must not compete with its writer.
                Scope::LatestChain => archive.open(number),
                _ => read_ahead(number),
            };
            let read = opened
                .and_then(|source| self.counting(source, |source| archive.check(number, source)));
            let follows_gap = std::mem::replace(&mut self.listed, number) + 1 != number;
            if number < first_needed && matches!(read, Err(Fault::File(_, Flaw::Missing))) {
                continue;
            }
            let Some(file) = self.unless_flawed(read)? else {
                continue;
            };
            let previous = self
                .last
                .as_ref()
                .filter(|last| last.link.number + 1 == number);
            let is_base = file.link.content == Content::Full
                || bases.get(&number) == Some(&file.summary.position);
            if file.link.content == Content::End {
                self.is_ended = true;
            } else if is_base
                || previous.is_some_and(|last| Some(last.id.digest) == file.link.previous)
            {
                self.extend(file);
            } else if previous.is_some() || bases.contains_key(&number) {
                self.faults.push(archive.flawed(number, Flaw::Disconnected));
            } else if follows_gap && number > first_needed && !bases.contains_key(&(number - 1)) {
                self.faults.push(archive.flawed(number - 1, Flaw::Missing));
            }
        }
        let unlisted = bases
            .keys()
            .filter(|number| numbers.binary_search(number).is_err());
        self.faults
            .extend(unlisted.map(|number| archive.flawed(*number, Flaw::Missing)));
        Ok(())
    }

    fn extend(&mut self, file: JournalFile) {
        let mark = (file.link.number, file.summary.made);
        match self.ranges.last_mut() {
            Some((_, last)) if last.0 + 1 == mark.0 => *last = mark,
            _ => self.ranges.push((mark, mark)),
        }
        self.last = Some(file);
    }

    /// Notes the fault of one file, and passes on that of the target.
    fn unless_flawed<T>(&mut self, read: Result<T, Fault>) -> Result<Option<T>, Fault> {
        match read {
            Err(fault @ Fault::File(..)) => {
                self.faults.push(fault);
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    fn counting<T>(&mut self, source: impl Read, read: impl FnOnce(&mut dyn Read) -> T) -> T {
        let pace = self.pace.as_mut().filter(|_| self.faults.is_empty());
        let mut source = Paced { source, pace }.take(u64::MAX);
        let result = read(&mut source);
        self.files_read += 1;
        self.bytes_read += u64::MAX - source.limit();
        result
    }
}
