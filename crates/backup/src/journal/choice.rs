//! Chooses the journal that a restore reads. Nothing here is authenticated, so `resume` compares the
//! restored store with all the others.

use std::io;
use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::storage::records::lineage::Point;
use strongroom_store::BackupFault;

use super::archive::Archive;
use super::file::peek;
use super::follower::Until;
use super::restoring::{Request, unreadable};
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
    fn succeeds_all(&self, journals: &[Listed]) -> bool {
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
        let is_settled = match self.link.change.and(other.link.change) {
            Some(change) => settled
                .iter()
                .any(|point| point.span == change.span && point.progress.reaches(change.progress)),
            // The files of earlier programs name no change, which leaves only their times.
            None => other.time.seconds() <= self.start().seconds(),
        };
        other.link.content == Content::End
            || (other.archive.series.domain == self.archive.series.domain
                && is_settled
                && !other.has_bad_end)
    }
}

/// Returns the named journal. By default, that is the newest if it succeeds all others, or the one
/// before it that was written at the requested time. Returns `None` if the newest history has none.
pub(crate) fn choose(request: &Request<'_>) -> Result<Option<Archive>, String> {
    let target = &request.target;
    let failed = |error| unreadable(&**target, &error);
    let journals = JournalEnd::read_all(target).map_err(failed)?;
    if journals.is_empty() {
        return Ok(None);
    }
    let listing = String::from_iter(journals.iter().map(|(name, end)| describe(name, end)));
    let undecided = || {
        format!(
            "choose a usable journal of {target} with --journal NAME, or restore one backup file:{listing}"
        )
    };
    let mut legible = journals.iter().filter_map(|(_, end)| end.as_ref().ok());
    if let Some(wanted) = request.journal {
        let named = legible.find(|end| end.archive.name == wanted.trim_end_matches('/'));
        return named
            .map(|end| Some(end.archive.clone()))
            .ok_or_else(undecided);
    }
    if legible.clone().next().is_none() {
        return Err(format!(
            "no journal of {target} can be read:{listing}\n  only if that cannot be repaired, \
             restore one backup file, which lacks all later keys"
        ));
    }
    let newest = legible
        .clone()
        .rfind(|end| end.link.content != Content::End)
        .filter(|newest| newest.succeeds_all(&journals))
        .ok_or_else(|| {
            format!(
                "no journal is known to continue all others\n  {}",
                undecided()
            )
        })?;
    let later = newest.archive.successors().map_err(failed)?.pop();
    if let Some(later) = &later
        && request.until == Until::End
        && newest.time.seconds() <= HistoryId(later.id()).start().seconds()
        && !later.backups().map_err(failed)?.is_empty()
        && later.newest_base().map_err(failed)?.is_none()
    {
        return Ok(None);
    }
    if let Some(history) = later.and_then(|later| later.series.history) {
        return Err(format!(
            "{target} also has the later history {history}, but not its journal; finish the copy \
             if it had one, restore one of its backup files, or choose with --journal \
             NAME:{listing}"
        ));
    }
    let in_force = match request.until {
        Until::Time(time) => legible.rfind(|end| {
            end.archive.series.domain == newest.archive.series.domain && end.start() <= time
        }),
        Until::File(_)
            if legible
                .filter(|end| end.link.content != Content::End)
                .count()
                > 1 =>
        {
            return Err(format!(
                "each journal of {target} has its own numbers; add --journal NAME:{listing}"
            ));
        }
        Until::End | Until::File(_) => None,
    };
    Ok(Some(in_force.unwrap_or(newest).archive.clone()))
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
