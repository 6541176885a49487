//! Reads back what a restore would need, and has the journal's writer bridge any damage.

use std::sync::Arc;
use std::time::Duration;

use rustix::process::setpriority_process;
use strongroom_base::UnixMillis;
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Backoff, Next, Worker};
use strongroom_core::storage::journal::Moment;
use strongroom_health::{Condition, Finding};

use super::pace::Pace;
use super::survey::{Scope, Survey};
use crate::detached::detach;
use crate::history::own_history;
use crate::journal::archive::Archive;
use crate::journal::fault::{Fault, Flaw};
use crate::making::read_domain;
use crate::schedule::Series;
use crate::schedule::unreadable::Obstacle;
use crate::{Backups, disk};

const TICK: Duration = Duration::from_secs(1);
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_hours(6);
/// Each file, and each such amount, adds a second to the pause, because a bucket charges for both.
const BYTES_PER_SECOND: u64 = 100_000;
/// How often a longer pause is interrupted to look for missing files.
const LISTING_INTERVAL: Duration = Duration::from_mins(5);
/// How often a folder is searched for the last backup, and its disk is identified.
const FOLDER_INTERVAL: Duration = Duration::from_secs(5);
/// Leaves the reading thread about 3 % of a busy processor.
const NICENESS: i32 = 15;

/// The result of the last complete read-back.
#[derive(Clone, Copy)]
pub struct Restorable {
    /// The latest time that the target could restore, if any.
    pub until: Option<UnixMillis>,
    /// When the read-back ended.
    pub checked: UnixMillis,
}

/// What the checker has found.
#[derive(Default)]
pub(crate) struct ReadBack {
    pub(crate) restorable: Option<Restorable>,
    pub(crate) finding: Option<Finding>,
    /// The writer takes it.
    pub(crate) advice: Option<Advice>,
}

/// What the journal's writer must know of a read-back.
pub(crate) struct Advice {
    pub(crate) history: [u8; 8],
    /// The highest number in the journal's folder.
    pub(crate) listed: u64,
    /// A file that a restore cannot reach.
    pub(crate) unreachable: Option<u64>,
}

/// What the server has last stored.
struct Stored {
    archive: Archive,
    file: Option<u64>,
    full_file: u64,
    backup: Option<String>,
}

/// The last read-back.
struct Pass {
    stored: Stored,
    ended: Moment,
    pause: Duration,
    /// The file from which the journal was complete, and when it was last listed.
    chain: Option<(u64, Moment)>,
}

/// The reason for a read-back.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    Schedule,
    /// The scheduler has just stored and verified a backup.
    NewBackup,
    /// A full file may have bridged the damage that the last one found.
    Bridge,
}

/// Checks on a schedule that the target restores.
pub struct Checker {
    backups: Arc<Backups>,
    /// When the target's disk was last identified.
    located: Option<Moment>,
    /// Whether the target has failed, or lacked a file, since the last pass.
    has_doubt: bool,
    last: Option<Pass>,
    backoff: Backoff,
    /// When the target was last searched for the last backup.
    searched: Option<Moment>,
}

impl Backups {
    /// Returns the worker that reads the target back, if there is a schedule.
    pub fn check_worker(self: &Arc<Self>) -> Option<Checker> {
        self.schedule.as_ref()?;
        Some(Checker {
            backups: Arc::clone(self),
            located: None,
            has_doubt: false,
            last: None,
            backoff: Backoff::default(),
            searched: None,
        })
    }

    /// Returns `None` until this server has read its target back.
    pub fn restorable(&self) -> Option<Restorable> {
        self.report().read_back.restorable
    }

    /// Notes whether one disk has both the data folder and the target.
    async fn locate_target(&self) -> Option<()> {
        let (folder, data) = (
            self.schedule.as_ref()?.target.folder()?.to_owned(),
            self.site.data.clone(),
        );
        // A folder that is missing for a while has not moved to another disk.
        let locate = move || folder.exists().then(|| disk::is_shared(&folder, &data));
        let shares_disk = detach(locate).await.ok()??;
        self.report().shares_disk = shares_disk;
        Some(())
    }

    /// Returns `None` unless this server has stored something, and still leads.
    fn last_stored(&self) -> Option<Stored> {
        let core = self.core().filter(|core| core.may(Activity::Lead))?;
        let series = Series {
            domain: read_domain(&self.site.data).ok()?,
            history: own_history(core.records.journal_keys()).ok()?,
        };
        let archive = Archive::new(&self.schedule.as_ref()?.target, series);
        let backup = self.last_backup_here();
        let last_file = self
            .report()
            .last
            .clone()
            .filter(|(name, ..)| *name == archive.name);
        let file = last_file.map(|(_, number, _)| number);
        let full_file = self.report().full_file;
        (file.is_some() || (backup.is_some() && self.journal.is_none())).then_some(Stored {
            archive,
            file,
            full_file,
            backup,
        })
    }
}

