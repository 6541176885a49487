//! Decides whether a standby may answer calls (docs/design/journal.md). It only observes the follower,
//! and takes no part in a takeover.

mod keeper;
mod log_tail;
mod notes;
mod reports;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::{Clock, UnixMillis};
use strongroom_core::audit::log::AuditLog;
use strongroom_core::storage::following::{Age, Change, Following, ServingOptions};
use strongroom_core::storage::journal::Moment;
use strongroom_core::storage::records::Record;
use strongroom_core::storage::records::standbys::StandbysRecord;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Machine;
use strongroom_core::unsealed::standbys::standby_id;
use strongroom_health::{Condition, Finding};
use strongroom_store::{Engine, SealedStore};

use crate::journal::doubt::Doubt;
use crate::journal::fault::Fault;
use crate::journal::follower::Stop;
use crate::journal::replayed::{Replayed, rows_of_intents};
use crate::schedule::target::Target;
use crate::{Host, Site};
pub use keeper::Keeper;
use notes::Notes;
pub use reports::{ReportReader, ReportWriter, has_served};

/// How much of an age a restart may forget, if the system clock is also set back.
const NOTE_INTERVAL: Duration = Duration::from_secs(10);
/// A file that arrives this soon after a read without it is new, so its time shows the main site's clock.
const FRESH_TIME_MAX: Duration = Duration::from_secs(5);

/// The state of a standby whose configuration lets it serve.
pub(crate) struct Serving {
    pub(crate) following: Arc<Following>,
    host: Weak<dyn Host>,
    clock: Arc<dyn Clock>,
    engine: Arc<dyn Engine>,
    audit: Arc<AuditLog>,
    machine: Option<Machine>,
    data: PathBuf,
    state: Mutex<State>,
    /// The content of the notes in the data folder.
    stored: Mutex<Notes>,
}

#[derive(Default)]
struct State {
    /// The file that vouches for the store. Absent before the first check, and after a failed change.
    file: Option<Vouched>,
    /// Whether the standby has tried to read the journal since it was unsealed.
    has_looked: bool,
    /// See [`Notes::checked`]. The store of any other history answers no call.
    checked: Option<[u8; 8]>,
    /// When it last reached the end of the journal.
    read: Option<Moment>,
    /// How far the main site's clock is ahead.
    lead: Duration,
    /// Why the journal is known to lack changes of the main site, or cannot be applied.
    obstacle: Option<(String, String)>,
    /// Why the records cannot be opened.
    unopened: Option<String>,
    /// Why the last report was not stored.
    unreported: Option<Finding>,
}

#[derive(Clone, Copy)]
struct Vouched {
    history: [u8; 8],
    digest: [u8; 32],
    made: UnixMillis,
    age: Age,
    /// Whether the main site knows that it lacks the calls of this standby.
    is_listed: bool,
    /// When an operator sealed the main site with a hold, unless it has served since.
    halted: Option<UnixMillis>,
}

/// A change of the store. Unless [`Update::finish`] succeeds, the standby stops serving.
pub(crate) struct Update<'s> {
    serving: &'s Serving,
    file: Option<Vouched>,
    _change: Change<'s>,
}

impl Serving {
    pub(crate) fn new(site: &Site, options: ServingOptions) -> Self {
        let (clock, notes) = (Arc::clone(&site.env.clock), Notes::read(&site.data));
        Self {
            following: Arc::new(Following::new(options, Arc::clone(&clock))),
            host: site.host.clone(),
            clock,
            engine: Arc::clone(&site.engine),
            audit: Arc::clone(&site.audit),
            machine: site.machine.clone(),
            data: site.data.clone(),
            state: Mutex::new(State {
                checked: notes.checked,
                lead: Duration::from_secs(notes.lead_seconds),
                obstacle: notes.obstacle.clone(),
                ..State::default()
            }),
            stored: Mutex::new(notes),
        }
    }

