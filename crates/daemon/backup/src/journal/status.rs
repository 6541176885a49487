//! The status and health conditions of the backup journal.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::time::iso8601;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::journal::{Moment, WAIT_MAX};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_health::{Condition, Finding};

use super::archive::Archive;
use super::live::LiveRecord;
use crate::Backups;
use crate::contents::ReadBack;

/// A round that takes longer raises a condition.
const ROUND_TIME_MAX: Duration = Duration::from_secs(30);
/// An idle server writes a file about every minute.
const SILENCE_MAX: Duration = Duration::from_secs(5 * 60);

/// The journal, as `strongroom status` shows it.
#[derive(Serialize, Deserialize)]
pub struct JournalStatus {
    /// `required` or `standby`.
    pub mode: String,
    /// Its folder in the target; absent until this process has written or applied a file.
    pub name: Option<String>,
    /// The number of that file.
    pub file: Option<u64>,
    /// When that file was made, in ISO 8601.
    pub time: Option<String>,
    /// How long changes have been waiting; on a standby, the age of the file. Absent on a server
    /// that does not write the journal.
    pub lag_seconds: Option<f64>,
    /// The keys, rotations and secret values that exist only at this site.
    pub uncopied_keys: Option<u64>,
    /// The calls that may have ended access only at this site.
    #[serde(default)]
    pub uncopied_revocations: u64,
    /// The age up to which a standby answers calls; absent if it answers none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serves_up_to_seconds: Option<u64>,
}

/// The latest results of the workers.
#[derive(Default)]
pub(crate) struct Report {
    /// The journal's name, with the number and time of the last file.
    pub(crate) last: Option<(String, u64, UnixMillis)>,
    /// The number of the last file that this process has begun to store.
    pub(crate) attempted: Arc<AtomicU64>,
    /// The last span that this process has begun for its files on hold.
    pub(crate) held_span: Option<u64>,
    /// The number of the last full file that this process has written, or 0.
    pub(crate) full_file: u64,
    /// When the first round began that has not succeeded yet.
    pub(crate) behind_since: Option<Instant>,
    pub(crate) failure: Option<Finding>,
    /// Reports another history, or the changes that a server on hold lacks.
    pub(crate) comparison: Option<Finding>,
    /// Reports the changes of a restored server that this one has passed over.
    pub(crate) bypassed_hold: Option<Finding>,
    /// Reports that a node which does not lead cannot use the target.
    pub(crate) probe: Option<Finding>,
    pub(crate) read_back: ReadBack,
    /// Whether the last unsealing found that a standby was promoted.
    pub(crate) has_found_promotion: bool,
    /// Keeps the next opening from catching up, because another server is writing the journal.
    pub(crate) stays_behind: bool,
    /// On hold, the folder that would continue the journal where it ended at the last comparison,
    /// and the number of its last file. Absent if that comparison failed.
    pub(crate) compared_end: Option<(Archive, u64)>,
    /// Asks the writer for a file that names the histories that an operator has just settled.
    pub(crate) has_settled: bool,
    /// Makes a new history live once it has a file.
    pub(crate) pending_record: Option<LiveRecord>,
    /// The term and the time in which this node, without the leader's files, has marked its target.
    pub(crate) marked: Option<(u64, Moment)>,
    /// The last backup, if the target has lost it.
    pub(crate) lost_backup: Option<String>,
    /// Whether one disk has both the data folder and the target.
    pub(crate) shares_disk: bool,
}

impl Report {
    pub(crate) fn clear_progress(&mut self) {
        (self.last, self.behind_since, self.failure) = (None, None, None);
    }
}