impl Worker for Checker {
    async fn round(&mut self) -> Next {
        // A disk can be mounted late, also on a node that never reads the target back.
        let clock = &*self.backups.site.env.clock;
        if self
            .located
            .is_none_or(|time| time.age(clock) >= FOLDER_INTERVAL)
        {
            self.located = Some(Moment::now(clock));
            self.backups.locate_target().await;
        }
        self.search_last_backup().await;
        match self.backups.last_stored() {
            None => (self.last, self.backups.report().read_back) = Default::default(),
            // The writer reports the outage, which a read-back follows.
            Some(_) if self.backups.report().failure.is_some() => {
                (self.last, self.backups.report().read_back.finding) = (None, None);
                self.has_doubt = true;
            }
            Some(stored) => {
                if let Some(occasion) = self.occasion(&stored).await {
                    self.last = self.check(stored, occasion).await;
                    self.has_doubt = false;
                }
            }
        }
        Next::After(TICK)
    }
}

impl Checker {
    /// Makes a backup due if the target has lost the last one.
    async fn search_last_backup(&mut self) -> Option<()> {
        let (backups, clock) = (&self.backups, &*self.backups.site.env.clock);
        let folder = backups.schedule.as_ref()?.target.folder();
        let interval = folder.map_or(PAUSE_MIN, |_| FOLDER_INTERVAL);
        if self.searched.is_some_and(|time| time.age(clock) < interval) {
            return None;
        }
        let core = backups.core().filter(|core| core.may(Activity::Lead))?;
        let archive = backups.own_archive(core.records.journal_keys()).ok()?;
        drop(core);
        let last = backups.backup_status()?.last?.name;
        self.searched = Some(Moment::now(clock));
        let names = archive
            .run(|archive| archive.backups().map_err(Fault::Target))
            .await
            .ok()?;
        // The names of one series sort by their number.
        let lost = names
            .iter()
            .all(|name| name.as_str() < last.as_str())
            .then_some(last);
        if lost.is_some() && lost != backups.report().lost_backup {
            tracing::warn!(
                backup = lost,
                "the target lacks the last backup; making another"
            );
        }
        backups.report().lost_backup = lost;
        Some(())
    }

    async fn occasion(&mut self, stored: &Stored) -> Option<Occasion> {
        let clock = &*self.backups.site.env.clock;
        let is_current = |last: &&mut Pass| {
            last.stored.archive.series == stored.archive.series
                && last.ended.age(clock) < last.pause
        };
        let Some(last) = self.last.as_mut().filter(is_current) else {
            return Some(Occasion::Schedule);
        };
        if last.stored.backup != stored.backup {
            return Some(Occasion::NewBackup);
        }
        match (&mut last.chain, stored.file) {
            (Some((first, listed)), Some(file)) if listed.age(clock) >= LISTING_INTERVAL => {
                let first = *first;
                *listed = Moment::now(clock);
                let extent = stored
                    .archive
                    .run(move |archive| archive.extent(first))
                    .await;
                let is_complete = extent.is_ok_and(|extent| {
                    extent.reaches(extent.numbers.last().map_or(file, |last| file.max(*last)))
                });
                self.has_doubt = !is_complete;
                self.has_doubt.then_some(Occasion::Schedule)
            }
            (None, _) if last.stored.full_file != stored.full_file => Some(Occasion::Bridge),
            _ => None,
        }
    }

    /// Reports nothing if the server has meanwhile stopped writing this history.
    async fn check(&mut self, stored: Stored, occasion: Occasion) -> Option<Pass> {
        let (archive, clock) = (&stored.archive, &*self.backups.site.env.clock);
        self.backups.locate_target().await;
        let listed = Moment::now(clock);
        let survey = self.survey(&stored, occasion).await;
        if self.backups.last_stored()?.archive.series != archive.series {
            return None;
        }
        let sound = match survey {
            Ok(survey) => {
                let is_sound = stored.is_reached_by(&survey);
                let mut read_back = stored.judge(&survey, clock.now());
                // A target that damages every file gets the next full one only after the back-off.
                read_back.advice.take_if(|_| occasion == Occasion::Bridge);
                self.backups.report().read_back = read_back;
                is_sound.then_some(survey)
            }
            Err(fault) => {
                let cause = format!("{} cannot be read back: {fault}", archive.target);
                self.backups.report().read_back.finding =
                    Some(Condition::BackupDamaged.found(cause, fault.remedy(&*archive.target)));
                None
            }
        };
        let pause = match &sound {
            Some(survey) => {
                self.backoff.reset();
                let least = match &self.last {
                    Some(last) if occasion == Occasion::NewBackup => last.pause,
                    _ => Duration::ZERO,
                };
                Duration::from_secs(survey.files_read + survey.bytes_read / BYTES_PER_SECOND)
                    .max(least)
                    .clamp(PAUSE_MIN, PAUSE_MAX)
            }
            None => self.backoff.after_failure(2 * TICK, LISTING_INTERVAL),
        };
        let (ended, range) = (
            Moment::now(clock),
            sound.and_then(|mut survey| survey.ranges.pop()),
        );
        Some(Pass {
            stored,
            ended,
            pause,
            chain: range.map(|((first, _), _)| (first, listed)),
        })
    }

