//! Decides what `strongroom resume` would adopt and discard, or why it must refuse.

use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::records::lineage::Settled;
use strongroom_core::storage::records::restores::HoldCause;

use super::comparison::{Comparison, Difference, Side};
use super::copy::JournalCopy;
use super::decision::{self, Choice, Refusal, Request};
use super::evidence::{Evidence, History};
use super::losses::Listing;
use super::subject::{Subject, continues_all};
use crate::Backups;
use crate::history::own_history;
use crate::identity::Provenance;
use crate::journal::fault::Fault;
use crate::journal::{doubt, numbering};
use crate::link::Link;

const CHOOSE: &str = "stop any other server that writes the journal, and then run `strongroom \
                      resume --keep journal` or `strongroom resume --keep store`; `--dry-run` \
                      lists what each loses";
const SEVERAL: &str = "run `strongroom resume --keep store`, and get the keys of each journal with \
                       `strongroom backup recover KEY --until end --journal NAME`; to go on with \
                       one of them instead, first restore it into a new data folder";
const UNREADABLE: &str = "fix that and run `strongroom resume` again, or run `strongroom resume \
                          --keep store` and lose the journal's later changes";
const DAMAGED_END: &str = "put a good, readable copy back and run `strongroom resume` again, or do \
                           without it: `strongroom resume --keep journal` takes the files before \
                           it, and `strongroom resume --keep store` none";
const UNCONFIRMED: &str = "if it wrote later files, copy them back, or promote a standby that has \
                           applied them; if it was not reverted, or no further files exist, run \
                           `strongroom resume --keep store`";
const NODE: &str = "a node cannot take the journal's records; stop all nodes, the leader last, \
                    run 'strongroom move --to sqlite' on it, start it as a single server, and \
                    repeat this command there";
const NO_CHANGES: &str = "the backup target shows no changes of the other history; if the target is \
                          away or lacks files, fix that and repeat the command, or go on without \
                          them: `strongroom resume --keep store`";
const UNRECORDED_MOVE: &str = "the data folder was moved or copied, and the server has not yet \
                               compared it with the backup target; wait a few seconds, or repair \
                               the target, and then run `strongroom resume` again";
const UNLISTED: &str = "the backup target shows no changes of the other history, so the store may \
                        lack its keys and revocations; if the target is only away, the fork is \
                        reported again after its return";

/// A comparison, with the steps that follow from it.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) comparison: Comparison,
    /// The journal to take the records of, and the hold after that.
    pub(super) source: Option<(JournalCopy, HoldCause)>,
    pub(super) settled: Vec<Settled>,
    /// The refusal for an operator who has not chosen to do without the end of a journal.
    pub(super) bad_end: Option<String>,
    pub(super) last_file: OwnEnd,
    /// Whether the store is behind another server, from which it must take the records or the target.
    pub(super) has_successor: bool,
}

/// The last file of the store's own journal.
#[derive(Default)]
pub(super) enum OwnEnd {
    #[default]
    Unread,
    /// The store has it.
    Known(Link),
    /// Its writer has continued the store's audit log.
    Lacked(Link),
}

