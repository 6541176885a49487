//! Derives the [`Restriction`]s of an unsealed server from its records, cluster and journal.
//!
//! A *term* is the period in which one node leads a cluster; a single server is always in term 0. A
//! *promotion* makes a standby the main server, and supersedes this server. The *journal's writer*
//! is the background task that copies commits to the backup target, and that compares the store
//! with the journal there.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use strongroom_base::Clock;
use strongroom_store::StoreVersion;

use super::{Changes, Repository};
use crate::failure::{Failure, skip_damage};
use crate::restriction::{Activity, Restriction};
use crate::storage::following::Following;
use crate::storage::journal::is_bookkeeping;
use crate::storage::records::Millis;
use crate::storage::records::lineage::{Branch, BranchState};
use crate::storage::records::restores::{HoldCause, HoldRequest, JournalRecord, RestoreRecord};
use crate::storage::records::standbys::StandbysRecord;
use crate::threads::sharded::locked;

/// How long after a comparison with the journal the server may still destroy data.
const CONFIRMATION_AGE_MAX: Duration = Duration::from_secs(10);

/// The in-memory inputs of the restrictions, and cached results of reading the stored inputs.
#[derive(Default)]
pub(crate) struct Gate {
    /// The path of a marker file in the data folder, and the hold that the file requests. While
    /// this is set, the server is on hold whatever the store says. It is cleared once the hold has
    /// been written to the store's [`RestoreRecord`].
    pub(crate) marker: Mutex<Option<(PathBuf, HoldRequest)>>,
    pub(super) clock: OnceLock<Arc<dyn Clock>>,
    /// The kind of hold, if any, that the last successful read of the hold found. The outer `None`
    /// means that no read has succeeded yet.
    last_hold: Mutex<Option<Option<Restriction>>>,
    /// Whether the last read of the hold found [`Restriction::Behind`]: the store is behind its
    /// journal. Every call checks that restriction, and while this flag is false the check need not
    /// read the store. The timers refresh the flag twice a second.
    was_behind: AtomicBool,
    is_cut_off: AtomicBool,
    /// Grows whenever the [`JournalRecord`] may have changed.
    lineage_changes: AtomicU64,
    /// Set to `lineage_changes + 1` when a read of the [`JournalRecord`] finds no promotion. Until
    /// `lineage_changes` grows, calls need not read the record again. One is added because both
    /// counters start at zero, which must not look as if the record had been read.
    unpromoted_at: AtomicU64,
    has_seen_promotion: AtomicBool,
    /// Whether the journal has shown, since the unsealing, that no standby was promoted.
    has_ruled_out_promotion: AtomicBool,
    /// Whether another server has continued the journal while this server is on hold.
    suspects_promotion: AtomicBool,
    /// Whether the data folder was moved or copied, and the store has not recorded that.
    is_moved: AtomicBool,
    /// Caches that the store needs no migration, which saves calls from reading its version.
    is_migrated: AtomicBool,
    /// Present on a server that has a backup target, but no journal.
    target_check: Mutex<Option<TargetCheck>>,
}

/// The last search of the backup target for a history that competes with this server's.
#[derive(Clone, Copy)]
struct TargetCheck {
    /// The term in which the search began, or `None` before the first search.
    term: Option<u64>,
    has_other_history: bool,
}

impl Gate {
    /// Call it after a commit that may have changed the [`JournalRecord`].
    pub(super) fn note_lineage_change(&self) {
        self.lineage_changes.fetch_add(1, Ordering::SeqCst);
    }
}

struct Held {
    cause: Option<HoldCause>,
}

impl Repository {
    /// Fails with the first restriction that forbids `activity`.
    #[inline]
    pub fn check(&self, activity: Activity) -> Result<(), Restriction> {
        let mut restrictions = activity.forbidden_by().iter().copied();
        restrictions
            .find(|restriction| self.is(*restriction))
            .map_or(Ok(()), Err)
    }

