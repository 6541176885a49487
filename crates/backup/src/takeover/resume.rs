//! The comparison before `strongroom resume`, and the operator's choice between a store and a journal.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_audit::{Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events::{of_server, put_hold};
use strongroom_core::failure::Failure;
use strongroom_core::held_work::{HeldWork, Intent};
use strongroom_core::kms::Kms;
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::records::lineage::{Settled, UnconfirmedStart};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::storage::repository::Changes;
use strongroom_core::{domain, resumption};

use super::catch_up::OwnChanges;
use super::comparison::{Comparison, Difference, Side};
use super::copy::JournalCopy;
use super::evidence::{Evidence, History};
use super::subject::{Subject, continues_all};
use crate::Backups;
use crate::journal::fault::Fault;
use crate::link::Link;

const CHOOSE: &str = "stop any other server that writes the journal, and then run `strongroom \
                      resume --keep journal` or `strongroom resume --keep store`; `--dry-run` \
                      lists what each loses";
const UNREADABLE: &str = "fix that and run `strongroom resume` again, or run `strongroom resume \
                          --keep store` and lose the journal's later changes";
const UNCONFIRMED: &str = "copy them back, or promote a standby that has applied them; if the \
                           server was not reverted, or no further files exist, run `strongroom \
                           resume --keep store`";
const NODE: &str = "a node cannot take the journal's records; stop all nodes, the leader last, \
                    run `strongroom move --to sqlite` on it, start it as a single server, and \
                    repeat this command there";
const STILL_RUNNING: &str = "the server has caught up, but stays on hold, because a journal has \
                             further changes; stop any server that writes it, and run `strongroom \
                             resume` again";

/// The result of [`Backups::resume`].
pub struct Review {
    /// The comparison that was, or would be, acted on.
    pub comparison: Comparison,
    /// The work that was waiting; absent if the server was not on hold.
    pub work: Option<HeldWork>,
}

/// A comparison, with the steps that follow from it.
#[derive(Default)]
struct Plan {
    comparison: Comparison,
    /// The journal to take the records of, and the hold after that.
    source: Option<(JournalCopy, HoldCause)>,
    settled: Vec<Settled>,
    /// The last file of the store's own journal.
    last_file: Option<Link>,
}

impl Backups {
    /// Compares the store with the target, and lists the held work. With [`Intent::Resume`], it also
    /// catches up or discards, and ends the hold. It loses no more than the `listed_keys`. Call it on the leader.
    pub async fn resume(
        &self,
        intent: Intent,
        keep: Option<Side>,
        listed_keys: Option<usize>,
    ) -> Result<Review, Unchanged> {
        let deciding = tokio::time::timeout(2 * WAIT_MAX, self.deciding.lock()).await;
        let _deciding = deciding
            .map_err(|_| refused("another comparison with the journal is under way; try again"))?;
        self.unsealed()?.store_hold(put_hold).await?;
        if self.unsealed()?.records.is(Restriction::Superseded) {
            return Err(refused(
                "a standby has replaced this server, and may have newer keys; restore from its \
                 journal instead",
            ));
        }
        let Plan {
            mut comparison,
            source,
            mut settled,
            last_file,
        } = self.plan(keep).await?;
        if intent == Intent::Resume {
            comparison
                .refusal
                .as_deref()
                .map_or(Ok(()), |reason| Err(refused(reason)))?;
            if listed_keys.is_some_and(|listed| comparison.lost_keys() > listed) {
                return Err(refused(
                    "more keys would be lost than were listed; stop the server that creates them, \
                     and repeat the command",
                ));
            }
            self.audit_choice(&comparison).await?;
            if let Some((copy, cause)) = source {
                let own_changes = if keep.is_some() {
                    OwnChanges::Discard
                } else {
                    OwnChanges::Keep
                };
                self.catch_up(copy, cause, own_changes)
                    .await
                    .map_err(|fault| {
                        refused(&format!(
                            "the server is not resumed: {fault}; see `strongroom status`, and \
                             then repeat the command"
                        ))
                    })?;
                let next = self.plan(None).await?;
                if next.source.is_some() || next.comparison.refusal.is_some() {
                    let has_changes = !next.comparison.differences.is_empty();
                    let reason = next.comparison.refusal.filter(|_| !has_changes);
                    return Err(refused(reason.as_deref().unwrap_or(STILL_RUNNING)));
                }
                comparison
                    .differences
                    .retain(|difference| difference.kept == Some(Side::Journal));
                comparison.differences.extend(next.comparison.differences);
                comparison.warnings = next.comparison.warnings;
                settled = next.settled;
            } else if comparison.needs_settling() {
                let changes = Changes::default().using_reserve();
                self.unsealed()?
                    .records
                    .commit_with_journal_record(changes, |record| {
                        record.settle(&settled);
                        record.unconfirmed = None;
                    })
                    .await?;
            }
            self.keep_store(last_file).await?;
        }
        let work = resumption::review(&*self.unsealed()?, intent, &settled).await?;
        if intent == Intent::Resume && (work.is_some() || comparison.has_other_history) {
            self.report().comparison = None;
        }
        Ok(Review { comparison, work })
    }

