//! Chooses the journal that a restore reads. Nothing here is authenticated, so `resume` compares the
//! restored store with all the others. Only the functions named `read` use the target.

use std::sync::Arc;
use std::{fmt, io};

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::storage::records::lineage::Point;
use strongroom_store::BackupFault;

use super::archive::Archive;
use super::fault::Fault;
use super::file::peek;
use super::follower::Until;
use super::live::LiveRecord;
use crate::link::{Content, Link};
use crate::schedule::name::Series;
use crate::schedule::target::{JOURNAL_PREFIX, Target};
use crate::schedule::unreadable::{SKIPPED_MAX, Unreadable};

/// The last legible file of a journal.
pub(crate) struct JournalEnd {
    pub(crate) archive: Archive,
    pub(crate) time: UnixMillis,
    pub(crate) link: Link,
    /// Whether later files exist, which are damaged or unreadable, and can hide changes.
    has_bad_end: bool,
}

/// The name of a journal, with its end or with why that is unknown.
type Listed = (String, Result<JournalEnd, String>);

impl JournalEnd {
    /// Identifies the journal `name` by its last file that belongs there. Returns `None` if it has no file.
    pub(crate) fn read(target: &Arc<dyn Target>, name: &str) -> io::Result<Option<Self>> {
        let (numbers, mut skipped) = (target.journals().numbers(name, 1)?, Vec::new());
        if numbers.is_empty() {
            return Ok(None);
        }
        for &number in numbers.iter().rev() {
            let (summary, link) = match target.journals().read(name, number)?.map(peek) {
                Some(Ok((summary, Some(link)))) => (summary, link),
                Some(Err(BackupFault::Read(error))) => {
                    if Unreadable::of(&error).is_none() || skipped.len() == SKIPPED_MAX {
                        return Err(error);
                    }
                    skipped.push(error);
                    continue;
                }
                _ => continue,
            };
            let series = Series {
                domain: summary.domain,
                history: link.history.map(HistoryId),
            };
            let archive = Archive::new(target, series);
            if archive.name == name {
                return Ok(Some(Self {
                    archive,
                    time: summary.made,
                    link,
                    has_bad_end: numbers.last() != Some(&number),
                }));
            }
        }
        Err(skipped
            .pop()
            .unwrap_or_else(|| io::Error::other("each is damaged or foreign")))
    }

    /// Returns the journals that have files, by domain and then the oldest first.
    pub(crate) fn read_all(target: &Arc<dyn Target>) -> io::Result<Vec<Listed>> {
        let mut names = target.journals().names(JOURNAL_PREFIX)?;
        // An archive such as journal-1a2b3c4d.tar is no journal.
        names.retain(|name| !name.contains('.'));
        names.sort();
        let explain = |error| format!("has no legible file: {error}; {}", target.remedy(&error));
        Ok(Vec::from_iter(names.into_iter().filter_map(|name| {
            let end = Self::read(target, &name).map_err(explain).transpose()?;
            Some((name, end))
        })))
    }

    fn start(&self) -> UnixMillis {
        HistoryId(self.archive.id()).start()
    }

    /// Returns whether it has adopted or discarded the last change of each other journal, itself or
    /// through one that it succeeds.
    fn succeeds_all(&self, journals: &[&Listed]) -> bool {
        let mut settled = Vec::from_iter(self.link.settled_changes());
        let mut others = journals
            .iter()
            .rev()
            .filter(|(name, _)| *name != self.archive.name);
        others.all(|(_, other)| {
            let earlier = other
                .as_ref()
                .ok()
                .filter(|other| self.succeeds(other, &settled));
            settled.extend(
                earlier
                    .iter()
                    .flat_map(|other| other.link.settled_changes()),
            );
            earlier.is_some()
        })
    }

    fn succeeds(&self, other: &Self, settled: &[Point]) -> bool {
        let is_settled = match other.link.change {
            Some(change) => settled
                .iter()
                .any(|point| point.span == change.span && point.progress.reaches(change.progress)),
            // Older files name no change.
            None => other.archive.id() < self.archive.id(),
        };
        other.link.content == Content::End
            || (other.archive.series.domain == self.archive.series.domain
                && is_settled
                && !other.has_bad_end)
    }
}

