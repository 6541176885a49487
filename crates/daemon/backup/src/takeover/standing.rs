//! Keeps the target's record of the live history true for this server.

use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_core::failure::Failure;
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};

use super::decision::{self, Original, Standing};
use super::evidence::History;
use super::subject::Subject;
use crate::Backups;
use crate::journal::archive::Archive;
use crate::journal::fault::Fault;
use crate::journal::live::LiveRecord;

impl Backups {
    /// Returns the standing of a store that is not on hold, and first records it if necessary.
    pub(crate) async fn enter(
        &self,
        store: &Subject,
        others: &[History],
    ) -> Result<Standing, Fault> {
        let own = store.archive.id();
        let keys = self.site.store().await?;
        let read = move |archive: &Archive| LiveRecord::read(archive, Some(&keys));
        let is_copy = store.copy_of().is_some();
        let record = match store.archive.run(read).await {
            Ok(None) if own == [0; 8] && others.is_empty() && !is_copy => {
                self.set_passed_over(false);
                return Ok(Standing::Live);
            }
            Err(fault) if fault.is_damage() => None,
            read => read?,
        };
        let pending = self.report().pending_record.clone();
        let known = record
            .iter()
            .chain(&pending)
            .find_map(|record| standing_in(record, own))
            .filter(|known| *known != Standing::Contested || !is_copy);
        let mut record = record.unwrap_or_else(|| {
            let ids = others.iter().map(|other| other.archive.id());
            let newest = ids.filter(|id| *id < own || !store.is_settled(*id)).max();
            LiveRecord {
                live: store.copy_of().or(newest).unwrap_or(own),
                ..LiveRecord::default()
            }
        });
        let is_replaced = record.live > own;
        let mut original = Original::Unasked;
        let standing = loop {
            if let Some(standing) = known.or(decision::enter(is_copy, is_replaced, original)) {
                break standing;
            }
            let seniors = [Some(record.live), record.contested_by];
            original = self.ask_any(store, others, seniors).await?;
        };
        self.set_passed_over(match standing {
            Standing::Live => false,
            Standing::Copy => true,
            Standing::Contested => record.live != own,
        });
        let copy_of = (standing == Standing::Copy).then_some(record.live);
        if copy_of != store.copy_of() {
            self.set_copy_of(copy_of).await?;
        }
        if known.is_some() {
            return Ok(standing);
        }
        match standing {
            Standing::Live => {
                // An earlier history stays evidence, because it may be the original's.
                let ids = others.iter().map(|other| other.archive.id());
                let discarded = ids.filter(|id| *id > own && store.is_settled(*id));
                make_live(&mut record, own, discarded);
                // A recovery could not follow the record to a journal without a file.
                if self.journal.is_some() && store.last_stored == 0 {
                    self.report().pending_record = Some(record);
                    return Ok(standing);
                }
            }
            Standing::Copy => record.copies.push(own),
            Standing::Contested => record.contested_by = Some(own),
        }
        self.write_record(&store.archive, record).await?;
        tracing::info!(
            journal = store.archive.name,
            ?standing,
            "recorded this history in the target"
        );
        Ok(standing)
    }

    fn set_passed_over(&self, is_passed_over: bool) {
        if let Some(journal) = &self.journal {
            journal.set_passed_over(is_passed_over);
        }
    }

    /// Writes the record that has awaited the first file of `archive`. After a failure, the next
    /// check of the other histories enters it again.
    pub(crate) async fn write_pending_record(&self, archive: &Archive) {
        let pending = self.report().pending_record.take();
        if let Some(record) = pending.filter(|record| record.live == archive.id())
            && let Err(fault) = self.write_record(archive, record).await
        {
            let finding = fault.finding(Condition::JournalFailing, &*archive.target);
            self.report().comparison = Some(finding);
        }
    }

    /// Enters the history of a server that has just been resumed, or has no journal.
    pub(crate) async fn enter_now(&self) -> Result<Standing, Fault> {
        let without_writer = self
            .core()
            .filter(|_| self.schedule.is_some() && self.journal.is_none())
            .map(|core| (Arc::downgrade(&core), core.records.leading_term()));
        let standing = self.enter_open_store().await;
        // Also after a failure, because the target's permissions need not cover journals.
        if let Some((core, term)) = without_writer
            && let Some(core) = core.upgrade()
        {
            let has_other_history = self.report().comparison.is_some();
            core.records.set_target_check(term, has_other_history);
            if has_other_history && let Err(failure) = remember_fork(&core).await {
                tracing::warn!(%failure, "cannot store that another history exists");
            }
        }
        standing
    }