    /// Returns whether `restriction` applies. Use [`Self::check`] for decisions.
    #[inline]
    pub fn is(&self, restriction: Restriction) -> bool {
        match restriction {
            // The repository cannot observe these restrictions. The `server` crate determines them.
            Restriction::Anchor
            | Restriction::Standby
            | Restriction::KeyProcess
            | Restriction::AuditLog
            | Restriction::Certificate => false,
            Restriction::Sealed => self.gate.is_cut_off.load(Ordering::SeqCst),
            Restriction::ReadOnly => self.following().is_some(),
            Restriction::Stale => self.following().is_some_and(Following::is_stale),
            Restriction::Cluster => self.nodes().is_some_and(|nodes| !nodes.accepts_calls()),
            Restriction::Follower => self.leading_term().is_none(),
            Restriction::Superseded => {
                self.gate.has_seen_promotion.load(Ordering::SeqCst) || self.has_stored_promotion()
            }
            Restriction::MayBeSuperseded => {
                !self.gate.has_ruled_out_promotion.load(Ordering::SeqCst)
                    && self.has_journal()
                    && (self.gate.suspects_promotion.load(Ordering::SeqCst)
                        || self.may_have_serving_standby())
            }
            Restriction::Behind => {
                self.gate.was_behind.load(Ordering::SeqCst) && self.hold() == Some(restriction)
            }
            Restriction::Forked => self.hold() == Some(restriction),
            // `Restored` applies during any hold, also one of the kind `Behind` or `Forked`.
            // `check` tests those two kinds first, and reads the hold anew for each test. If each
            // test matched only its own kind, a hold that began or changed its kind between two
            // reads could pass all three tests.
            Restriction::Restored => self.hold().is_some(),
            Restriction::JournalRequired => self.lacks_required_journal(),
            Restriction::Uncompared => self.is_uncompared(),
            Restriction::Unmigrated => {
                !self.gate.is_migrated.load(Ordering::Relaxed) && self.needs_migration()
            }
            Restriction::OtherHistory => {
                let confirmation = self
                    .journal
                    .get()
                    .and_then(|journal| journal.confirmation());
                let check = *locked(&self.gate.target_check);
                confirmation.is_some_and(|found| found.has_other_history)
                    || check.is_some_and(|check| {
                        check.has_other_history && check.term == self.leading_term()
                    })
                    || !matches!(self.fork_found(), Ok(None))
            }
        }
    }

    /// Fails all calls from now on, including those that are waiting or running.
    pub fn cut_off(&self) {
        self.gate.is_cut_off.store(true, Ordering::SeqCst);
    }

    /// Stops serving at once, because the journal shows that a standby was promoted.
    pub fn note_promotion(&self) {
        self.gate.has_seen_promotion.store(true, Ordering::SeqCst);
    }

    /// Ends [`Restriction::MayBeSuperseded`], because the journal shows that no standby was
    /// promoted.
    ///
    /// The restriction does not return if the journal later becomes unreadable. It makes the server
    /// report that it is not ready, so load balancers would send all calls to the standby. A
    /// standby accepts no changes, so nobody could revoke access during an outage of the backup
    /// target.
    pub fn rule_out_promotion(&self) {
        self.gate
            .has_ruled_out_promotion
            .store(true, Ordering::SeqCst);
    }

    /// Begins [`Restriction::MayBeSuperseded`] again. Call it if this server is on hold and another
    /// server has continued its journal.
    pub fn suspect_promotion(&self) {
        self.gate.suspects_promotion.store(true, Ordering::SeqCst);
        self.gate
            .has_ruled_out_promotion
            .store(false, Ordering::SeqCst);
    }

    /// Records the result of a search of the backup target for a competing history. Only a server
    /// that makes backups but has no journal needs this search. `term` is the term in which the
    /// search began.
    ///
    /// When such a server is unsealed, it calls this with `None` as the `term`, before any search.
    /// From that call on, a leader destroys nothing unless the recorded search began in its present
    /// term.
    pub fn set_target_check(&self, term: Option<u64>, has_other_history: bool) {
        *locked(&self.gate.target_check) = Some(TargetCheck {
            term,
            has_other_history,
        });
    }