    async fn plan(&self, keep: Option<Side>) -> Result<Plan, Unchanged> {
        let cause = self.unsealed()?.records.hold_cause();
        let mut plan = Plan::default();
        let is_compared = match self.compare(&mut plan, keep).await {
            Ok(is_compared) => is_compared,
            Err(_) if self.journal.is_none() => false,
            Err(fault) => {
                plan.comparison.warnings.push(format!(
                    "the store cannot be compared with its journal ({fault}), so it may lack keys \
                     and revocations"
                ));
                false
            }
        };
        let needs_journal = keep.map_or(
            matches!(
                cause,
                Some(HoldCause::Behind | HoldCause::CaughtUp | HoldCause::Forked)
            ) || plan.comparison.is_unconfirmed,
            |side| side == Side::Journal,
        );
        if !is_compared && needs_journal {
            plan.comparison.refusal = Some(format!(
                "the journal is missing, unreadable or turned off; {UNREADABLE}"
            ));
        }
        Ok(plan)
    }

    /// Fills `plan`, and returns whether the target has a journal to compare with.
    async fn compare(&self, plan: &mut Plan, keep: Option<Side>) -> Result<bool, Fault> {
        let store = self.describe_open_store().await?;
        let (archive, comparison) = (&store.archive, &mut plan.comparison);
        // If its journal cannot be read now, the writer compares it later.
        plan.settled.extend(store.is_held.then(|| Settled {
            history: archive.id(),
            change: None,
        }));
        let unconfirmed = store
            .lineage
            .as_ref()
            .and_then(|lineage| lineage.unconfirmed.as_ref());
        comparison.is_unconfirmed = unconfirmed.is_some();
        let reading = async {
            let evidence = self.read_evidence(archive).await?;
            let earlier = self.read_unconfirmed(&store, &evidence).await?;
            Ok((store.unknown_move(&evidence.own), evidence, earlier))
        };
        let (new_target, evidence, earlier) = archive.unless_stalled(2 * WAIT_MAX, reading).await?;
        if evidence.own.tip.is_none()
            && store.is_held
            && store
                .lineage
                .as_ref()
                .is_some_and(|lineage| lineage.target.is_some())
        {
            comparison.warnings.push(format!(
                "{} has no file of {}, so the store may lack keys and revocations",
                archive.target, archive.name
            ));
        }
        comparison.has_other_history = !store.is_held
            && evidence
                .others
                .iter()
                .any(|other| store.competes_with(other));

        plan.last_file = evidence.own.tip.as_ref().map(|tip| tip.file.link);
        let mut undecided = Vec::new();
        let histories = || evidence.all().skip(usize::from(!store.is_held));
        plan.settled.extend(histories().map(History::settled));
        for history in histories().chain(&earlier) {
            let is_discarded = keep.map_or(store.is_held && store.discards(history), |side| {
                side == Side::Store
            });
            let name = &history.archive.name;
            match history.unusable_end() {
                Some(cause)
                    if store.is_held
                        && *name == archive.name
                        && !is_discarded
                        && keep.is_none() =>
                {
                    comparison.refusal = Some(format!("{cause}\n  {UNREADABLE}"));
                }
                cause => comparison.warnings.extend(cause),
            }
            let copied = match (
                &history.failure,
                new_target.as_ref().filter(|_| *name == archive.name),
            ) {
                (Some(failure), _) => Err(failure.clone()),
                (_, Some(target)) => Err(format!(
                    "it continues in {target}, which [backup] must name"
                )),
                _ if store.lacks_changes_of(history) => self
                    .copy_journal(history)
                    .await
                    .map_err(|fault| fault.to_string()),
                _ => continue,
            };
            match copied {
                Ok(copy) if !copy.differs() => {}
                Ok(copy) if is_discarded => {
                    comparison
                        .differences
                        .push(difference(&store, &copy, Some(Side::Store)))
                }
                Ok(copy) => undecided.push(copy),
                Err(cause) if is_discarded || history.failure.is_some() => {
                    comparison.warnings.push(format!(
                        "the later changes of {name} cannot be listed: {cause}"
                    ))
                }
                Err(cause) => {
                    comparison.refusal = Some(format!(
                        "the later changes of {name} cannot be read: {cause}\n  {UNREADABLE}"
                    ))
                }
            }
        }
        let is_confirmed = |start: &UnconfirmedStart| {
            earlier.iter().any(|part| {
                part.archive.id() == archive.id()
                    && part.ends_at_or_after(start.stored)
                    && part.listed < start.first
            })
        };
        // Only the store that made a start knows which files would confirm it.
        let doubt = store.describe_unknown_start(&evidence.own).or_else(|| {
            (!unconfirmed.into_iter().flatten().all(is_confirmed)).then(|| {
                format!(
                    "{} in {} still lacks the files that would confirm this store",
                    archive.name, archive.target
                )
            })
        });
        if let Some(cause) = doubt {
            let has_choice = !undecided.is_empty() || keep == Some(Side::Store);
            match has_choice || (store.is_held && store.cause != Some(HoldCause::CaughtUp)) {
                true => comparison.warnings.push(cause),
                false => comparison.refusal = Some(format!("{cause}\n  {UNCONFIRMED}")),
            }
        }
        plan.choose(&store, undecided, keep);
        Ok(evidence.own.tip.is_some() || !plan.comparison.differences.is_empty())
    }

