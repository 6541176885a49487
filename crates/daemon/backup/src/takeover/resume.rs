//! Carries out `strongroom resume`, with the operator's choice between a store and a journal.

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::{Record, Value};
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::audit::server_events::{encoded, of_server, put_hold};
use strongroom_core::failure::Failure;
use strongroom_core::held_work::{HeldWork, Intent, Kind};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::records::lineage::{BranchState, Settled};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_core::{domain, resumption};

use super::catch_up::OwnChanges;
use super::comparison::{Comparison, Side};
use super::decision::Standing;
use super::plan::{OwnEnd, Plan};
use crate::Backups;
use crate::identity::Provenance;
use crate::journal::archive::SILENCE_MAX;
use crate::journal::fault::Fault;
use crate::link::Link;

const STILL_RUNNING: &str = "the server has caught up, but stays on hold, because a journal has \
                             further changes; stop any server that writes it, and run `strongroom \
                             resume` again";

const IS_COPY: &str = "this server is a copy, so a recovery omits its changes; to replace the \
                       original, stop that, and run `strongroom resume --keep store`";
const IS_CONTESTED: &str = "another server still writes the live history; if this one should go on, \
                            stop that, and run `strongroom resume --keep store` again";
const ORIGINAL_RUNS: &str = "the original server is running, or one that has replaced it; stop it, and run \
                             `strongroom resume --keep store`";
const SUCCESSOR_RUNS: &str = "the server that has gone on without this one is running; to let this one \
                              take over, stop that, and run `strongroom resume --keep journal` again";
const UNAUDITED: &str = "the audit log did not take the record of this choice; check its disk";

/// How long `resume` waits for the first journal file or backup.
const COPY_TIME_MAX: Duration = Duration::from_secs(10);