    /// Returns whether this server must still search its backup target for a competing history in
    /// the present term. See [`Self::set_target_check`].
    pub fn awaits_target_check(&self) -> bool {
        let check = *locked(&self.gate.target_check);
        check.is_some_and(|check| check.term != self.leading_term())
    }

    /// Returns whether the server has a journal, but no valid result of comparing the store with
    /// that journal. There is no result after unsealing. The journal's writer also discards the
    /// result when it fails, as in an outage of the backup target, and when it stops writing, as
    /// when this node no longer leads.
    pub fn awaits_comparison(&self) -> bool {
        let journal = self.journal.get();
        journal.is_some_and(|journal| journal.confirmation().is_none())
    }

    /// Returns why the server is on hold, if it is and that is known.
    pub fn hold_cause(&self) -> Option<HoldCause> {
        self.read_hold().ok()??.cause
    }

    /// Returns the server's *branch*, if it has one: a new history that it began without an
    /// operator. A server begins one when it cannot find the end of its journal, or when its data
    /// folder was moved.
    pub fn branch(&self) -> Result<Option<Branch>, Failure> {
        let stored = self.read::<JournalRecord>(&JournalRecord::name())?;
        Ok(stored.and_then(|stored| stored.record.branch))
    }

    /// Returns when this server, running without a journal, found a competing history in its backup
    /// target. Returns `None` if it has found none since it was last resumed, or if the
    /// [`JournalRecord`] is damaged.
    pub fn fork_found(&self) -> Result<Option<Millis>, Failure> {
        let stored = skip_damage(self.read::<JournalRecord>(&JournalRecord::name()))?.flatten();
        Ok(stored.and_then(|stored| stored.record.fork_found))
    }

    /// Sets whether the data folder was moved or copied. The flag is needed only until the store
    /// records the move by beginning a new history.
    pub fn set_moved(&self, is_moved: bool) {
        self.gate.is_moved.store(is_moved, Ordering::SeqCst);
    }

    /// Returns whether the data folder was moved or copied, and no operator has confirmed that this
    /// server replaces the original. Such a server destroys nothing, and changes no other system.
    pub fn is_moved(&self) -> bool {
        self.gate.is_moved.load(Ordering::SeqCst)
            || matches!(self.branch(), Ok(Some(branch)) if branch.is_unconfirmed_move())
    }

    /// Returns whether this server began a new history because the end of its journal was missing,
    /// and no operator has confirmed that history.
    pub fn lacks_journal_end(&self) -> Result<bool, Failure> {
        Ok(self.branch()?.is_some_and(|it| it.lacks_journal_end()))
    }

    /// Returns the kind of the hold, or `None` if the server is not on hold. If the `RestoreRecord`
    /// is unreadable, returns the result of the last successful read. If no read has succeeded yet,
    /// the server is taken to be on hold.
    pub(crate) fn hold(&self) -> Option<Restriction> {
        let read = self.read_hold();
        let mut last = locked(&self.gate.last_hold);
        if let Ok(hold) = read {
            *last = Some(hold.map(|held| match held.cause {
                Some(HoldCause::Behind) => Restriction::Behind,
                Some(HoldCause::Forked) => Restriction::Forked,
                Some(HoldCause::Chosen { .. } | HoldCause::CaughtUp | HoldCause::Following)
                | None => Restriction::Restored,
            }));
        }
        let hold = last.unwrap_or(Some(Restriction::Restored));
        self.gate
            .was_behind
            .store(hold == Some(Restriction::Behind), Ordering::SeqCst);
        hold
    }

    /// Fails if a restriction forbids `changes`. Changes that write only bookkeeping tables, such
    /// as the audit outbox, are allowed everywhere except on a standby, so that audit logging
    /// continues.
    pub(super) fn check_change(&self, changes: &Changes) -> Result<(), Restriction> {
        if self.is(Restriction::ReadOnly) {
            return Err(Restriction::ReadOnly);
        }
        match changes.transaction.tables().all(is_bookkeeping) {
            true => Ok(()),
            false => self.check(Activity::Change),
        }
    }