    /// Reads the journals as they were before each unconfirmed start, because an operator may have copied
    /// those files back.
    async fn read_unconfirmed(
        &self,
        store: &Subject,
        evidence: &Evidence,
    ) -> Result<Vec<History>, Fault> {
        let mut own = store
            .lineage
            .as_ref()
            .and_then(|lineage| lineage.unconfirmed.clone());
        let mut parts = Vec::new();
        for history in evidence.all() {
            let mut starts = BTreeSet::from_iter(
                own.take()
                    .into_iter()
                    .flatten()
                    .map(|start| start.first)
                    .chain(store.unconfirmed_start_of(history)),
            );
            while let Some(first) = starts.pop_last() {
                let part = self.read_before(&history.archive, first).await?;
                starts.retain(|start| *start <= part.listed);
                starts.extend(
                    store
                        .unconfirmed_start_of(&part)
                        .filter(|start| *start < first),
                );
                parts.push(part);
            }
        }
        Ok(parts)
    }

    /// Prepares a store that was behind or forked to go on without the journal up to `last_file`.
    async fn keep_store(&self, last_file: Option<Link>) -> Result<(), Unchanged> {
        let kms = self.unsealed()?;
        match kms.records.hold_cause() {
            // Its held work must be changed next.
            Some(HoldCause::Behind) => kms.begin_hold(HoldCause::Forked, put_hold).await?,
            Some(HoldCause::Forked) => {}
            _ => return Ok(()),
        }
        if kms.nodes().is_some() {
            return Ok(());
        }
        drop(kms);
        let replace_log = async {
            match last_file {
                Some(link) => self.replace_audit_log(link).await,
                None => Ok(()),
            }
        };
        // This also starts the HSMs of a server that was behind.
        self.reopen(replace_log)
            .await
            .map_err(|fault| refused(&format!("the server is not resumed: {fault}")))
    }

