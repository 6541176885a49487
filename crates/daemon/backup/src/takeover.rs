//! Compares a store with the journals in its target before the server takes over, and acts on the
//! result (docs/design/takeover.md).

mod catch_up;
mod comparison;
mod copy;
pub(crate) mod decision;
pub(crate) mod evidence;
mod held_store;
mod losses;
mod plan;
pub(crate) mod question;
mod resume;
mod standing;
mod subject;

use std::collections::BTreeMap;
use std::io;

use strongroom_audit::{Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_core::audit::server_events::{encoded, of_server, put_hold};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::state::hold;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::records::restores::{HoldCause, JournalRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::repository::spans::PendingEnd;
use strongroom_core::unsealed::Core;
use strongroom_store::Commit;

pub use catch_up::CATCH_UP_FILE;
pub use comparison::{Comparison, Difference, Side};
pub use copy::COPIES_FOLDER;
pub(crate) use copy::remove_copies;
pub use losses::{Listing, Losses};
pub use resume::Review;
pub(crate) use subject::{Subject, settled_changes};

use crate::Backups;
use crate::identity::{self, Provenance};
use crate::journal::fault::Fault;
use crate::journal::file::JournalFile;
use crate::journal::live::LiveRecord;
use crate::journal::replayed::apply_intents;
use crate::journal::store_progress;
use copy::JournalCopy;
use decision::{Facts, Outcome, Rival, Role, Rows, Standing};
use evidence::{Evidence, History, Tip};
use standing::{is_replaced_in, recorded_standing};

/// The faults of one comparison, each with the ID of the history that it concerns.
type Faults = Vec<([u8; 8], Fault)>;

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
    /// Whether the store was compared with its journal, if it has one.
    pub is_compared: bool,
    /// Where the spans of earlier processes ended.
    pub pending_end: Option<PendingEnd>,
}

impl Backups {
    /// Restricts `core` by what [`Self::prepare_opening`] has found, and keeps a server without a journal
    /// from destroying anything before it has looked at its target. Call it before `core` is used.
    pub fn restrict_opened(&self, core: &Core) {
        if self.schedule.is_some() && self.journal.is_none() {
            core.records.set_target_check(None, false);
        }
        core.records
            .set_moved(self.provenance() >= Provenance::Moved);
        if std::mem::take(&mut self.report().has_found_promotion) {
            core.records.note_promotion();
        }
        if self.standby.get().is_some_and(|it| it.is_in_command()) {
            // It is being promoted itself.
            core.records.rule_out_promotion();
        }
    }

    /// Brings the anchored store of a single server up to its journal, or marks it for a hold. Call it
    /// before the records are opened. A node is compared when it leads.
    pub async fn prepare_opening(&self, is_node: bool) -> Result<Opening, Failure> {
        let mut has_caught_up = self.finish_catch_up().await?;
        let site = &self.site;
        if is_node {
            // The other nodes recognize the copy of a node.
            self.set_provenance(Provenance::Same);
            return Ok(Opening {
                has_caught_up,
                is_compared: false,
                pending_end: store_progress::noted(&site.data, &*site.engine)?,
            });
        }
        if let Some(machine) = &site.machine {
            self.set_provenance(identity::examine(&site.data, machine));
        }
        // Boxed, as are the other steps of a comparison, because `resume` nests them on one stack.
        let compared = Box::pin(self.compare_closed_store()).await;
        let is_compared = compared.is_ok();
        match compared {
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
        if self.provenance() == Provenance::Copied {
            tracing::warn!(
                "the data folder is a copy of one that still exists; the server goes on hold"
            );
            hold::mark(&site.data).map_err(|error| Cause::File(hold::MARKER_FILE, error.kind()))?;
            self.set_provenance(Provenance::Moved);
        }
        Ok(Opening {
            has_caught_up,
            is_compared,
            pending_end: store_progress::of_closed_store(&site.data, &*site.engine).await?,
        })
    }

    async fn compare_closed_store(&self) -> Result<Option<Step>, Fault> {
        if std::mem::take(&mut self.report().stays_behind) || self.journal_target().is_none() {
            return Ok(None);
        }
        let mut store = self.describe_closed_store().await?;
        if store.awaits_operator {
            return Ok(None);
        }
        let archive = store.archive.clone();
        let hint = self.last_stored_in(&archive);
        let reading = async { Ok(Box::pin(self.read_history(&archive, hint)).await) };
        let own = match archive.unless_stalled(WAIT_MAX, reading).await? {
            (own, None) => own,
            (own, Some(fault)) => {
                return Box::pin(self.compare_with_part(&store, own, fault)).await;
            }
        };
        if let Some(tip) = &store.continued(&own).tip
            && store.may_have_stopped_during(tip)
        {
            let site = &self.site;
            apply_intents(&*site.engine, tip.intents.clone()).await?;
            if !store.has(tip.point) {
                store_progress::note(&site.data, &*site.engine, tip.point.progress)?;
            }
            store = self.describe_closed_store().await?;
        }
        let may_be_superseded = self.may_be_superseded(&store);
        if own.end.is_some() && may_be_superseded {
            self.report().has_found_promotion = true;
            return Ok(None);
        }
        let reading = Box::pin(self.read_others(&archive, &[]));
        // Its own journal alone can show that the store is behind.
        let (others, unread) = match archive.unless_stalled(WAIT_MAX, reading).await {
            Ok(others) => (others, None),
            Err(fault) => (Vec::new(), Some(fault)),
        };
        let evidence = Evidence { own, others };
        if may_be_superseded && store.promotion(&evidence.others).is_some() {
            self.report().has_found_promotion = true;
            return Ok(None);
        }
        let step = match Box::pin(self.judge(&store, &evidence, Role::Newcomer)).await? {
            Verdict::GiveWay(step) => step,
            Verdict::CommitIntents(intents) => {
                apply_intents(&*self.site.engine, intents).await?;
                return Ok(None);
            }
            Verdict::Current | Verdict::Retake(_) => return Ok(None),
        };
        if let (Step::Hold(HoldCause::Forked) | Step::CatchUp(_, HoldCause::Forked), Some(fault)) =
            (&step, unread)
        {
            return Err(fault);
        }
        // The store lacks no change, but the log lacks the calls that made none.
        if let (Step::Hold(HoldCause::CaughtUp), Some(tip)) =
            (&step, &store.continued(&evidence.own).tip)
            && let Err(fault) = self.replace_audit_log(&tip.file.link).await
        {
            // `resume` replaces the log of a store that is behind.
            tracing::error!(%fault, "the store cannot catch up with its journal");
            return Ok(Some(Step::Hold(HoldCause::Behind)));
        }
        Ok(Some(step))
    }

    /// The writer records that a standby has taken over, unless the server is on hold.
    fn may_be_superseded(&self, store: &Subject) -> bool {
        !store.is_held || self.takes_place_of_original(store)
    }

    /// Holds a store that is behind the readable part of its `own` journal. It cannot catch up, because
    /// `fault` may hide the end.
    async fn compare_with_part(
        &self,
        store: &Subject,
        own: History,
        fault: Fault,
    ) -> Result<Option<Step>, Fault> {
        if own.end.is_some() && self.may_be_superseded(store) {
            self.report().has_found_promotion = true;
            return Ok(None);
        }
        let tip = store.continued(&own).tip.as_ref();
        if tip.is_none_or(|tip| store.has_file(tip)) {
            return Err(fault);
        }
        let others = Vec::new();
        match Box::pin(self.judge(store, &Evidence { own, others }, Role::Newcomer)).await? {
            Verdict::GiveWay(
                Step::Hold(HoldCause::Behind)
                | Step::CatchUp(_, HoldCause::Behind | HoldCause::CaughtUp),
            ) => Ok(Some(Step::Hold(HoldCause::Behind))),
            _ => Err(fault),
        }
    }

    /// Gathers the facts for [`decision::compare`], and attaches what its outcome needs.
    ///
    /// # Errors
    /// If a read has failed that could have shown the store to be behind.
    pub(crate) async fn judge(
        &self,
        store: &Subject,
        evidence: &Evidence,
        role: Role,
    ) -> Result<Verdict, Fault> {
        let ends = evidence.all().map(|journal| store.continued(journal));
        let mut histories = Vec::from_iter(ends.filter(|history| store.must_answer_for(history)));
        let (own, mut record, mut faults) = (store.archive.id(), None, Faults::new());
        let has_later = evidence.others.iter().any(|other| other.archive.id() > own);
        if has_later || !histories.is_empty() {
            let reading = self.sound_record(&store.archive);
            match store.archive.unless_stalled(WAIT_MAX, reading).await {
                Ok(read) => record = read,
                Err(fault) => faults.push((own, fault)),
            }
        }
        let standing = recorded_standing(record.as_ref(), store);
        // A known copy is expected to lack the later changes of its original.
        if standing == Some(Standing::Copy) {
            histories.retain(|history| history.archive.id() == own);
        }
        // A server that contests has run beside the other, and reports that.
        let replaces = |id: [u8; 8]| id == own || (id > own && standing.is_none());
        let is_newcomer = role == Role::Newcomer;
        let names_successor = |record: &LiveRecord| has_later && is_replaced_in(record, own);
        let is_known_replaced = is_newcomer && record.as_ref().is_some_and(names_successor);
        let may_be_replaced = is_newcomer && record.as_ref().is_none_or(names_successor);
        let successor = store
            .newest_later(&evidence.others)
            .filter(|_| may_be_replaced && !store.is_held && store.copy_of().is_none());
        let is_replaced = successor.is_some()
            || (is_newcomer && histories.iter().any(|it| replaces(it.archive.id())));
        if is_known_replaced {
            faults.extend(unread_ends(store, &evidence.others));
        }
        let rivals = histories.iter().map(|history| Rival {
            kin: store.kin(&history.archive, history.tip.as_ref()),
            rows: Rows::Unexamined,
        });
        let mut facts = Facts {
            role,
            provenance: self.provenance(),
            last_file: store.last_file(store.continued(&evidence.own)),
            has_end: evidence.own.ends_at_or_after(store.last_stored),
            is_outdated: (!is_replaced).then_some(false),
            rivals: rivals.collect(),
        };
        let mut copies = BTreeMap::new();
        if decision::compare(&facts) == Outcome::Examine {
            copies = self
                .examine(store, &histories, &mut facts, &mut faults)
                .await;
        }
        if facts.is_outdated.is_none() {
            let mut is_outdated = false;
            // It counts before its first change, or the store would serve through the later ones.
            let mut unchanged = None;
            if let Some(history) = successor
                && !copies
                    .values()
                    .any(|copy| copy.archive.name == history.archive.name)
            {
                match Box::pin(self.copy_journal(history)).await {
                    Ok(copy) => unchanged = Some(copy),
                    Err(fault) => faults.push((history.archive.id(), fault)),
                }
            }
            // Without the record, a later history may be that of a test copy. Losing the record does
            // not make a store serve again.
            let is_confirmed = is_known_replaced || store.is_held_behind();
            for copy in copies.values().chain(&unchanged) {
                let id = copy.archive.id();
                if !replaces(id) {
                    continue;
                }
                let found = match id == own || is_confirmed {
                    true => Box::pin(self.outdates(copy, store, &evidence.own)).await,
                    false => Box::pin(self.has_all_changes(copy, store, &evidence.own)).await,
                };
                match found {
                    Ok(outdates) => is_outdated |= outdates,
                    Err(fault) => faults.push((id, fault)),
                }
            }
            facts.is_outdated = Some(is_outdated);
        }
        let outcome = decision::compare(&facts);
        // Damage lasts, so waiting would not help.
        faults.retain(|(id, fault)| replaces(*id) && !fault.is_damage());
        if let Some((_, fault)) = faults.pop().filter(|_| outcome.needs_all_facts()) {
            return Err(fault);
        }
        let tip = store.continued(&evidence.own).tip.as_ref();
        let verdict = match outcome {
            Outcome::Current => Some(Verdict::Current),
            Outcome::Retake => tip.map(|tip| Verdict::Retake(tip.point.span)),
            Outcome::CommitIntents => tip.map(|tip| Verdict::CommitIntents(tip.intents.clone())),
            Outcome::Hold(cause) => Some(Verdict::GiveWay(Step::Hold(cause))),
            Outcome::CatchUp(index, cause) => copies
                .remove(&index)
                .map(|copy| Verdict::GiveWay(Step::CatchUp(Box::new(copy), cause))),
            Outcome::Examine => None,
        };
        Ok(verdict.unwrap_or(Verdict::GiveWay(Step::Hold(HoldCause::Forked))))
    }

    /// Returns `journal` up to the last file that `store` has, or all of it if that file is not found.
    async fn own_part(&self, store: &Subject, journal: &History) -> Result<History, Fault> {
        let held = store
            .is_continued_on_hold(journal)
            .then(|| store.continued(journal));
        for folder in held.into_iter().chain([journal]) {
            if let Some(tip) = self.find_last_shared_file(store, folder).await? {
                let mut part = folder.clone();
                part.tip = Some(tip);
                return Ok(part);
            }
        }
        Ok(journal.clone())
    }

    /// Each writer of a folder has its earlier files, so those that `store` has come first.
    async fn find_last_shared_file(
        &self,
        store: &Subject,
        folder: &History,
    ) -> Result<Option<Tip>, Fault> {
        let (archive, Some(last)) = (&folder.archive, &folder.tip) else {
            return Ok(None);
        };
        if store.has_file(last) {
            return Ok(Some(last.clone()));
        }
        let listing = archive.run(|archive| archive.numbers(1));
        let mut numbers = archive.unless_stalled(WAIT_MAX, listing).await?;
        numbers.retain(|number| *number < last.file.link.number);
        let (mut rest, mut found) = (numbers.as_slice(), None);
        while let (earlier, [middle, later @ ..]) = rest.split_at(rest.len() / 2) {
            let reading = Box::pin(self.read_file(archive, *middle));
            match archive.unless_stalled(WAIT_MAX, reading).await? {
                Some(tip) if store.has_file(&tip) => (rest, found) = (later, Some(tip)),
                _ => rest = earlier,
            }
        }
        Ok(found)
    }

    /// Returns whether `store`, which wrote `journal`, must stop serving in favour of `copy`. Only keys
    /// of its own prevent that, because reads and the server's upkeep also change records.
    async fn outdates(
        &self,
        copy: &JournalCopy,
        store: &Subject,
        journal: &History,
    ) -> Result<bool, Fault> {
        let is_own = copy.archive.id() == store.archive.id() && copy.archive.base.is_none();
        // It catches up if it can, and the intents of a call that was cut short stop no server.
        if is_own && (store.is_ancestor_of(copy) || store.has(copy.tip.snapshot())) {
            return Ok(false);
        }
        if copy.has_all_keys() || store.is_ancestor_of(copy) {
            return Ok(true);
        }
        // A journal that once had all keys of the store has deleted the others.
        let own = self.own_part(store, journal).await?;
        let tip = own.tip.as_ref();
        Ok(tip.is_some_and(|tip| copy.lineage.has(tip.change()))
            && self.copy_journal(&own).await?.has_all_keys())
    }

    /// Returns whether `copy` has every change of `store`, and of its part of `journal`.
    async fn has_all_changes(
        &self,
        copy: &JournalCopy,
        store: &Subject,
        journal: &History,
    ) -> Result<bool, Fault> {
        let own = self.own_part(store, journal).await?;
        let Some(tip) = &own.tip else {
            return Ok(store.is_ancestor_of(copy));
        };
        // A server that was killed has stored bookkeeping after its last file.
        Ok(copy.lineage.has(tip.change())
            && (store.is_ancestor_of(copy) || !self.copy_journal(&own).await?.differs()))
    }

    /// Restores the rivals in `facts`, and returns those that differ from the store by their index.
    async fn examine(
        &self,
        store: &Subject,
        histories: &[&History],
        facts: &mut Facts,
        faults: &mut Faults,
    ) -> BTreeMap<usize, JournalCopy> {
        let (mut differing, mut copies) = (Vec::new(), Vec::new());
        for (index, (rival, history)) in facts.rivals.iter_mut().zip(histories).enumerate() {
            if !facts.role.is_concerned_by(rival.kin) {
                continue;
            }
            match self.copy_journal(history).await {
                Ok(copy) if copy.differs() => {
                    differing.push((index, rival));
                    copies.push(copy);
                }
                Ok(_) => rival.rows = Rows::Equal,
                Err(fault) => {
                    tracing::error!(%fault, journal = history.archive.name, "cannot read the changes that the store lacks");
                    rival.rows = Rows::Unreadable;
                    faults.push((history.archive.id(), fault));
                }
            }
        }
        for ((_, rival), copy) in differing.iter_mut().zip(&copies) {
            rival.rows = store.rows(copy, &copies);
        }
        differing
            .into_iter()
            .map(|(index, _)| index)
            .zip(copies)
            .collect()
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
        self.last_core()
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

    /// Lets a server with a serving standby be ready.
    pub(crate) fn rule_out_promotion(&self) {
        if let Some(core) = self.last_core() {
            core.records.rule_out_promotion();
        }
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

/// Returns why the ends of those `others` could not be read that `store` has not settled.
fn unread_ends(store: &Subject, others: &[History]) -> Faults {
    let unread = others.iter().filter_map(|other| {
        let (id, cause) = (other.archive.id(), store.continued(other).failure.clone()?);
        (!store.is_settled(id)).then(|| (id, Fault::Target(io::Error::other(cause))))
    });
    unread.collect()
}

/// Stops the server for good, because the file `end` shows that a standby was promoted.
pub(crate) async fn record_end(core: &Core, end: &JournalFile) -> Result<(), Failure> {
    core.records.note_promotion();
    let time = iso8601(end.summary.made);
    let event = Record {
        details: Some(Value::texts([("promotionTime", time.as_str())])),
        ..of_server(&core.env, "SupersedeServer")?
    };
    let changes = Changes::default().put_outbox(&event.event_id, &encoded(&event)?);
    let supersede =
        |record: &mut JournalRecord| (record.ended, record.replaced) = (Some(end.id.time), None);
    core.records
        .commit_with_journal_record(changes.using_reserve(), supersede)
        .await
}
