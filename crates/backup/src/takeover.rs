//! Compares a store with the journals in its target before the server takes over, and acts on the
//! result (docs/design/takeover.md).

mod catch_up;
mod comparison;
mod copy;
pub(crate) mod evidence;
mod losses;
mod plan;
mod resume;
pub(crate) mod store_progress;
mod subject;

use std::time::Duration;

use strongroom_core::audit::server_events::put_hold;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::state::hold;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::storage::repository::spans::PendingEnd;
use strongroom_health::{Condition, Finding};
use strongroom_store::Commit;

pub use catch_up::CATCH_UP_FILE;
pub use comparison::{Comparison, Difference, Side};
pub use copy::COPIES_FOLDER;
pub(crate) use copy::remove_copies;
pub use losses::{Listing, Losses};
pub use resume::Review;
pub use store_progress::note_move;
pub(crate) use subject::{Subject, own_history, settled_changes};

use crate::Backups;
use crate::journal::fault::Fault;
use crate::journal::replayed::apply_intents;
use copy::JournalCopy;
use evidence::Evidence;
use subject::continues_all;

/// How long the target may be silent during work that the server or an operator waits for.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Whether the compared server has been writing the journal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// It has not, so later files may be its own future.
    Newcomer,
    /// It has, so they are those of a copy.
    Writer,
}

/// The result of a comparison.
pub(crate) enum Verdict {
    /// The server continues the journal.
    Current,
    /// It does so after files without a change, which a copy wrote in this span.
    Retake(u64),
    /// It must first commit these intents, which is all that a crash has cost it.
    CommitIntents(Vec<Commit>),
    /// It must not write the journal.
    GiveWay(Step),
}

/// The way in which a server goes on hold.
pub(crate) enum Step {
    /// With the store as it is.
    Hold(HoldCause),
    /// With the rows of this copy.
    CatchUp(Box<JournalCopy>, HoldCause),
}

/// The state in which [`Backups::prepare_opening`] has left the data folder.
pub struct Opening {
    /// Whether the key process must load `hsm.seal` again.
    pub has_caught_up: bool,
    /// Where the spans of earlier processes ended.
    pub pending_end: Option<PendingEnd>,
}

impl Backups {
    /// Brings the anchored store of a single server up to its journal, or marks it for a hold. Call it
    /// before the records are opened. A node is compared when it leads.
    pub async fn prepare_opening(&self, is_node: bool) -> Result<Opening, Failure> {
        let mut has_caught_up = self.finish_catch_up().await?;
        let site = &self.site;
        if is_node {
            return Ok(Opening {
                has_caught_up,
                pending_end: store_progress::noted(&site.data, &*site.engine)?,
            });
        }
        match self.compare_closed_store().await {
            Ok(None) => {}
            Ok(Some(Step::Hold(cause))) => self.mark_hold(cause)?,
            Ok(Some(Step::CatchUp(copy, cause))) => {
                self.mark_hold(HoldCause::Behind)?;
                if let Err(fault) = self.replace_rows(*copy, cause).await {
                    tracing::error!(%fault, "the store cannot catch up with its journal");
                }
                has_caught_up |= self.finish_catch_up().await?;
            }
            Err(fault) => {
                tracing::warn!(%fault, "cannot compare the store with its journal; nothing is destroyed until that succeeds")
            }
        }
        Ok(Opening {
            has_caught_up,
            pending_end: store_progress::of_closed_store(&site.data, &*site.engine).await?,
        })
    }

    async fn compare_closed_store(&self) -> Result<Option<Step>, Fault> {
        if self.journal_target().is_none() {
            return Ok(None);
        }
        let mut store = self.describe_closed_store().await?;
        if store.awaits_operator {
            return Ok(None);
        }
        let archive = store.archive.clone();
        let own = archive
            .unless_stalled(WAIT_MAX, self.read_own(&archive))
            .await?;
        if let Some(tip) = own
            .tip
            .as_ref()
            .filter(|tip| store.may_have_stopped_during(tip))
        {
            let site = &self.site;
            apply_intents(&*site.engine, tip.intents.clone()).await?;
            if !store.has(tip.point) {
                store_progress::note(&site.data, &*site.engine, tip.point.progress)?;
            }
            store = self.describe_closed_store().await?;
        }
        // The writer records that a standby has taken over.
        if own.end.is_some() && !store.is_held {
            return Ok(None);
        }
        let others = archive
            .unless_stalled(WAIT_MAX, self.read_others(&archive, &[]))
            .await;
        let evidence = Evidence {
            own,
            others: others.unwrap_or_default(),
        };
        if !store.is_held && store.promotion(&evidence.others).is_some() {
            return Ok(None);
        }
        let step = match self.judge(&store, &evidence, Role::Newcomer).await {
            Verdict::GiveWay(step) => step,
            Verdict::CommitIntents(intents) => {
                apply_intents(&*self.site.engine, intents).await?;
                return Ok(None);
            }
            Verdict::Current | Verdict::Retake(_) => return Ok(None),
        };
        // The store lacks no change, but the log lacks the calls that made none.
        if let (Step::Hold(HoldCause::CaughtUp), Some(tip)) = (&step, &evidence.own.tip) {
            self.replace_audit_log(tip.file.link).await?;
        }
        Ok(Some(step))
    }