    /// Call it before the store changes, while no other file can be applied.
    pub(crate) fn begin_update(&self) -> Update<'_> {
        Update {
            serving: self,
            file: None,
            _change: self.following.begin_change(),
        }
    }

    /// Notes the end of a pass by the standby `id`. Only one that has `listed` a history sees every obstacle.
    /// Returns whether the pass has found a new one.
    pub(crate) fn note_pass(
        &self,
        outcome: &Result<Stop, Fault>,
        listed: Option<[u8; 8]>,
        id: u64,
        target: &dyn Target,
    ) -> bool {
        let obstacle = match outcome {
            Ok(Stop::Ended(writer)) if *writer != id => Some(Some((
                "another standby was promoted".to_owned(),
                "wait until that one has written its journal; if this remains, create the standby \
                 again"
                    .to_owned(),
            ))),
            // Unproven nodes may write elsewhere, which is no worse than a site without its target.
            Ok(_) | Err(Fault::Doubtful(Doubt::Unshared)) => listed.map(|_| None),
            // Neither says anything about the journal, so only the age limits the answers.
            Err(Fault::Target(_) | Fault::Overtaken) => None,
            Err(fault) => Some(Some((fault.to_string(), fault.remedy(target).to_owned()))),
        };
        let mut is_new = false;
        self.change_state(|state| {
            state.has_looked |= !matches!(outcome, Err(Fault::Overtaken));
            if matches!(outcome, Ok(Stop::Exhausted) | Err(Fault::Doubtful(_))) {
                state.read = Some(Moment::now(&*self.clock));
            }
            if let Some(obstacle) = obstacle {
                if obstacle.is_none() {
                    state.checked = listed;
                }
                is_new = obstacle.is_some() && obstacle != state.obstacle;
                state.obstacle = obstacle;
            }
        });
        is_new
    }

    /// Returns the age of the answers, once a file vouches for the store.
    pub(crate) fn age(&self) -> Option<Duration> {
        Some(locked(&self.state).file?.age.read(&*self.clock))
    }

    /// Returns the conditions of an unsealed standby.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let (age, limit) = (self.age(), self.following.options.max_age);
        let state = locked(&self.state);
        let found = |cause: &str, step: &str| Condition::StandbyStale.found(cause, step);
        let stale = if let Some((cause, next_step)) = &state.obstacle {
            Some(found(cause, next_step))
        } else if let Some(cause) = &state.unopened {
            let next_step = "restart the server; if this remains, create the standby again";
            Some(found(cause, next_step))
        } else if self.following.has_backlog() {
            Some(found(
                "the standby is applying the journal files that were written while it was paused",
                "wait; if this remains, check the backup target",
            ))
        } else if !state.has_looked {
            None
        } else if state
            .file
            .is_some_and(|file| state.checked != Some(file.history))
        {
            Some(found(
                "the standby has not yet checked that it follows the live history",
                "let it read the backup target",
            ))
        } else if let Some(time) = state.file.and_then(|file| file.halted) {
            Some(found(
                &format!(
                    "the main site was sealed by an operator at {}",
                    iso8601(time)
                ),
                "unseal the main site; to replace it, run `strongroom promote`",
            ))
        } else if let Some(file) = state.file.filter(|_| age.is_some_and(|age| age > limit)) {
            let (made, limit) = (iso8601(file.made), limit.as_secs());
            let clock = match state.lead >= NOTE_INTERVAL {
                true => "; the lead of the main site's clock over this one is added",
                false => "",
            };
            Some(found(
                &format!(
                    "its last journal file, of {made}, counts as older than max_age, {limit} seconds{clock}"
                ),
                "check the main site, the backup target and both clocks; if the main site is lost, run \
                 `strongroom promote`",
            ))
        } else if state.file.is_some_and(|file| !file.is_listed) {
            Some(found(
                "the main site has not acknowledged this standby, which is new, or whose data folder was copied or moved",
                "wait a few seconds; the main server must run this version and write its journal; \
                 if the main site is lost, put the former folder back, or run `strongroom promote`",
            ))
        } else {
            None
        };
        stale.into_iter().chain(state.unreported.clone()).collect()
    }

    /// Returns the age and its limit, as the end of a cause. A text that changed with the time would
    /// count as a new condition.
    pub(crate) fn describe_age(&self) -> Option<String> {
        let made = locked(&self.state).file?.made;
        let (made, end) = (
            iso8601(made),
            iso8601(made.plus(self.following.options.max_age)),
        );
        Some(format!(
            "; its state is that of {made}, and must not be served after {end}"
        ))
    }

    /// Stores what a restart must not forget. Blocks.
    pub(crate) fn keep_time(&self) -> std::io::Result<()> {
        let mut stored = locked(&self.stored);
        let mut notes = stored.clone();
        self.change_state(|state| {
            notes.obstacle.clone_from(&state.obstacle);
            notes.checked = state.checked;
            if notes.lead_seconds.abs_diff(state.lead.as_secs()) >= NOTE_INTERVAL.as_secs() {
                notes.lead_seconds = state.lead.as_secs();
            }
            if let Some(file) = &state.file {
                let reached = file.age.reached(&*self.clock);
                if reached >= notes.age_of(&file.digest) + NOTE_INTERVAL {
                    notes.set_age(file.digest, reached);
                }
            }
        });
        if notes != *stored {
            match notes.write(&self.data) {
                // A full disk is itself an obstacle, and without notes no history counts as checked.
                Err(_) if notes.obstacle.is_some() => Notes::remove(&self.data)?,
                written => written?,
            }
            *stored = notes;
        }
        Ok(())
    }

    /// The only writer of what calls see, so that no two causes can undo each other.
    fn change_state(&self, change: impl FnOnce(&mut State)) {
        let mut state = locked(&self.state);
        change(&mut state);
        let may_serve = state.has_looked && state.obstacle.is_none();
        let file = state.file.filter(|file| {
            may_serve
                && file.is_listed
                && file.halted.is_none()
                && state.checked == Some(file.history)
        });
        self.following.serve_with(file.map(|file| file.age));
    }

    /// Returns how far the main site's clock is ahead, and measures that if the file of `made` is new.
    fn lead(&self, made: UnixMillis) -> Duration {
        let (mut state, clock) = (locked(&self.state), &*self.clock);
        // Otherwise the store is only being checked again.
        let is_next = state.file.is_some_and(|file| file.made != made);
        if is_next
            && state
                .read
                .is_some_and(|time| time.age(clock) < FRESH_TIME_MAX)
        {
            state.lead = made.since(clock.now());
        }
        state.lead
    }
}