    async fn survey(&self, stored: &Stored, occasion: Occasion) -> Result<Survey, Fault> {
        let scope = stored
            .file
            .map_or(Scope::LatestBackup, |_| Scope::LatestChain);
        // After any sign of trouble, a pass reads everything, and at full speed.
        let is_routine = !self.has_doubt && self.backups.report().read_back.finding.is_none();
        let verified = stored
            .backup
            .clone()
            .filter(|_| is_routine && occasion == Occasion::NewBackup);
        let read = move |archive: &Archive| {
            // On Linux this concerns only the calling thread, which ends with the survey.
            let _lowered = setpriority_process(None, NICENESS);
            Survey::of(
                archive,
                scope,
                verified.as_deref(),
                is_routine.then(Pace::start),
            )
        };
        let mut survey = stored.archive.run(read).await?;
        // The proof of the last file covers the digests of all before it.
        let keys = self.backups.site.store().await?;
        if let Some(forged) = survey.last.take_if(|file| !file.is_authentic(&keys)) {
            survey
                .faults
                .push(stored.archive.flawed(forged.link.number, Flaw::Forged));
        }
        Ok(survey)
    }
}

impl Stored {
    fn is_reached_by(&self, survey: &Survey) -> bool {
        match self.file {
            Some(file) => survey
                .last
                .as_ref()
                .is_some_and(|last| last.link.number >= file),
            // The names of one series sort by their number.
            None => survey.backups.first().map(|name| name.as_str()) >= self.backup.as_deref(),
        }
    }

    /// Returns whether the target also withholds new files, so that another full one would not help.
    fn is_denied(&self, survey: &Survey, newest: u64) -> bool {
        [self.full_file, newest].iter().all(|number| {
            let path = self.archive.path(*number);
            survey.faults.iter().any(|fault| matches!(fault, Fault::File(name, Flaw::Unreadable(Obstacle::Denied)) if name.ends_with(&path)))
        })
    }

    fn judge(&self, survey: &Survey, now: UnixMillis) -> ReadBack {
        let (target, is_reached) = (&self.archive.target, self.is_reached_by(survey));
        let finding = if is_reached {
            // Deleting a bad file is how an operator accepts its loss.
            let damage = survey
                .faults
                .iter()
                .find(|fault| !matches!(fault, Fault::File(_, Flaw::Missing)));
            damage.map(|fault| Condition::BackupDamaged.found(
                format!("in {target}, {fault}; the present state can be restored, but some earlier times cannot"),
                "check the target's disk, and put a good copy of that file back or delete it; \
                 `strongroom backup list` shows the times",
            ))
        } else {
            let cause = survey
                .faults
                .last()
                .map_or_else(|| "the newest file is missing".to_owned(), Fault::to_string);
            let cause = format!("in {target}, {cause}, so recent keys cannot be restored");
            Some(match self.file {
                Some(_) => Condition::JournalFailing.found(cause, "the server is copying its whole store again; if this lasts, check the target's disk"),
                None => Condition::BackupDamaged.found(cause, "check the target's disk, and put a good copy back, or run `strongroom backup \
                     create FILE` to cover the time until the next scheduled backup"),
            })
        };
        let obstacle = survey.faults.iter().find_map(|fault| match fault {
            Fault::File(_, Flaw::Unreadable(obstacle)) => Some(obstacle),
            _ => None,
        });
        let finding = finding.map(|found| match obstacle {
            Some(obstacle) => found.condition.found(found.cause, obstacle.remedy()),
            None => found,
        });
        ReadBack {
            restorable: Some(Restorable {
                until: survey.reach(),
                checked: now,
            }),
            finding,
            advice: self.file.map(|file| Advice {
                history: self.archive.id(),
                listed: survey.listed,
                unreachable: (!is_reached && !self.is_denied(survey, file)).then_some(file),
            }),
        }
    }
}