/// The journals of a target, with the record of their domain.
pub(crate) struct Candidates {
    journals: Vec<Listed>,
    record: Result<Option<LiveRecord>, Fault>,
    /// The histories of that domain that have no journal, the oldest first.
    unjournaled: Vec<Archive>,
    /// Whether the recorded one of them, or else the last, made its backups with the journal off.
    is_journal_off: bool,
}

/// Why no journal was chosen.
pub(crate) enum Undecided {
    /// No journal has a legible file.
    Illegible,
    /// The named journal is absent or illegible.
    Unknown,
    /// The record cannot be read, for this cause.
    BadRecord(String),
    /// The target lacks the journal with this name, which is live or later.
    Lacks(String),
    /// Two servers went on side by side, or that cannot be ruled out.
    Contested,
    /// A file's number does not say which journal is meant.
    AmbiguousNumber,
}

impl Candidates {
    /// Reads the journals whose names begin with `prefix`.
    pub(crate) fn read(target: &Arc<dyn Target>, prefix: &str) -> io::Result<Self> {
        let mut journals = JournalEnd::read_all(target)?;
        journals.retain(|(name, _)| name.starts_with(prefix));
        let newest = journals
            .iter()
            .flat_map(|(_, end)| end)
            .max_by_key(|end| end.link.content != Content::End);
        let (mut record, mut unjournaled) = (Ok(None), Vec::new());
        if let Some(end) = newest {
            record = LiveRecord::read(&end.archive, None);
            for other in end.archive.others()? {
                if journals.iter().all(|(name, _)| *name != other.name) && other.has_files()? {
                    unjournaled.push(other);
                }
            }
            if let (Ok(found), Some((_, Ok(last)))) = (&mut record, journals.last())
                && found.clone().unwrap_or_default().is_awaited_by(&last.link)
            {
                found.get_or_insert_default().live = last.archive.id();
            }
        }
        let live = record.iter().flatten().next().map(|record| record.live);
        let is_live = |other: &&Archive| live.is_none_or(|id| id == other.id());
        let is_journal_off = match unjournaled.iter().rfind(is_live) {
            Some(live) => !live.backups()?.is_empty() && live.newest_base()?.is_none(),
            None => false,
        };
        Ok(Self {
            journals,
            record,
            unjournaled,
            is_journal_off,
        })
    }

    /// Returns the names of the journals that copies have written.
    pub(crate) fn copies(&self) -> Vec<String> {
        let Some((Ok(Some(record)), end)) = Some(&self.record).zip(self.legible().next()) else {
            return Vec::new();
        };
        let names = record.copies.iter().map(|id| end.archive.of_id(*id).name);
        names
            .filter(|name| self.journals.iter().any(|(listed, _)| listed == name))
            .collect()
    }

    /// Returns the `named` journal. By default, that is the live one, or the one before it that was
    /// written at the requested time. Returns `None` if the live history has only backups.
    pub(crate) fn choose(
        &self,
        named: Option<&str>,
        until: Until,
    ) -> Result<Option<Archive>, Undecided> {
        if self.journals.is_empty() {
            return Ok(None);
        }
        if let Some(name) = named {
            let name = name.trim_end_matches('/');
            let found =
                self.legible()
                    .find_map(|JournalEnd { archive, .. }| match archive.name == name {
                        true => Some(archive.clone()),
                        false => archive.held_named(name),
                    });
            return found.ok_or(Undecided::Unknown).map(Some);
        }
        let Some(live) = self.live()? else {
            return Ok(None);
        };
        let copies = self.copies();
        let mut earlier = self.legible().filter(|end| {
            end.archive.series.domain == live.archive.series.domain
                && end.archive.id() < live.archive.id()
                && !copies.contains(&end.archive.name)
        });
        let in_force = match until {
            Until::Time(time) if time < live.start() => earlier.rfind(|end| end.start() <= time),
            Until::File(_) if earlier.any(|end| end.link.content != Content::End) => {
                return Err(Undecided::AmbiguousNumber);
            }
            _ => None,
        };
        Ok(Some(in_force.unwrap_or(live).archive.clone()))
    }