impl Update<'_> {
    /// Checks that `file` vouches for the store, which has `root`, and shows its intents to calls.
    pub(crate) fn finish(
        mut self,
        file: &Replayed,
        root: &[u8; 32],
        keys: &SealedStore,
    ) -> Result<(), Fault> {
        let serving = self.serving;
        let intents = file
            .verify(keys, root)
            .ok_or_else(|| Fault::local("the standby's store does not match its journal"))?;
        let rows = rows_of_intents(&*serving.engine, intents)?;
        serving.following.set_intents(rows.into_iter().collect());
        let listed = keys.get(&StandbysRecord::name())?;
        let listed = listed.and_then(|row| StandbysRecord::from_bytes(&row.bytes).ok());
        let id = standby_id(&serving.audit, serving.machine.as_ref());
        let listed = listed.unwrap_or_default().0;
        let made = file.time.into();
        let reached = locked(&serving.stored).age_of(&file.digest);
        self.file = Some(Vouched {
            history: file.history.unwrap_or_default(),
            digest: file.digest,
            made,
            age: Age::new(made, serving.lead(made), reached, &*serving.clock),
            is_listed: listed.iter().any(|it| it.id == id && it.until.is_none()),
            halted: listed.iter().find_map(|it| it.halted).map(Into::into),
        });
        Ok(())
    }
}

impl Drop for Update<'_> {
    fn drop(&mut self) {
        // INVARIANT: the caches are empty before the standby states the new file's age.
        if let Some(core) = self.serving.host.upgrade().and_then(|host| host.reads()) {
            core.records.forget_all();
        }
        self.serving.change_state(|state| state.file = self.file);
    }
}