    fn read_hold(&self) -> Result<Option<Held>, Failure> {
        let request = locked(&self.gate.marker).as_ref().map(|marker| marker.1);
        let stored = self.read::<RestoreRecord>(&RestoreRecord::name());
        if let Some(request) = request {
            let last = stored.ok().flatten().map(|stored| stored.record);
            let cause = request.cause(last.as_ref());
            return Ok(Some(Held { cause }));
        }
        let stored = stored?;
        let held = stored.filter(|stored| stored.record.history.is_none());
        Ok(held.map(|stored| Held {
            cause: stored.record.cause,
        }))
    }

    /// Returns whether the store records the promotion of a standby. If the record is damaged, the
    /// journal's writer detects the promotion again.
    pub(super) fn has_stored_promotion(&self) -> bool {
        let gate = &self.gate;
        let now = gate.lineage_changes.load(Ordering::SeqCst) + 1;
        if gate.unpromoted_at.load(Ordering::SeqCst) == now {
            return false;
        }
        let stored = self.read::<JournalRecord>(&JournalRecord::name());
        let is_ended = matches!(stored, Ok(Some(stored)) if stored.record.ended.is_some());
        if !is_ended {
            gate.unpromoted_at.store(now, Ordering::SeqCst);
        }
        is_ended
    }

    /// Returns whether the store's list of serving standbys has any entry. That includes a standby
    /// that has since been promoted, or that an operator has declared gone. Returns false if the
    /// list cannot be read.
    pub fn has_listed_standby(&self) -> bool {
        let stored = self.read::<StandbysRecord>(&StandbysRecord::name());
        stored.is_ok_and(|stored| stored.is_some_and(|stored| !stored.record.0.is_empty()))
    }

    /// Returns whether the store lists a serving standby that was neither promoted nor declared
    /// gone. Returns true if the list cannot be read.
    fn may_have_serving_standby(&self) -> bool {
        match self.read::<StandbysRecord>(&StandbysRecord::name()) {
            Ok(stored) => {
                let mut standbys = stored.into_iter().flat_map(|stored| stored.record.0);
                standbys.any(|standby| standby.until.is_none())
            }
            Err(_) => true,
        }
    }

    fn lacks_required_journal(&self) -> bool {
        self.journal.get().is_some_and(|journal| {
            self.leading_term().is_some() && (journal.is_down() || !self.copies_changes())
        })
    }

    fn is_uncompared(&self) -> bool {
        let is_unconfirmed = self
            .branch()
            .map(|branch| branch.is_some_and(|it| it.state == BranchState::Unconfirmed));
        let is_in_doubt = match self.journal.get().zip(self.gate.clock.get()) {
            Some((journal, clock)) => {
                let age = journal.confirmation().map(|found| found.time.age(&**clock));
                age.is_none_or(|age| age > CONFIRMATION_AGE_MAX) || is_unconfirmed.unwrap_or(true)
            }
            // `is_unconfirmed` is an error if the `JournalRecord` is unreadable. The arm above
            // treats that as doubt, which lasts until the journal's writer replaces the record. A
            // server without a journal has no such writer, so here the doubt would block deletions
            // forever. The error is therefore ignored.
            None => is_unconfirmed.unwrap_or(false) || self.awaits_target_check(),
        };
        let is_moved = self.gate.is_moved.load(Ordering::SeqCst);
        (is_in_doubt || is_moved) && self.leading_term().is_some()
    }

    /// Returns whether the store must be migrated before it serves. That never applies to a serving
    /// standby, which changes nothing and receives the migration from its main server.
    #[cold]
    fn needs_migration(&self) -> bool {
        // A store whose version is unreadable cannot be migrated, and must still serve the calls
        // that it can.
        let Ok(version) = self.version() else {
            return false;
        };
        let is_migrated = self.following().is_some() || version >= StoreVersion::OLDEST_SERVED;
        self.gate
            .is_migrated
            .fetch_or(is_migrated, Ordering::Relaxed);
        !is_migrated
    }
}
