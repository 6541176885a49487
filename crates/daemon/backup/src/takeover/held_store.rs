//! Compares a store on hold with the journals, while its server runs.

use strongroom_core::restriction::Restriction;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_health::{Condition, Finding};
use tokio::sync::MutexGuard;

use super::decision::Role;
use super::evidence::{Evidence, History};
use super::{Step, Subject, Verdict, record_end};
use crate::Backups;
use crate::identity::Provenance;
use crate::journal::fault::Fault;

impl Backups {
    /// Returns whether `store` is on a hold that it began by itself at the end of its journal, in a
    /// folder that is not known to be a copy.
    pub(crate) fn takes_place_of_original(&self, store: &Subject) -> bool {
        store.is_held
            && store.cause == Some(HoldCause::CaughtUp)
            && !store.is_node()
            && self.provenance() < Provenance::Moved
    }

    /// Reports a journal with changes that a restored store lacks, and that nobody has discarded. A
    /// forked store has a condition of its own, and contests the live history instead.
    pub(crate) async fn check_held_store(&self, deciding: MutexGuard<'_, ()>) -> Option<Finding> {
        self.report().compared_end = None;
        let store = self.describe_open_store().await.ok()?;
        // The cause outlasts the hold, and the history that `resume` begins must not contest.
        if store.is_held && store.cause == Some(HoldCause::Forked) && !self.has_only_read(&store) {
            self.contest(&store).await;
        }
        drop(deciding);
        if matches!(store.cause, Some(HoldCause::Behind | HoldCause::Forked)) {
            self.rule_out_promotion();
            return None;
        }
        let reading = Box::pin(self.read_evidence(&store.archive));
        let evidence = store.archive.unless_stalled(WAIT_MAX, reading).await.ok()?;
        // Its own condition then has the remedy.
        if (self.takes_place_of_original(&store)
            && Box::pin(self.give_place_back(&evidence)).await.ok()?)
            || self.last_core()?.records.is(Restriction::Superseded)
        {
            return None;
        }
        self.update_readiness(&store, &evidence);
        let own = store.continued(&evidence.own);
        if let Some(cause) = own.unusable_end().filter(|_| !store.discards(own)) {
            return Some(
                Condition::RestoreHold
                    .found(cause, "put good copies back, then run `strongroom resume`"),
            );
        }
        Some(Condition::RestoreHold.found(
            format!(
                "{} goes on after this store, which may lack keys and revocations",
                find_ahead(&store, &evidence)?.archive.name
            ),
            "`strongroom resume --dry-run` lists them",
        ))
    }

    /// Returns whether `store` has its history from a journal that this data folder has never written.
    /// Every key of such a store is in the target, so it must not keep a recovery from choosing.
    fn has_only_read(&self, store: &Subject) -> bool {
        !store.is_node()
            && store.last_target().is_some()
            && self.last_stored_in(&store.archive) == 0
    }

    /// Stops a server that took the place of its original, if another one has gone on. Returns whether
    /// it did. Any other server on hold may be a test copy, which keeps serving.
    async fn give_place_back(&self, evidence: &Evidence) -> Result<bool, Fault> {
        // An operator who holds the lock may be ending the hold.
        let _deciding = self.deciding.try_lock().map_err(|_| Fault::Overtaken)?;
        let store = self.describe_open_store().await?;
        if store.awaits_operator || !self.takes_place_of_original(&store) {
            return Ok(false);
        }
        let end = evidence.own.end.as_ref();
        if let Some(end) = end.or(store.promotion(&evidence.others)) {
            record_end(&*self.last_core().ok_or(Fault::Overtaken)?, end).await?;
            return Ok(true);
        }
        if find_ahead(&store, evidence).is_none() {
            return Ok(false);
        }
        let step = match Box::pin(self.judge(&store, evidence, Role::Newcomer)).await? {
            // The other server is running, so catching up would not last.
            Verdict::GiveWay(Step::CatchUp(_, HoldCause::CaughtUp)) => {
                Step::Hold(HoldCause::Behind)
            }
            Verdict::GiveWay(Step::Hold(HoldCause::CaughtUp))
            | Verdict::Current
            | Verdict::Retake(_)
            | Verdict::CommitIntents(_) => return Ok(false),
            Verdict::GiveWay(step) => step,
        };
        self.report().stays_behind = matches!(step, Step::Hold(HoldCause::Behind));
        Box::pin(self.give_way(&store, step)).await.map(|()| true)
    }

    /// Where two sites share a load balancer, a server on hold asks for no clients once the journal
    /// shows that the other site has taken over.
    fn update_readiness(&self, store: &Subject, evidence: &Evidence) {
        let own = &evidence.own;
        // An empty mount point says nothing about a promotion.
        let Some(core) = self.last_core().filter(|_| own.tip.is_some()) else {
            return;
        };
        if own.end.is_none() && store.promotion(&evidence.others).is_none() {
            core.records.rule_out_promotion();
            let held = own.held.as_ref().map_or(0, |held| held.listed);
            self.report().compared_end = Some((store.archive.held(own.listed), held));
        } else if core.records.has_listed_standby() && self.standby.get().is_none() {
            // A standby is on hold during its own promotion.
            core.records.suspect_promotion();
        }
    }
}

fn find_ahead<'e>(store: &Subject, evidence: &'e Evidence) -> Option<&'e History> {
    let mut ends = evidence.all().map(|journal| store.continued(journal));
    ends.find(|history| store.must_answer_for(history))
}