impl Backups {
    /// Returns `None` without a journal, and while the main server is sealed.
    pub fn journal_status(&self) -> Option<JournalStatus> {
        let last = self.report().last.clone();
        let (mode, lag, uncopied) = if self.is_standby() {
            ("standby", self.age_of_last_file(), None)
        } else {
            let (journal, core) = (self.journal.as_ref()?, self.core()?);
            let is_writer =
                core.records.writes_journal() || (core.records.journals_hold() && last.is_some());
            let uncopied = core.records.uncopied().ok();
            // The writer may not have noticed the last commit yet, and only 0 means that all is copied.
            let least = Duration::from_millis((last.is_none() || journal.lacks_changes()).into());
            (
                "required",
                is_writer.then(|| self.time_behind().max(least)),
                uncopied,
            )
        };
        Some(JournalStatus {
            mode: mode.to_owned(),
            file: last.as_ref().map(|(_, number, _)| *number),
            time: last.as_ref().map(|(_, _, time)| iso8601(*time)),
            name: last.map(|(name, _, _)| name),
            lag_seconds: lag.map(|lag| lag.as_secs_f64()),
            uncopied_keys: uncopied.map(|rows| rows.len() as u64),
            uncopied_revocations: self.uncopied_revocations(),
            serves_up_to_seconds: self
                .following()
                .filter(|_| self.is_standby())
                .map(|it| it.options.max_age.as_secs()),
        })
    }

    pub(crate) fn journal_health(&self) -> Option<Finding> {
        let mut finding = self.journal_finding()?;
        match self.uncopied_revocations() {
            0 => {}
            1 => finding.cause.push_str("; a recovery may undo 1 revocation"),
            count => finding.cause += &format!("; a recovery may undo {count} revocations"),
        }
        Some(finding)
    }

    fn uncopied_revocations(&self) -> u64 {
        let leads = self
            .core()
            .is_some_and(|core| core.records.leading_term().is_some());
        let journal = self.journal.as_ref().filter(|_| leads);
        journal.map_or(0, |journal| journal.uncopied_revocations())
    }

    fn journal_finding(&self) -> Option<Finding> {
        let failure = self.report().failure.clone();
        if self.is_unsealed_standby() {
            let mut finding = failure.or_else(|| self.standby_finding())?;
            finding
                .cause
                .extend(self.serving.as_ref().and_then(|it| it.describe_age()));
            return Some(finding);
        }
        let core = self.core()?;
        if core.records.is(Restriction::Superseded) {
            return None;
        }
        let journal = self.journal.as_ref()?;
        if core.records.is(Restriction::Restored) && !core.records.journals_hold() {
            let other_writer = "another server, or a later state of this one, has written the \
                                journal, so nothing is copied";
            let (cause, next_step) = match core.records.hold_cause() {
                Some(HoldCause::Behind) => (other_writer, "resolve store_behind"),
                Some(HoldCause::Forked) => (other_writer, "resolve store_forked"),
                _ => (
                    "this hold has no journal, so new key material is refused",
                    "resolve restore_hold",
                ),
            };
            return Some(Condition::JournalFailing.found(cause, next_step));
        }
        let is_slow = journal.is_down()
            || self.uncopied_revocations() > 0
            || self.time_behind() > ROUND_TIME_MAX;
        failure.or_else(|| {
            is_slow.then(|| {
                Condition::JournalFailing.found(
                    format!(
                        "a journal file was not stored within {} seconds",
                        WAIT_MAX.as_secs()
                    ),
                    "check that the backup target responds; after a crash, wait until the whole \
                     store is copied",
                )
            })
        })
    }

    fn standby_finding(&self) -> Option<Finding> {
        let (cause, next_step) = if self.time_behind() > ROUND_TIME_MAX {
            (
                "the standby has not reached the end of the journal",
                "check that the backup target responds",
            )
        } else if self.age_of_last_file()? > SILENCE_MAX {
            (
                "the journal has stopped growing",
                "check the main server and both clocks; if it is lost, run `strongroom promote`",
            )
        } else {
            return None;
        };
        Some(Condition::StandbyBehind.found(cause, next_step))
    }

    fn time_behind(&self) -> Duration {
        let since = self.report().behind_since;
        since.map_or(Duration::ZERO, |since| {
            self.site.env.clock.monotonic().since(since)
        })
    }

    fn age_of_last_file(&self) -> Option<Duration> {
        if let Some(age) = self.serving.as_ref().and_then(|serving| serving.age()) {
            return Some(age);
        }
        let time = self.report().last.as_ref()?.2;
        Some(self.site.env.clock.now().since(time))
    }
}