    /// Writes to the log itself, because the store's outbox may be replaced.
    async fn audit_choice(&self, comparison: &Comparison) -> Result<(), Unchanged> {
        let kms = self.unsealed()?;
        for difference in &comparison.differences {
            let side = match difference.kept {
                Some(Side::Store) => "store",
                Some(Side::Journal) => "journal",
                None => continue,
            };
            let counts = difference.losses().map_or([0; 2], |losses| {
                [losses.keys.count, losses.revocations.count]
            });
            let [keys, revocations] = counts.map(|count| count.to_string());
            let details = [
                ("journal", difference.journal.as_str()),
                ("lastFileTime", &difference.time),
                ("kept", side),
                ("lostKeys", &keys),
                ("undoneRevocations", &revocations),
            ];
            let event = Record {
                details: Some(Value::texts(details)),
                ..of_server(&kms.env, "ChooseHistory").map_err(Failure::from)?
            };
            domain::append_audit_record(&kms, &event)
                .await
                .map_err(|error| refused(&error.to_string()))?;
        }
        Ok(())
    }

    fn unsealed(&self) -> Result<Arc<Kms>, Unchanged> {
        self.kms().ok_or_else(|| refused("the server is sealed"))
    }
}

impl Plan {
    /// Decides about the journals whose changes nobody has discarded.
    fn choose(&mut self, store: &Subject, mut copies: Vec<JournalCopy>, keep: Option<Side>) {
        let is_followed = |copy: &JournalCopy| {
            store.is_held
                && match store.cause {
                    Some(HoldCause::CaughtUp | HoldCause::Behind) => true,
                    Some(HoldCause::Following | HoldCause::Chosen { .. }) => {
                        copy.archive.id() == store.archive.id()
                    }
                    Some(HoldCause::Forked) | None => false,
                }
        };
        let successor = store.choose_successor(&copies);
        let chosen = match keep {
            Some(_) => successor
                .or_else(|| copies.iter().rposition(|copy| continues_all(copy, &copies)))
                .or(copies.len().checked_sub(1)),
            None => successor.filter(|index| copies.get(*index).is_some_and(is_followed)),
        };
        let comparison = &mut self.comparison;
        for (index, copy) in copies.iter().enumerate() {
            comparison.differences.push(difference(
                store,
                copy,
                (chosen == Some(index) && !store.is_node()).then_some(Side::Journal),
            ));
        }
        let refusal = match chosen {
            Some(_) if store.is_node() => NODE.to_owned(),
            Some(index) => {
                let is_complete = copies
                    .get(index)
                    .is_some_and(|copy| continues_all(copy, &copies));
                let newest = match (keep, store.cause) {
                    (Some(_), _) if is_complete => self
                        .settled
                        .iter()
                        .map(|known| known.history)
                        .chain([store.archive.id()])
                        .max(),
                    (None, Some(HoldCause::Chosen { newest, .. })) => Some(newest),
                    _ => None,
                };
                // Keeping an earlier part of the store's own journal discards the files after it.
                let is_end = !copies
                    .get(index)
                    .zip(self.last_file)
                    .is_some_and(|(copy, last)| {
                        copy.archive.id() == store.archive.id()
                            && copy.tip.file.link.number < last.number
                    });
                let cause = newest.map_or(HoldCause::Following, |newest| HoldCause::Chosen {
                    is_end,
                    newest,
                });
                self.source = Some((copies.swap_remove(index), cause));
                return;
            }
            None if !copies.is_empty() => {
                format!("a journal has changes that this store lacks\n  {CHOOSE}")
            }
            None if comparison.has_other_history && keep.is_none() => {
                format!("another copy of this server was resumed\n  {CHOOSE}")
            }
            None => return,
        };
        comparison.refusal.get_or_insert(refusal);
    }
}

fn difference(store: &Subject, copy: &JournalCopy, kept: Option<Side>) -> Difference {
    Difference {
        journal: copy.archive.name.clone(),
        time: iso8601(copy.tip.file.summary.made),
        kept,
        if_store_is_kept: copy.only_in_journal.clone(),
        if_journal_is_kept: (!store.is_behind(copy)).then(|| copy.only_in_store.clone()),
    }
}

fn refused(reason: &str) -> Unchanged {
    Unchanged::Refused(reason.to_owned())
}