    fn live(&self) -> Result<Option<&JournalEnd>, Undecided> {
        let any = &self
            .legible()
            .next_back()
            .ok_or(Undecided::Illegible)?
            .archive;
        let record = self
            .record
            .as_ref()
            .map_err(|fault| Undecided::BadRecord(fault.to_string()))?;
        let has_journal =
            |archive: &Archive| self.journals.iter().any(|(name, _)| *name == archive.name);
        if record
            .as_ref()
            .is_some_and(|record| record.contested_by.is_some())
        {
            return Err(Undecided::Contested);
        }
        if record.is_none()
            && self.journals.len() > 1
            && self
                .legible()
                .any(|end| end.link.history.and(end.link.home).is_some())
        {
            return Err(Undecided::BadRecord(format!(
                "{} is missing",
                any.beside("live").name
            )));
        }
        let recorded = record.as_ref().map(|record| any.of_id(record.live));
        if let Some(live) = recorded.as_ref().filter(|live| !has_journal(live)) {
            return match self.is_journal_off {
                true => Ok(None),
                false => Err(Undecided::Lacks(live.name.clone())),
            };
        }
        let copies = self.copies();
        let rivals = Vec::from_iter(
            self.journals
                .iter()
                .filter(|(name, _)| !copies.contains(name)),
        );
        let is_recorded = |end: &JournalEnd| {
            recorded
                .as_ref()
                .is_none_or(|live| live.name == end.archive.name)
        };
        // A promoted standby was lost before its first file.
        if let Some((_, Ok(last))) = rivals.last()
            && last.link.content == Content::End
            && is_recorded(last)
            && self
                .unjournaled
                .iter()
                .all(|it| it.id() < last.archive.id())
        {
            return Ok(Some(last));
        }
        // A version without the record contests it by discarding the changes of the live history.
        let mut complete = rivals.iter().flat_map(|(_, end)| end).filter(|end| {
            end.link.content != Content::End
                && (is_recorded(end) || end.link.home.is_none())
                && end.succeeds_all(&rivals)
        });
        let first = complete.next().filter(|end| is_recorded(end));
        let (Some(live), None) = (first, complete.next()) else {
            return Err(Undecided::Contested);
        };
        let is_successor = |later: &&Archive| {
            later.id() > live.archive.id()
                && record
                    .as_ref()
                    .is_none_or(|record| !record.copies.contains(&later.id()))
        };
        match self.unjournaled.iter().rfind(is_successor) {
            Some(_) if self.is_journal_off => Ok(None),
            Some(later) => Err(Undecided::Lacks(later.name.clone())),
            None => Ok(Some(live)),
        }
    }

    fn legible(&self) -> impl DoubleEndedIterator<Item = &JournalEnd> {
        self.journals.iter().flat_map(|(_, end)| end)
    }
}

/// One line for each journal.
impl fmt::Display for Candidates {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let copies = self.copies();
        self.journals.iter().try_for_each(|(name, end)| {
            let role = if copies.contains(name) {
                ", written by a copy"
            } else {
                ""
            };
            write!(out, "{}{role}", describe(name, end))
        })
    }
}

fn describe(name: &str, end: &Result<JournalEnd, String>) -> String {
    match end {
        Ok(end) if end.has_bad_end => format!(
            "\n  {name}  up to {}; its files after number {} are unusable (`strongroom backup \
             list` says why); repair them, or move them out of the target to give up their changes",
            iso8601(end.time),
            end.link.number
        ),
        Ok(end) if end.link.content == Content::End => {
            format!("\n  {name}  ended by a promotion at {}", iso8601(end.time))
        }
        Ok(end) => format!("\n  {name}  up to {}", iso8601(end.time)),
        Err(cause) => format!("\n  {}  {cause}", name.escape_debug()),
    }
}