impl Backups {
    pub(super) async fn plan(&self, keep: Option<Side>) -> Result<Plan, Unchanged> {
        let (core, mut plan) = (self.unsealed()?, Plan::default());
        let cause = core.records.hold_cause();
        let is_held = core.records.is(Restriction::Restored);
        let is_moved = core.records.is_moved() && !is_held;
        if is_moved && self.provenance() >= Provenance::Moved {
            plan.comparison.is_moved = true;
            plan.comparison.needs_settling = true;
            // With a target, the server first looks for its original, and begins a history.
            plan.comparison.refusal = self.schedule.as_ref().map(|_| UNRECORDED_MOVE.to_owned());
            return Ok(plan);
        }
        let lacks_end = core.records.lacks_journal_end().unwrap_or(false);
        plan.comparison.is_unconfirmed = lacks_end;
        plan.comparison.is_moved = is_moved;
        let lineage = core.records.lineage().await?.unwrap_or_default();
        let is_forked = lineage.fork_found.is_some()
            || (self.journal.is_none() && self.report().comparison.is_some());
        if is_forked && !is_held {
            drop(core);
            return Ok(self.plan_end_of_fork(plan, keep).await);
        }
        plan.comparison.needs_settling = is_moved || (lacks_end && !is_held);
        let needs_operator = is_held || is_moved || lacks_end;
        if self.journal.is_none() && !needs_operator && keep != Some(Side::Journal) {
            return Ok(plan);
        }
        let had_journal = lineage.target.is_some() || lineage.branch.is_some();
        // Whether the folder is a clone or an earlier state of the one that writes the journal.
        let mut may_be_clone = false;
        // If its journal cannot be read now, a writer compares it later.
        if is_held && let Ok(history) = own_history(core.records.journal_keys()) {
            let history = history.map_or([0; 8], |id| id.0);
            may_be_clone = numbering::last_stored(&self.site.data, history) > 0;
            plan.settled.push(Settled {
                history,
                change: None,
            });
        }
        drop(core);
        // Turning the journal off stops its writing, but its files remain evidence.
        let compared = self.compare(&mut plan, keep).await;
        // Its history would replace that of an original which cannot reach the target either. An
        // unmounted target can look empty.
        let target = self.schedule.as_ref().map(|it| it.target.to_string());
        let may_displace =
            may_be_clone && target.is_some() && (compared.is_err() || target == lineage.target);
        let is_compared = match compared {
            Ok(is_compared) => is_compared,
            Err(_) if self.journal.is_none() && !had_journal => false,
            Err(fault) => {
                plan.comparison.warnings.push(format!(
                    "the store cannot be compared with its journal ({fault}), so it may lack keys \
                     and revocations"
                ));
                false
            }
        };
        if is_held && lineage.fork_found.is_some() && plan.comparison.differences.is_empty() {
            plan.comparison.warnings.push(UNLISTED.to_owned());
        }
        let needs_journal = keep.map_or(
            matches!(
                cause,
                Some(HoldCause::Behind | HoldCause::CaughtUp | HoldCause::Forked)
            ) || may_displace
                || (plan.comparison.needs_settling && !plan.comparison.is_moved),
            |side| side == Side::Journal,
        );
        if !is_compared && needs_journal {
            plan.comparison.refusal = Some(format!(
                "the journal is missing, unreadable or turned off, so the store may lack keys and \
                 revocations; {UNREADABLE}"
            ));
        }
        Ok(plan)
    }

    /// Plans for a fork that was found without a journal, and that no writer will end. The other
    /// history may have become unreadable in many ways, and then only `--keep store` goes on.
    async fn plan_end_of_fork(&self, mut plan: Plan, keep: Option<Side>) -> Plan {
        plan.comparison.needs_settling = true;
        let fault = self.compare(&mut plan, keep).await.err();
        let comparison = &mut plan.comparison;
        comparison
            .warnings
            .extend(fault.map(|fault| format!("the backup target cannot be read: {fault}")));
        if comparison.differences.is_empty() {
            if keep == Some(Side::Store) {
                comparison.warnings.push(UNLISTED.to_owned());
            } else {
                comparison.refusal.get_or_insert(NO_CHANGES.to_owned());
            }
        }
        plan
    }