    /// Reports the fork that the store remembers, unless the target has shown it since the start.
    pub(crate) fn fork_health(&self) -> Option<Finding> {
        let core = self.core()?;
        let time = core.records.fork_found().ok()??;
        let is_due = core.records.leading_term().is_some()
            && !core.records.is(Restriction::Restored)
            && self.report().comparison.is_none();
        is_due.then(|| {
            Condition::HistoryForked.found(
                format!(
                    "another history was found at {}, and nobody has chosen a side",
                    iso8601(time.into())
                ),
                "if the backup target is away or lacks files, fix that; then run `strongroom \
                 resume --dry-run`, and choose with --keep",
            )
        })
    }

    /// Never withdraws a finding, because damage or an outage can hide the other history. Only
    /// `resume` does.
    async fn enter_open_store(&self) -> Result<Standing, Fault> {
        let store = self.describe_open_store().await?;
        let entering = async {
            let others = self.read_others(&store.archive, &[]).await?;
            // A target without journals may lack conditional writes.
            if store.copy_of().is_none() && others.iter().all(|other| other.tip.is_none()) {
                return Ok(Standing::Live);
            }
            // The other history holds deletions up even if the record cannot be written.
            let report = |standing| {
                if let Some(found) = store.other_history(standing, &others) {
                    self.report().comparison = Some(found);
                }
            };
            report(Standing::Live);
            let standing = self.enter(&store, &others).await?;
            report(standing);
            Ok(standing)
        };
        store.archive.unless_stalled(WAIT_MAX, entering).await
    }

    /// Contests the live history for a store that is forked, or is about to leave another history.
    /// If that is a copy, it notes this instead, so that its next history is one too.
    pub(crate) async fn contest(&self, store: &Subject) {
        let (archive, own) = (&store.archive, store.archive.id());
        let contesting = async {
            let record = self.sound_record(archive).await?;
            let Some(mut record) = record.filter(|_| store.copy_of().is_none()) else {
                return Ok(());
            };
            match standing_in(&record, own) {
                Some(Standing::Copy) => self.set_copy_of(Some(record.live)).await,
                Some(Standing::Live | Standing::Contested) => Ok(()),
                None => {
                    record.contested_by = Some(own);
                    self.write_record(archive, record).await
                }
            }
        };
        if let Err(fault) = archive.unless_stalled(WAIT_MAX, contesting).await {
            tracing::warn!(%fault, "cannot check whether this history is the live one");
        }
    }

    /// Returns whether the server that has replaced this one is running. A known copy has no successor.
    pub(super) async fn is_successor_running(&self) -> Result<bool, Fault> {
        let store = self.describe_open_store().await?;
        let asking = async {
            let record = self.record_for(&store).await?;
            Ok(!is_copy_in(&record, &store) && self.displaced(&store, &record).await?.is_none())
        };
        store.archive.unless_stalled(2 * WAIT_MAX, asking).await
    }

    /// Returns the authentic record, or else the one that `store` implies.
    async fn record_for(&self, store: &Subject) -> Result<LiveRecord, Fault> {
        let record = self.sound_record(&store.archive).await?;
        Ok(record.unwrap_or(LiveRecord {
            live: store.copy_of().unwrap_or(store.archive.id()),
            ..LiveRecord::default()
        }))
    }

    /// Returns the histories that `store` displaces if it becomes live, or `None` if the server of the
    /// live or the contesting one is running.
    async fn displaced(
        &self,
        store: &Subject,
        record: &LiveRecord,
    ) -> Result<Option<Vec<History>>, Fault> {
        let evidence = self.read_evidence(&store.archive).await?;
        let mut others = evidence.others;
        // A server on hold does not write its own journal, so another may.
        others.extend(store.is_held.then_some(evidence.own));
        // A running server would report its revocations as copied until it learns that it has lost.
        let seniors = [Some(record.live), record.contested_by];
        let answer = self.ask_any(store, &others, seniors).await?;
        Ok((answer != Original::Running).then_some(others))
    }

    /// Makes this history live for an operator, unless its original is running.
    pub(super) async fn take_over(&self) -> Result<Standing, Fault> {
        let store = self.describe_open_store().await?;
        let (archive, own) = (&store.archive, store.archive.id());
        let taking = async {
            let mut record = self.record_for(&store).await?;
            let Some(others) = self.displaced(&store, &record).await? else {
                return Ok(Standing::Copy);
            };
            // The loser of a contest must not begin it again. This server's own past cannot.
            let contest = record.contested_by.map(|id| [record.live, id]);
            let discarded = others.iter().filter_map(|other| {
                let (id, tip) = (other.archive.id(), other.tip.as_ref());
                let has_lost = contest.is_some_and(|ids| ids.contains(&id))
                    && tip.is_some_and(|tip| tip.is_from_elsewhere(self.home));
                (id > own || (has_lost && id != own)).then_some(id)
            });
            make_live(&mut record, own, discarded);
            self.write_record(archive, record).await?;
            self.set_passed_over(false);
            Ok(Standing::Live)
        };
        archive.unless_stalled(2 * WAIT_MAX, taking).await
    }

