//! Decides whether a backup target passes a check. The drill and `backup verify` both ask here.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use strongroom_admin::socket::request;
use strongroom_backup::journal::Doubt;
use strongroom_base::Env;
use strongroom_core::restriction::Activity;
use strongroom_health::Condition;

use crate::BoxError;
use crate::commands::restore::{doubt_if_ahead, doubt_if_old};
use crate::config::{self, Config};
use crate::findings::Findings;
use crate::operator::Server;

/// A server reports `backup_overdue` at the latest this long after a backup was due.
const BACKUP_LATENESS_MAX: Duration = Duration::from_hours(1);
const REMEDY: &str = "if the server still exists, start and unseal it, and follow `strongroom \
                      status`; otherwise look for a later copy or target";

/// What is known of the backups under test before they are read.
pub(crate) struct Subject {
    /// Absent for a copy or a single backup, which is old by its nature.
    live: Option<LiveTarget>,
    /// Describes the changes that the server has not copied.
    uncopied: Option<String>,
}

/// The configuration of the target that the server writes to.
#[derive(Clone, Copy)]
struct LiveTarget {
    interval: Duration,
    accepts_no_journal: bool,
}

/// The reasons why a restored state may lack keys.
#[derive(Default)]
pub(crate) struct Verdict {
    /// These fail a check.
    faults: Vec<String>,
    /// These do not: the changes after a copy was made, and the accepted lack of a journal.
    limits: Vec<String>,
}

impl Subject {
    /// `path` is the folder or backup that the command names in place of the configured target.
    pub(crate) fn find(server: &Server, path: Option<&Path>) -> Self {
        // A command that needs the configuration has already failed without it.
        let config = server.config().and_then(|file| config::read(file).ok());
        Self {
            uncopied: uncopied_changes(server, config.as_ref()),
            live: config.and_then(|config| LiveTarget::find(&config, path)),
        }
    }

    /// Returns whether it is the target that the server writes to.
    pub(crate) fn is_live(&self) -> bool {
        self.live.is_some()
    }

    /// `age` is that of the restored state when the check began, and `lead` how far that state is ahead
    /// of the clock now. The first is absent if the operator has asked for an earlier state.
    pub(crate) fn judge(self, doubts: &[Doubt], age: Option<Duration>, lead: Duration) -> Verdict {
        let mut verdict = Verdict::default();
        let needs_journal = self.live.is_some_and(|live| !live.accepts_no_journal);
        for doubt in doubts {
            match *doubt != Doubt::NoJournal || needs_journal {
                true => verdict.faults.push(doubt.to_string()),
                false => verdict.limits.push(doubt.to_string()),
            }
        }
        match (doubts.contains(&Doubt::NoJournal), self.live) {
            (false, Some(_)) => {
                let ahead = age.and(doubt_if_ahead(lead)).map(str::to_owned);
                verdict.faults.extend(age.and_then(doubt_if_old).or(ahead));
            }
            (false, None) => verdict.limits.extend(age.and_then(doubt_if_old)),
            (true, Some(live)) if age > Some(live.interval + BACKUP_LATENESS_MAX) => {
                let overdue = "the newest backup is older than its schedule allows";
                verdict.faults.push(overdue.to_owned());
            }
            (true, _) => {}
        }
        match self.live {
            Some(_) => verdict.faults.extend(self.uncopied),
            None => verdict.limits.extend(self.uncopied),
        }
        verdict
    }
}

impl LiveTarget {
    fn find(config: &Config, path: Option<&Path>) -> Option<Self> {
        let table = config.backup.as_ref()?;
        if let Some(path) = path
            && path.canonicalize().ok()? != table.folder.as_ref()?.canonicalize().ok()?
        {
            return None;
        }
        // An invalid schedule must not turn the target into a copy.
        let schedule = table.open(&config.data, &Env::system());
        Some(Self {
            interval: schedule.map_or(Duration::ZERO, |schedule| schedule.interval),
            accepts_no_journal: config.health.accepts(Condition::NoJournal),
        })
    }
}