    /// Fills `plan`, and returns whether the target has a journal to compare with.
    async fn compare(&self, plan: &mut Plan, keep: Option<Side>) -> Result<bool, Fault> {
        let store = self.describe_open_store().await?;
        let (archive, comparison) = (&store.archive, &mut plan.comparison);
        let evidence = archive
            .unless_stalled(2 * WAIT_MAX, self.read_evidence(archive))
            .await?;
        let compared = usize::from(!store.is_held);
        plan.settled
            .extend(evidence.all().skip(compared).map(History::settled));
        let is_missing = evidence.own.tip.is_none() && evidence.own.failure.is_none();
        if let Some(former) = store.last_target().filter(|_| store.is_held) {
            let target = archive.target.to_string();
            if is_missing {
                comparison.warnings.push(format!(
                    "{target} has no file of {}, so the store may lack keys and revocations",
                    archive.name
                ));
            }
            if is_missing && former != target {
                comparison.warnings.push(format!(
                    "the former target {former} will not get the keys of this server, and will not \
                     show that; if this server replaces its original, recover only from {target}"
                ));
            }
        }
        comparison.has_other_history = !store.is_held
            && (evidence
                .others
                .iter()
                .any(|other| store.competes_with(other))
                || archive
                    .unless_stalled(WAIT_MAX, self.is_passed_over(&store))
                    .await?);
        comparison.needs_settling |= comparison.has_other_history;
        let is_later =
            |it: &History| it.archive.id() > archive.id() || store.is_continued_on_hold(it);
        let is_continued_elsewhere = (evidence.own.tip.as_ref())
            .is_some_and(|tip| !store.has_file(tip) && tip.is_from_elsewhere(self.home));
        plan.has_successor =
            store.is_held_behind() && (is_continued_elsewhere || evidence.all().any(is_later));
        plan.last_file = match &store.continued(&evidence.own).tip {
            Some(tip) if store.has_file(tip) => OwnEnd::Known(tip.file.link.clone()),
            Some(tip) => OwnEnd::Lacked(tip.file.link.clone()),
            None => OwnEnd::Unread,
        };
        let mut undecided = Vec::new();
        for journal in evidence.all().skip(compared) {
            let history = store.continued(journal);
            if let Some(cause) = history.unusable_end() {
                if keep.is_none() && store.needs_end_of(history) {
                    let remedy = if history.tip.is_some() {
                        DAMAGED_END
                    } else {
                        UNREADABLE
                    };
                    plan.bad_end = Some(format!("{cause}\n  {remedy}"));
                } else {
                    comparison.warnings.push(cause);
                }
            }
            undecided.extend(self.weigh(&store, history, keep, comparison).await);
        }
        // A successor without a change of its own may still lack some of the store's.
        if plan.has_successor
            && undecided.is_empty()
            && keep != Some(Side::Store)
            && let Some(history) = store.newest_later(&evidence.others)
        {
            match Box::pin(self.copy_journal(history)).await {
                Ok(copy) if copy.differs() => undecided.push(copy),
                Ok(_) => {}
                Err(fault) => {
                    let name = &history.archive.name;
                    comparison.refusal =
                        Some(format!("{name} cannot be read: {fault}\n  {UNREADABLE}"));
                }
            }
        }
        if store.is_held {
            comparison
                .warnings
                .extend(read_doubts(&store, &evidence).await);
        }
        if store.lacks_journal_end() {
            let doubt = describe_doubt(&store, &evidence);
            let is_restored = store.is_held
                && matches!(
                    store.cause,
                    None | Some(HoldCause::Chosen { .. } | HoldCause::Following)
                );
            if is_restored || !undecided.is_empty() || keep == Some(Side::Store) {
                comparison.warnings.push(doubt);
            } else {
                comparison
                    .refusal
                    .get_or_insert(format!("{doubt}\n  {UNCONFIRMED}"));
            }
        }
        plan.choose(&store, undecided, keep);
        Ok(evidence.own.tip.is_some() || !plan.comparison.differences.is_empty())
    }

    /// Adds `history` to `comparison`, or returns its copy if its changes need a decision.
    async fn weigh(
        &self,
        store: &Subject,
        history: &History,
        keep: Option<Side>,
        comparison: &mut Comparison,
    ) -> Option<JournalCopy> {
        let is_discarded = keep.map_or(store.is_held && store.discards(history), |side| {
            side == Side::Store
        });
        let (name, is_own) = (
            &history.archive.name,
            history.archive.id() == store.archive.id(),
        );
        let copied = match (
            &history.failure,
            store.unknown_move(history).filter(|_| is_own),
        ) {
            (Some(failure), _) if history.tip.is_none() && store.needs_end_of(history) => {
                Err(failure.clone())
            }
            (_, Some(target)) => Err(format!(
                "it continues in {target}, which [backup] must name"
            )),
            _ if store.lacks_changes_of(history) => self
                .copy_journal(history)
                .await
                .map_err(|fault| fault.to_string()),
            _ => return None,
        };
        match copied {
            Ok(copy) if !copy.differs() => {}
            Ok(copy) if is_discarded => {
                comparison
                    .differences
                    .push(difference(store, &copy, Some(Side::Store)))
            }
            Ok(copy) => return Some(copy),
            Err(cause) if is_discarded => {
                comparison.warnings.push(format!(
                    "the later changes of {name} cannot be listed: {cause}"
                ));
            }
            Err(cause) => {
                comparison.refusal = Some(format!(
                    "the later changes of {name} cannot be read: {cause}\n  {UNREADABLE}"
                ));
            }
        }
        None
    }
}

