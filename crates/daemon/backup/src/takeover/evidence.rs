//! Reads the last authentic file of each journal in a target.

use std::time::Duration;

use strongroom_core::storage::journal::Moment;
use strongroom_core::storage::records::lineage::{Point, Settled};
use strongroom_store::{Commit, SealedStore};

use crate::Backups;
use crate::journal::archive::Archive;
use crate::journal::fault::{Fault, Flaw};
use crate::journal::file::JournalFile;
use crate::journal::replayed::has_writes;
use crate::journal::{numbering, relocation};
use crate::link::Content;
use crate::schedule::name::Name;
use crate::schedule::unreadable::SKIPPED_MAX;

/// How long another journal counts as unchanged if its last file has no direct successor.
const LISTING_AGE_MAX: Duration = Duration::from_secs(5 * 60);

/// The histories of one domain in a target.
pub(crate) struct Evidence {
    /// The one that the store belongs to.
    pub(crate) own: History,
    /// The others, the oldest first.
    pub(crate) others: Vec<History>,
}

/// The end of one journal.
#[derive(Clone)]
pub(crate) struct History {
    pub(crate) archive: Archive,
    /// The highest number in its folder, or 0.
    pub(crate) listed: u64,
    /// A backup that was made after the last of these files, which shows that others are missing.
    later_backup: Option<Name>,
    /// The last authentic file with rows.
    pub(crate) tip: Option<Tip>,
    /// The file with which a promotion has ended it.
    pub(crate) end: Option<JournalFile>,
    /// Why it, or a file after its tip, could not be read.
    pub(crate) failure: Option<String>,
    /// The target in which it continues, according to its own writer.
    pub(super) moved_to: Option<String>,
    /// The files with which a server on hold has continued it. See [`super::Subject::continued`].
    pub(crate) held: Option<Box<History>>,
    time: Moment,
}

/// An authentic file.
#[derive(Clone)]
pub(crate) struct Tip {
    pub(crate) file: JournalFile,
    pub(crate) intents: Vec<Commit>,
    pub(crate) point: Point,
}

impl Evidence {
    pub(crate) fn all(&self) -> impl Iterator<Item = &History> {
        [&self.own].into_iter().chain(&self.others)
    }
}

impl History {
    /// Returns whether its last file is authentic, continues nowhere else, and has at least `number`.
    pub(crate) fn ends_at_or_after(&self, number: u64) -> bool {
        let last = self.tip.as_ref().map(|tip| tip.file.link.number);
        last == Some(self.listed)
            && self.listed >= number
            && self.moved_to.is_none()
            && self.later_backup.is_none()
    }

    /// Describes its last file, if that is missing, unreadable, damaged or forged.
    pub(super) fn unusable_end(&self) -> Option<String> {
        if let Some(failure) = &self.failure {
            return Some(format!(
                "the end of {} is unknown ({failure}), so the store may lack keys and revocations",
                self.archive.name
            ));
        }
        if let Some(backup) = &self.later_backup {
            return Some(format!(
                "{} is newer than the end of {}, so the store may lack keys and revocations",
                backup.as_str(),
                self.archive.name
            ));
        }
        let path = self.archive.path(self.listed);
        self.has_bad_last_file()
            .then(|| format!("{path} is unusable, so the store may lack keys and revocations"))
    }

    pub(super) fn has_bad_last_file(&self) -> bool {
        let last = self.end.as_ref().or(self.tip.as_ref().map(|tip| &tip.file));
        self.listed > last.map_or(0, |file| file.link.number)
    }

    pub(super) fn settled(&self) -> Settled {
        Settled {
            history: self.archive.id(),
            change: self.tip.as_ref().map(Tip::change),
        }
    }

    fn empty(archive: &Archive, time: Moment) -> Self {
        Self {
            archive: archive.clone(),
            listed: 0,
            later_backup: None,
            tip: None,
            end: None,
            failure: None,
            moved_to: None,
            held: None,
            time,
        }
    }
}

impl Tip {
    /// Returns `None` unless `file` is authentic, and describes a store with `root`.
    pub(super) fn verify(file: JournalFile, keys: &SealedStore, root: &[u8; 32]) -> Option<Self> {
        let intents = file.id.verify(keys, root)?;
        let point = file.link.point(file.sequence, has_writes(&intents));
        Some(Self {
            file,
            intents,
            point,
        })
    }

    /// Returns the point of its rows, without its intents.
    pub(super) fn snapshot(&self) -> Point {
        self.file.link.point(self.file.sequence, false)
    }

    /// Returns whether a server on another machine, or in another folder, wrote it.
    pub(super) fn is_from_elsewhere(&self, home: Option<u64>) -> bool {
        self.file.link.home.is_some_and(|own| Some(own) != home)
    }

    /// Returns the earliest point that is known to have all of its changes.
    pub(super) fn change(&self) -> Point {
        self.file.link.change.unwrap_or(self.point)
    }
}

impl Backups {
    /// Fails only if the target cannot be listed.
    pub(crate) async fn read_evidence(&self, own: &Archive) -> Result<Evidence, Fault> {
        Ok(Evidence {
            others: self.read_others(own, &[]).await?,
            own: self.read_history(own, self.last_stored_in(own)).await.0,
        })
    }

    /// Fails unless its end can be read, because a server must not continue from an earlier file.
    pub(crate) async fn read_own(&self, archive: &Archive) -> Result<History, Fault> {
        let (history, fault) = self
            .read_history(archive, self.last_stored_in(archive))
            .await;
        fault.map_or(Ok(history), Err)
    }