impl Verdict {
    /// Returns all reasons, whether or not they fail a check.
    pub(crate) fn doubts(&self) -> Vec<String> {
        [self.faults.as_slice(), self.limits.as_slice()].concat()
    }

    /// Fails if keys may be missing.
    pub(crate) fn check(&self, out: &mut Findings) -> Result<(), BoxError> {
        super::report::set_doubts(out, &self.doubts());
        if self.faults.is_empty() {
            return Ok(());
        }
        let faults = self.faults.join("\n  ");
        Err(format!("keys may be missing:\n  {faults}\n  {REMEDY}").into())
    }

    /// Prints the reasons that fail no check.
    pub(crate) fn show_limits(&self, out: &mut Findings) -> io::Result<()> {
        self.limits
            .iter()
            .try_for_each(|limit| out.add("note", limit))
    }
}

/// Reads the count of a server that is stopped or sealed from its data folder.
fn recorded_revocations(config: &Config) -> Option<String> {
    let journal = config.backup.as_ref()?.journal().ok()??;
    // Another user's folder says nothing, whereas an unreadable count is at least 1.
    fs::read_dir(&config.data).ok()?;
    journal.recall_revocation_count(&config.data);
    let count = journal.uncopied_revocations();
    (count > 0).then(|| {
        format!(
            "the server in {} has changes that its journal lacks (revocations: {count})",
            config.data.display()
        )
    })
}

/// Only the leader counts uncopied revocations, and it reports `journal_failing` while it has any. A
/// node that does not answer may be the leader.
fn failure_of_leader(server: &Server) -> Option<String> {
    let names = [Condition::JournalFailing, Condition::NodeUnreachable].map(Condition::name);
    let cause = match server.ask(request::ListNodeConditions {}) {
        Ok(reply) => {
            let mut conditions = reply.conditions.into_iter();
            let found = conditions.find(|found| names.contains(&found.name.as_str()))?;
            format!("{}: {}", found.node.unwrap_or_default(), found.cause)
        }
        Err(error) => error.to_string(),
    };
    Some(format!(
        "the journal may lack revocations, which only the leader counts ({cause}); follow \
         `strongroom status --all`, or run this command on the leader"
    ))
}

fn uncopied_changes(server: &Server, config: Option<&Config>) -> Option<String> {
    let mut status = server.ask(request::Status {}).ok();
    let journal = status.as_mut().and_then(|status| status.journal.take());
    let Some((status, journal)) = status.zip(journal) else {
        return recorded_revocations(config?);
    };
    let (keys, revocations) = (journal.uncopied_keys?, journal.uncopied_revocations);
    let is_restricted = |activity: Activity| status.restrictions.contains_key(activity.name());
    // A new leader does not know the count of the former one.
    if keys + revocations == 0
        && is_restricted(Activity::RunSchedules)
        && is_restricted(Activity::AddMaterial)
    {
        let doubt =
            "the running server is on hold, so the journal lacks any revocations that it has made";
        return Some(doubt.to_owned());
    }
    let mut conditions = status.conditions.iter();
    let is_failing = conditions.any(|found| found.name == Condition::JournalFailing.name());
    if keys + revocations == 0 && is_failing && journal.file.is_none() {
        let doubt = "the running server cannot continue its journal, which may lack revocations \
                     from before its start; follow `strongroom status`";
        return Some(doubt.to_owned());
    }
    let is_follower = status.node.is_some() && journal.lag_seconds.is_none();
    if keys + revocations == 0 && is_follower {
        return failure_of_leader(server);
    }
    (keys + revocations > 0).then(|| {
        format!(
            "the running server has changes that its journal lacks (keys, rotations and secret \
             values: {keys}; revocations: {revocations}); follow `strongroom status`"
        )
    })
}

#[cfg(test)]
mod tests;