impl Plan {
    /// Carries out [`decision::resume`] for the journals whose changes nobody has discarded.
    fn choose(&mut self, store: &Subject, mut copies: Vec<JournalCopy>, keep: Option<Side>) {
        let choice = decision::resume(&Request {
            keep,
            hold: store.cause.filter(|_| store.is_held),
            is_node: store.is_node(),
            has_other_history: self.comparison.has_other_history || self.has_successor,
            rivals: store.rivals(&copies),
            complete: copies.iter().rposition(|copy| continues_all(copy, &copies)),
        });
        // The newest history that the operator has discarded.
        let (source, newest) = match (choice, store.cause) {
            (Choice::Adopt(index), _) => {
                let known = self.settled.iter().map(|known| known.history);
                (Some(index), known.chain([store.archive.id()]).max())
            }
            (Choice::Follow(index), Some(HoldCause::Chosen { newest, .. })) if keep.is_none() => {
                (Some(index), Some(newest))
            }
            (Choice::Follow(index), _) => (Some(index), None),
            (Choice::KeepStore, _) => (None, None),
            (Choice::Refuse(refusal), _) => {
                self.comparison.refusal.get_or_insert(explain(refusal));
                (None, None)
            }
        };
        for (index, copy) in copies.iter().enumerate() {
            let kept = (source == Some(index)).then_some(Side::Journal);
            self.comparison
                .differences
                .push(difference(store, copy, kept));
        }
        let cause = newest.map_or(HoldCause::Following, |newest| HoldCause::Chosen {
            is_end: true,
            newest,
        });
        self.source = source.map(|index| (copies.swap_remove(index), cause));
    }
}

/// Describes why even the newest journal, from the store's own on, may lack keys.
async fn read_doubts(store: &Subject, evidence: &Evidence) -> Vec<String> {
    let newest = evidence
        .all()
        .filter(|history| history.archive.id() >= evidence.own.archive.id())
        .map(|journal| store.continued(journal))
        .filter_map(|history| Some((&history.archive, &history.tip.as_ref()?.file)))
        .max_by_key(|(archive, _)| archive.id());
    let Some((archive, file)) = newest else {
        return Vec::new();
    };
    let (link, time) = (file.link.clone(), file.summary.made);
    let reading = archive.run(move |archive| doubt::read(archive, &link, time, None));
    match archive.unless_stalled(WAIT_MAX, reading).await {
        Ok(doubts) => doubts.iter().map(ToString::to_string).collect(),
        Err(fault) => vec![format!("{} may lack keys: {fault}", archive.name)],
    }
}

fn explain(refusal: Refusal) -> String {
    match refusal {
        Refusal::Node => NODE.to_owned(),
        Refusal::Several => {
            format!("several journals have different changes that this store lacks\n  {SEVERAL}")
        }
        Refusal::Changes => format!("a journal has changes that this store lacks\n  {CHOOSE}"),
        Refusal::OtherHistory => format!("another copy of this server was resumed\n  {CHOOSE}"),
    }
}

fn difference(store: &Subject, copy: &JournalCopy, kept: Option<Side>) -> Difference {
    Difference {
        journal: copy.archive.name.clone(),
        time: iso8601(copy.tip.file.summary.made),
        kept,
        if_store_is_kept: copy.only_in_journal.clone(),
        if_journal_is_kept: (!store.is_behind(copy)).then(|| copy.only_in_store.clone()),
        deleted_in_journal: match store.is_behind(copy) {
            true => copy.only_in_store.keys.clone(),
            false => Listing::default(),
        },
    }
}

/// Only an operator can know whether the files that have returned are all.
fn describe_doubt(store: &Subject, evidence: &Evidence) -> String {
    let ends = store.left_archives().map(|left| {
        match evidence
            .others
            .iter()
            .find(|other| other.archive.id() == left.id())
            .and_then(|other| Some((other.tip.as_ref()?, &other.moved_to)))
        {
            Some((_, Some(target))) => format!("{} was continued in {target}", left.name),
            Some((tip, None)) => format!(
                "{} now ends at {}",
                left.name,
                iso8601(tip.file.summary.made)
            ),
            None => format!("{} is missing", left.name),
        }
    });
    format!(
        "the server started without the end of its journal, so the store may lack keys and \
         revocations; in {}, {}",
        store.archive.target,
        Vec::from_iter(ends).join(", and ")
    )
}