    /// Decides whether the server of `store` may continue its journal.
    pub(crate) async fn judge(&self, store: &Subject, evidence: &Evidence, role: Role) -> Verdict {
        let own = evidence.own.tip.as_ref();
        let is_established = store.is_established(&evidence.own);
        // A resumed copy must not stop a server that is at the end of its own journal.
        let may_be_behind = !evidence.own.ends_at_or_after(store.last_stored)
            || evidence
                .others
                .iter()
                .any(|other| store.may_continue_in(other));
        if is_established && (role == Role::Writer || !may_be_behind) {
            return Verdict::Current;
        }
        if let Some(tip) = own.filter(|tip| !is_established && store.lacks_only_intents(tip)) {
            return Verdict::CommitIntents(tip.intents.clone());
        }
        let hold = |cause| Verdict::GiveWay(Step::Hold(cause));
        let mut copies = Vec::new();
        for history in evidence
            .all()
            .filter(|history| store.must_answer_for(history))
        {
            let is_own = history.archive.id() == store.archive.id();
            if role == Role::Writer && !is_own {
                continue;
            }
            match self.copy_journal(history).await {
                Ok(copy) => copies.extend(copy.differs().then_some(copy)),
                Err(fault) => {
                    tracing::error!(%fault, journal = history.archive.name, "cannot read the changes that the store lacks");
                    match role {
                        Role::Newcomer if is_own => return hold(HoldCause::Behind),
                        _ if own.is_none() || is_own || store.may_continue_in(history) => {
                            return hold(HoldCause::Forked);
                        }
                        // `resume` reports it.
                        _ => {}
                    }
                }
            }
        }
        if !copies.is_empty() {
            return match store
                .choose_successor(&copies)
                .filter(|_| role == Role::Newcomer)
            {
                Some(index) => {
                    let copy = copies.swap_remove(index);
                    let cause = if continues_all(&copy, &copies) {
                        HoldCause::CaughtUp
                    } else {
                        HoldCause::Forked
                    };
                    Verdict::GiveWay(Step::CatchUp(Box::new(copy), cause))
                }
                None => hold(HoldCause::Forked),
            };
        }
        let Some(tip) = own else {
            return Verdict::Current;
        };
        let has_yielded = tip
            .file
            .link
            .retaken_from
            .is_some_and(|span| store.knows(span));
        match role {
            _ if store.has(tip.snapshot())
                || store.is_held && store.cause == Some(HoldCause::CaughtUp) =>
            {
                Verdict::Current
            }
            Role::Writer if !has_yielded => Verdict::Retake(tip.point.span),
            Role::Writer | Role::Newcomer => hold(HoldCause::CaughtUp),
        }
    }

    /// Carries out `step` on a server whose records are open.
    pub(crate) async fn give_way(&self, store: &Subject, step: Step) -> Result<(), Fault> {
        let cause = match &step {
            Step::Hold(cause) => *cause,
            Step::CatchUp(..) => HoldCause::Behind,
        };
        tracing::warn!(
            ?cause,
            "the journal has files that the store lacks; the server goes on hold"
        );
        self.last_kms()
            .ok_or(Fault::Overtaken)?
            .begin_hold(cause, put_hold)
            .await?;
        self.release_waiters();
        match step {
            _ if store.is_node() => Ok(()),
            Step::CatchUp(copy, cause) => {
                self.catch_up(*copy, cause, catch_up::OwnChanges::Keep)
                    .await
            }
            // This also stops the HSMs.
            Step::Hold(HoldCause::Behind) => self.reopen(async { Ok(()) }).await,
            Step::Hold(_) => Ok(()),
        }
    }

    /// Reports a journal with changes that a restored store lacks, and that nobody has discarded.
    pub(crate) async fn check_held_store(&self) -> Option<Finding> {
        let store = self.describe_open_store().await.ok()?;
        if matches!(store.cause, Some(HoldCause::Behind | HoldCause::Forked)) {
            return None;
        }
        let evidence = store
            .archive
            .unless_stalled(WAIT_MAX, self.read_evidence(&store.archive))
            .await
            .ok()?;
        if let Some(cause) = evidence
            .own
            .unusable_end()
            .filter(|_| !store.discards(&evidence.own))
        {
            return Some(
                Condition::RestoreHold
                    .found(cause, "put good copies back, then run `strongroom resume`"),
            );
        }
        let ahead = evidence
            .all()
            .find(|history| store.must_answer_for(history))?;
        Some(Condition::RestoreHold.found(
            format!(
                "{} goes on after this store, which may lack keys and revocations",
                ahead.archive.name
            ),
            "`strongroom resume --dry-run` lists them",
        ))
    }

    /// Ends the wait of calls and backups for the next journal file.
    pub(crate) fn release_waiters(&self) {
        if let Some(journal) = &self.journal {
            journal.set_down(true);
        }
        drop(self.snapshots.take());
    }

    fn mark_hold(&self, cause: HoldCause) -> Result<(), Failure> {
        hold::mark_as(&self.site.data, cause)
            .map_err(|error| Cause::File(hold::MARKER_FILE, error.kind()).into())
    }
}
