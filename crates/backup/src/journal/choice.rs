//! Chooses the journal that a restore reads. Nothing here is authenticated, so `resume` compares the
//! restored store with all the others.

use std::io;
use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_store::BackupFault;

use super::archive::Archive;
use super::file::peek;
use super::follower::Until;
use super::restoring::{Request, unreadable};
use crate::link::{Content, Link};
use crate::schedule::name::Series;
use crate::schedule::target::{JOURNAL_PREFIX, Target};
use crate::schedule::unreadable::Unreadable;

/// The last legible file of a journal.
pub(crate) struct JournalEnd {
    pub(crate) archive: Archive,
    pub(crate) time: UnixMillis,
    pub(crate) link: Link,
}

impl JournalEnd {
    /// Identifies the journal `name` by its last file that belongs there.
    pub(crate) fn read(target: &Arc<dyn Target>, name: &str) -> io::Result<Option<Self>> {
        for number in target.journals().numbers(name, 1)?.into_iter().rev() {
            let (summary, link) = match target.journals().read(name, number)?.map(peek) {
                Some(Ok((summary, Some(link)))) => (summary, link),
                // A file that cannot be read may be intact, so no earlier one stands in for it.
                Some(Err(BackupFault::Read(error))) => return Err(error),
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
                }));
            }
        }
        Ok(None)
    }

    /// Returns the journals that have files, by domain and then the oldest first.
    pub(crate) fn read_all(target: &Arc<dyn Target>) -> io::Result<Vec<(String, Option<Self>)>> {
        let mut names = target.journals().names(JOURNAL_PREFIX)?;
        // An archive such as journal-1a2b3c4d.tar is no journal.
        names.retain(|name| !name.contains('.'));
        names.sort();
        let (mut journals, mut last_error) = (Vec::new(), None);
        for name in names {
            let end = match Self::read(target, &name) {
                // An archived history must not hide the others.
                Err(error) if Unreadable::of(&error).is_some() => {
                    last_error = Some(error);
                    None
                }
                end => end?,
            };
            if end.is_some() || !target.journals().numbers(&name, 1)?.is_empty() {
                journals.push((name, end));
            }
        }
        last_error
            .filter(|_| journals.iter().all(|(_, end)| end.is_none()))
            .map_or(Ok(journals), Err)
    }

    fn start(&self) -> UnixMillis {
        HistoryId(self.archive.id()).start()
    }

    /// Returns whether `other` had ended when this history began. Resuming has then adopted its
    /// changes, or an operator has discarded them.
    fn succeeds(&self, other: &Self) -> bool {
        other.link.content == Content::End
            || (other.archive.series.domain == self.archive.series.domain
                && other.time.seconds() <= self.start().seconds())
    }
}

/// Returns the named journal. By default, that is the newest if it succeeds all others, or the one
/// before it that was written at the requested time.
pub(crate) fn choose(request: &Request<'_>) -> Result<Archive, String> {
    let target = &request.target;
    let failed = |error| unreadable(&**target, &error);
    let journals = JournalEnd::read_all(target).map_err(failed)?;
    if journals.is_empty() {
        return Err(format!(
            "{target} has no journal\n  name the folder that holds the backups, or restore one \
             backup file without --until"
        ));
    }
    let listing = String::from_iter(
        journals
            .iter()
            .map(|(name, end)| describe(name, end.as_ref())),
    );
    let undecided = || {
        format!(
            "choose a usable journal of {target} with --journal NAME, or restore one backup file:{listing}"
        )
    };
    let mut legible = journals.iter().filter_map(|(_, end)| end.as_ref());
    if let Some(wanted) = request.journal {
        let named = legible.find(|end| end.archive.name == wanted.trim_end_matches('/'));
        return named.map(|end| end.archive.clone()).ok_or_else(undecided);
    }
    let succeeds_all = |newest: &&JournalEnd| {
        journals.iter().all(|(name, other)| {
            *name == newest.archive.name
                || other.as_ref().is_some_and(|other| newest.succeeds(other))
        })
    };
    let newest = legible
        .clone()
        .rfind(|end| end.link.content != Content::End)
        .filter(succeeds_all)
        .ok_or_else(|| {
            format!(
                "no journal is known to continue all others\n  {}",
                undecided()
            )
        })?;
    let later = newest.archive.successors().map_err(failed)?.pop();
    if let Some(history) = later.and_then(|later| later.series.history) {
        return Err(format!(
            "{target} also has the later history {history}, but not its journal; finish the copy, \
             restore one of its backup files, or choose with --journal NAME:{listing}"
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
    Ok(in_force.unwrap_or(newest).archive.clone())
}

/// Returns the journals of `domain` whose last change `lineage` has neither adopted nor discarded,
/// other than the one that it was `restored` from. Blocks.
pub fn competing_journals(
    target: &Arc<dyn Target>,
    domain: [u8; 16],
    restored: &str,
    lineage: &JournalRecord,
) -> io::Result<Vec<String>> {
    let competes = |end: &JournalEnd| {
        let discarded = lineage
            .settlement(end.archive.id())
            .and_then(|settled| settled.change);
        end.archive.series.domain == domain
            && end.link.content != Content::End
            && end
                .link
                .change
                .is_some_and(|change| !lineage.has(change) && discarded != Some(change))
    };
    let journals = JournalEnd::read_all(target)?.into_iter();
    Ok(journals
        .filter(|(name, end)| name != restored && end.as_ref().is_some_and(competes))
        .map(|(name, _)| name)
        .collect())
}

fn describe(name: &str, end: Option<&JournalEnd>) -> String {
    match end {
        Some(end) if end.link.content == Content::End => {
            format!("\n  {name}  ended by a promotion at {}", iso8601(end.time))
        }
        Some(end) => format!("\n  {name}  up to {}", iso8601(end.time)),
        None => format!(
            "\n  {}  has no legible file at its end",
            name.escape_debug()
        ),
    }
}