    /// Returns whether a server in this data folder wrote the last file of `history`.
    pub(crate) fn wrote_end_of(&self, history: &History) -> bool {
        let tip = history.tip.as_ref();
        tip.is_some_and(|tip| !tip.is_from_elsewhere(self.home))
    }

    pub(super) fn last_stored_in(&self, archive: &Archive) -> u64 {
        numbering::last_stored(&self.site.data, archive.id())
    }

    /// Reads the histories other than `own` and known copies, and reuses those of `known` that have not grown.
    pub(crate) async fn read_others(
        &self,
        own: &Archive,
        known: &[History],
    ) -> Result<Vec<History>, Fault> {
        let (clock, mut others) = (&*self.site.env.clock, Vec::new());
        let mut archives = own.run(|own| own.others().map_err(Fault::Target)).await?;
        if !archives.is_empty() {
            match self.sound_record(own).await {
                Ok(Some(record)) => archives.retain(|it| !record.copies.contains(&it.id())),
                // An unreadable record may have made any copy live, so none is left out.
                Err(fault) if !fault.is_of_one_file() => return Err(fault),
                Ok(None) | Err(_) => {}
            }
        }
        for archive in archives {
            // Many histories take long even in a fast target, and no file can be written meanwhile.
            if let Some(journal) = &self.journal {
                journal.restart_waits();
            }
            let known = known
                .iter()
                .find(|known| known.archive.id() == archive.id());
            let listed = known.map_or(0, |known| known.listed);
            let is_end =
                move |archive: &Archive| Ok(archive.has(listed)? && !archive.has(listed + 1)?);
            if let Some(known) = known
                .filter(|known| known.failure.is_none() && known.time.age(clock) < LISTING_AGE_MAX)
                && matches!(archive.run(is_end).await, Ok(true))
            {
                others.push(known.clone());
                continue;
            }
            // An unreadable one must not stop this server.
            others.push(self.read_history(&archive, listed).await.0);
        }
        Ok(others)
    }

    /// Returns the file `number`, unless it is missing, damaged or forged.
    pub(crate) async fn read_file(
        &self,
        archive: &Archive,
        number: u64,
    ) -> Result<Option<Tip>, Fault> {
        let tip = match archive
            .run(move |archive| archive.check(number, archive.open(number)?))
            .await
        {
            Ok(file) => {
                let root = *file.root();
                Tip::verify(file, &self.site.store().await?, &root)
            }
            Err(Fault::File(_, Flaw::Missing)) => return Ok(None),
            // It may be intact, and become readable again.
            Err(fault @ Fault::File(_, Flaw::Unreadable(_))) => return Err(fault),
            Err(fault) if fault.is_of_one_file() => None,
            Err(fault) => return Err(fault),
        };
        if tip.is_none() {
            tracing::warn!(
                file = archive.path(number),
                "skipping an unusable journal file"
            );
        }
        Ok(tip)
    }

    /// Returns as much of a history as can be read, and the first fault that hides the rest.
    pub(super) async fn read_history(
        &self,
        archive: &Archive,
        hint: u64,
    ) -> (History, Option<Fault>) {
        let (mut history, fault) = Box::pin(self.read_folder(archive, hint)).await;
        let base = match (&history.tip, &history.end) {
            (None, _) => return (history, fault),
            (Some(tip), Some(_)) => tip.file.link.number,
            (Some(_), None) => history.listed,
        };
        let (held, held_fault) = Box::pin(self.read_folder(&archive.held(base), 0)).await;
        if held.listed > 0 || held.failure.is_some() {
            history.held = Some(Box::new(held));
        }
        (history, fault.or(held_fault))
    }

    async fn read_folder(&self, archive: &Archive, hint: u64) -> (History, Option<Fault>) {
        let mut history = History::empty(archive, Moment::now(&*self.site.env.clock));
        let mut skipped = Vec::new();
        let result = Box::pin(self.find_tip(&mut history, hint, &mut skipped)).await;
        let fault = skipped.into_iter().next().or(result.err());
        history.failure = fault.as_ref().map(Fault::to_string);
        (history, fault)
    }

    /// Lists the whole journal only if nothing from the number `hint` on is usable.
    async fn find_tip(
        &self,
        history: &mut History,
        hint: u64,
        skipped: &mut Vec<Fault>,
    ) -> Result<(), Fault> {
        let archive = &history.archive;
        // First, because a backup is stored after the file that it names.
        let base = archive
            .run(|archive| archive.newest_base().map_err(Fault::Target))
            .await?;
        for first in (hint > 1).then_some(hint).into_iter().chain([1]) {
            let numbers = archive.run(move |archive| archive.numbers(first)).await?;
            history.listed = numbers.last().copied().unwrap_or(0);
            history.later_backup = base
                .clone()
                .filter(|(_, number)| *number > history.listed)
                .map(|(name, _)| name);
            for number in numbers.into_iter().rev() {
                match self.read_file(archive, number).await {
                    Ok(Some(end)) if end.file.link.content == Content::End => {
                        history.end.get_or_insert(end.file);
                    }
                    Ok(tip @ Some(_)) => {
                        let listed = history.listed;
                        let finding = archive.run(move |archive| relocation::find(archive, listed));
                        history.tip = tip;
                        let entry = finding.await?.filter(|entry| !entry.may_be_copy);
                        history.moved_to = entry.map(|entry| entry.target);
                        return Ok(());
                    }
                    Ok(None) => {}
                    Err(fault) if fault.is_of_one_file() && skipped.len() < SKIPPED_MAX => {
                        skipped.push(fault)
                    }
                    Err(fault) => return Err(fault),
                }
            }
        }
        Ok(())
    }
}