/// The result of [`Backups::resume`].
pub struct Review {
    /// The comparison that was, or would be, acted on.
    pub comparison: Comparison,
    /// The work that was waiting; absent if nothing restricted the server.
    pub work: Option<HeldWork>,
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
        let deciding = tokio::time::timeout(2 * SILENCE_MAX, self.deciding.lock()).await;
        let deciding = deciding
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
            bad_end,
            has_successor,
        } = Box::pin(self.plan(keep)).await?;
        comparison.refusal = bad_end.or(comparison.refusal);
        let catches_up = source.is_some();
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
            if (comparison.has_other_history || has_successor) && source.is_none() {
                match self.take_over().await {
                    Ok(Standing::Live) => {}
                    Ok(_) => return Err(refused(ORIGINAL_RUNS)),
                    Err(fault) => {
                        return Err(refused(&format!(
                            "the choice cannot be recorded in the backup target: {fault}; fix that, \
                         and run `strongroom resume` again"
                        )));
                    }
                }
            }
            if let Some((copy, cause)) = source {
                // Beside its successor, it would serve through that server's later revocations.
                if has_successor
                    && Box::pin(self.is_successor_running())
                        .await
                        .map_err(not_resumed)?
                {
                    return Err(refused(SUCCESSOR_RUNS));
                }
                let own_changes = if keep.is_some() {
                    OwnChanges::Discard
                } else {
                    OwnChanges::Keep
                };
                Box::pin(self.catch_up(copy, cause, own_changes))
                    .await
                    .map_err(not_resumed)?;
                self.audit_choice(&comparison).await?;
                let next = Box::pin(self.plan(None)).await?;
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
            }
            self.keep_store(last_file).await?;
            // Without a target, there is nothing to contest.
            if let Ok(store) = self.describe_open_store().await
                && store.is_held
            {
                self.contest(&store).await;
            }
        }
        let mut work = resumption::review(&*self.unsealed()?, intent, &settled).await?;
        let has_new_history = work.is_some() || comparison.is_moved;
        if work.is_none() && comparison.needs_settling {
            work = Some(self.settle(intent, &settled).await?);
        }
        if intent == Intent::Resume && has_new_history {
            self.set_provenance(Provenance::Same);
            comparison.stopped_standbys = self.describe_stopped_standbys().await;
        }
        if intent == Intent::Resume && work.is_some() {
            if !catches_up && self.audit_choice(&comparison).await.is_err() {
                comparison.warnings.push(UNAUDITED.to_owned());
            }
            self.report().comparison = None;
            self.report().has_settled = true;
            let entered = self.enter_now().await;
            // The writer needs it to begin a history.
            drop(deciding);
            match entered {
                Ok(Standing::Copy) => comparison.warnings.push(IS_COPY.to_owned()),
                Ok(Standing::Contested) => comparison.warnings.push(IS_CONTESTED.to_owned()),
                Ok(Standing::Live) | Err(_) => {}
            }
            comparison.pending_copy = match entered {
                Err(fault) if self.journal.is_some() => Some(fault.to_string()),
                _ => self.wait_for_copy().await.err(),
            };
        }
        Ok(Review { comparison, work })
    }

    /// Names the serving standbys, unless they follow the new history because a promotion began it.
    async fn describe_stopped_standbys(&self) -> Option<String> {
        let mut standbys = self.core()?.other_standbys().ok()?;
        standbys.retain(|standby| standby.until.is_none());
        if standbys.is_empty() || self.standby.get().is_some() {
            return None;
        }
        let names = Vec::from_iter(standbys.into_iter().map(|standby| standby.name));
        Some(format!(
            "the standby {} now refuses calls, because it cannot tell this server from a copy; set \
             follow = \"{}\" in its [standby] table, and restart it",
            names.join(", "),
            self.describe_open_store().await.ok()?.archive.name
        ))
    }

    /// Waits for the next journal file, or else for a backup that is due. Until the live history has
    /// either, a recovery cannot follow the record that names it.
    async fn wait_for_copy(&self) -> Result<(), String> {
        let late = || format!("it takes longer than {} seconds", COPY_TIME_MAX.as_secs());
        let Some(journal) = &self.journal else {
            let waited = tokio::time::timeout(COPY_TIME_MAX, self.wait_for_due_backup()).await;
            waited.map_err(|_| late())?;
            let failure = self.schedule_health().into_iter().next();
            return failure.map_or(Ok(()), |failure| Err(failure.cause));
        };
        let is_writer = self
            .core()
            .is_some_and(|core| core.records.writes_journal());
        if is_writer && !journal.wait_for_next_file(COPY_TIME_MAX).await {
            return Err(late());
        }
        Ok(())
    }

    /// Keeps the store of a server that is not on hold. Its deletions may have been cancelled elsewhere.
    async fn settle(&self, intent: Intent, settled: &[Settled]) -> Result<HeldWork, Unchanged> {
        let core = self.unsealed()?;
        let work = resumption::review_deletions(&core, intent).await?;
        if intent == Intent::Resume {
            let postponed = work
                .items
                .get(&Kind::PostponedDeletion)
                .map_or(0, |items| items.count)
                .to_string();
            let event = Record {
                details: Some(Value::texts([("postponedDeletions", postponed.as_str())])),
                ..of_server(&core.env, "ResumeServer").map_err(Failure::from)?
            };
            let changes = Changes::default().put_outbox(&event.event_id, &encoded(&event)?);
            core.records
                .commit_with_journal_record(changes.using_reserve(), |record| {
                    record.fork_found = None;
                    record.settle(settled);
                    if let Some(branch) = &mut record.branch {
                        branch.state = BranchState::Confirmed;
                    }
                })
                .await?;
        }
        Ok(work)
    }

    /// Prepares a store that was behind or forked to go on without the journal up to `last_file`.
    async fn keep_store(&self, last_file: OwnEnd) -> Result<(), Unchanged> {
        let core = self.unsealed()?;
        let is_behind = match core.records.hold_cause() {
            Some(HoldCause::Behind) => true,
            Some(HoldCause::Forked) => false,
            _ => return Ok(()),
        };
        if core.nodes().is_some() {
            if is_behind {
                core.begin_hold(HoldCause::Forked, put_hold).await?;
            }
            return Ok(());
        }
        drop(core);
        let replace_log = async {
            match last_file {
                OwnEnd::Known(_) if is_behind => {}
                OwnEnd::Known(link) | OwnEnd::Lacked(link) => self.replace_audit_log(&link).await?,
                OwnEnd::Unread if is_behind => self.replace_audit_log(&Link::default()).await?,
                OwnEnd::Unread => {}
            }
            // Only now, so that a repeated command replaces the log too. Its held work is changed next.
            if is_behind {
                self.mark_hold(HoldCause::Forked)?;
            }
            Ok(())
        };
        // This also starts the HSMs of a server that was behind.
        self.reopen(replace_log).await.map_err(not_resumed)?;
        Ok(self.unsealed()?.store_hold(put_hold).await?)
    }

    /// Records a choice that has taken effect.
    async fn audit_choice(&self, comparison: &Comparison) -> Result<(), Unchanged> {
        let core = self.unsealed()?;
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
                ..of_server(&core.env, "ChooseHistory").map_err(Failure::from)?
            };
            domain::append_audit_record(&core, &event)
                .await
                .map_err(|error| refused(&error.to_string()))?;
        }
        Ok(())
    }

    pub(super) fn unsealed(&self) -> Result<Arc<Core>, Unchanged> {
        self.core().ok_or_else(|| refused("the server is sealed"))
    }
}

fn not_resumed(fault: Fault) -> Unchanged {
    refused(&format!(
        "the server is not resumed: {fault}; see `strongroom status`, and then repeat the command"
    ))
}

fn refused(reason: &str) -> Unchanged {
    Unchanged::Refused(reason.to_owned())
}