    /// Returns whether one of `others` may have become live after the history `own`, which has not contested that.
    pub(crate) async fn is_replaced(
        &self,
        own: &Archive,
        others: &[History],
    ) -> Result<bool, Fault> {
        let id = own.id();
        if others.iter().all(|other| other.archive.id() < id) {
            return Ok(false);
        }
        // Without the record, the comparison that follows decides by the journals alone.
        match self.sound_record(own).await {
            Err(fault) if fault.is_of_one_file() => Ok(true),
            record => Ok(record?.is_none_or(|record| is_replaced_in(&record, id))),
        }
    }

    /// Returns whether a recovery would not take the history of `store`.
    pub(super) async fn is_passed_over(&self, store: &Subject) -> Result<bool, Fault> {
        let (record, own) = (self.sound_record(&store.archive).await?, store.archive.id());
        Ok(store.copy_of().is_some()
            || record.is_some_and(|record| {
                standing_in(&record, own).map_or(record.live > own, |found| found != Standing::Live)
            }))
    }

    /// Keeps that in the store, so that a copy remains one in a target without the record.
    async fn set_copy_of(&self, original: Option<[u8; 8]>) -> Result<(), Fault> {
        let core = self.last_core().ok_or(Fault::Overtaken)?;
        let changes = Changes::default().using_reserve();
        Ok(core
            .records
            .commit_with_journal_record(changes, |lineage| lineage.copy_of = original)
            .await?)
    }

    /// Returns the authentic record, if there is one. Whoever replaces the record or lets a store serve
    /// by it must use this, because a file that cannot be read may be intact.
    pub(crate) async fn sound_record(
        &self,
        archive: &Archive,
    ) -> Result<Option<LiveRecord>, Fault> {
        let keys = self.site.store().await?;
        let read = move |archive: &Archive| LiveRecord::read(archive, Some(&keys));
        match archive.run(read).await {
            Err(fault) if fault.is_damage() => Ok(None),
            read => read,
        }
    }

    pub(crate) async fn write_record(
        &self,
        archive: &Archive,
        record: LiveRecord,
    ) -> Result<(), Fault> {
        let (keys, now) = (self.site.store().await?, self.site.env.clock.now());
        archive
            .run(move |archive| record.write(archive, &keys, now))
            .await
    }

    async fn ask_any(
        &self,
        store: &Subject,
        others: &[History],
        ids: [Option<[u8; 8]>; 2],
    ) -> Result<Original, Fault> {
        let replaced = store.lineage.as_ref().and_then(|lineage| lineage.replaced);
        for other in others {
            let id = Some(other.archive.id());
            // A promotion supersedes a server, whether or not that runs.
            let is_open = other.tip.is_some() && other.end.is_none() && id != replaced;
            let end = other.held.as_deref().unwrap_or(other);
            if ids.contains(&id) && is_open && self.ask(end).await? == Original::Running {
                return Ok(Original::Running);
            }
        }
        Ok(Original::Silent)
    }
}

/// Lets a fork outlast restarts, elections and changes of the configuration. A damaged record stays.
async fn remember_fork(core: &Core) -> Result<(), Failure> {
    let lineage = core.records.lineage().await?;
    if lineage.is_none_or(|lineage| lineage.fork_found.is_some()) {
        return Ok(());
    }
    let (changes, now) = (Changes::default().using_reserve(), core.env.clock.now());
    core.records
        .commit_with_journal_record(changes, |lineage| lineage.fork_found = Some(now.into()))
        .await
}

/// Returns what `record` says of `store`, which is also a copy if it is about to be entered as one.
pub(super) fn recorded_standing(record: Option<&LiveRecord>, store: &Subject) -> Option<Standing> {
    match record {
        Some(record) if is_copy_in(record, store) => Some(Standing::Copy),
        Some(record) => standing_in(record, store.archive.id()),
        None => store.copy_of().map(|_| Standing::Copy),
    }
}

/// Returns whether a history has become live after `own`, which has not contested that.
pub(super) fn is_replaced_in(record: &LiveRecord, own: [u8; 8]) -> bool {
    record.live > own && standing_in(record, own).is_none()
}

fn is_copy_in(record: &LiveRecord, store: &Subject) -> bool {
    let own = store.archive.id();
    record.live != own && (record.copies.contains(&own) || store.copy_of().is_some())
}

fn standing_in(record: &LiveRecord, own: [u8; 8]) -> Option<Standing> {
    if record.copies.contains(&own) {
        Some(Standing::Copy)
    } else if record
        .contested_by
        .is_some_and(|id| own <= record.live.max(id))
    {
        Some(Standing::Contested)
    } else {
        (own == record.live).then_some(Standing::Live)
    }
}

fn make_live(record: &mut LiveRecord, own: [u8; 8], discarded: impl Iterator<Item = [u8; 8]>) {
    record.copies.retain(|id| *id != own);
    record.copies.extend(discarded);
    (record.live, record.contested_by) = (own, None);
}
