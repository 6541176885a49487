//! Begins and ends the spans of the store's lineage (docs/design/takeover.md).
//!
//! A *span* is the series of commits that one server process or cluster leader has made. The
//! *lineage* lists the spans that the store descends from, and is kept in the [`JournalRecord`]. A
//! *term* is the period in which one node leads a cluster.
//!
//! INVARIANT: in a store that has ever had a journal, every change belongs to a span that this process
//! began in its present term.

use std::sync::Mutex;

use minicbor::{Decode, Encode};
use strongroom_store::{Expect, Outcome, StoreError, Transaction};

use super::{Changes, Repository};
use crate::failure::{Failure, skip_damage};
use crate::restriction::Activity;
use crate::storage::journal::holds_changes;
use crate::storage::records::lineage::Progress;
use crate::storage::records::restores::JournalRecord;
use crate::threads::sharded::locked;

/// The position in the store at which an earlier server process stopped, leaving its spans open. It
/// is *pending* until it is written to the [`JournalRecord`] as the end of those spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PendingEnd {
    /// The version of the [`JournalRecord`] that has these spans.
    #[n(0)]
    pub version: u64,
    /// Their end.
    #[n(1)]
    pub progress: Progress,
}

#[derive(Default)]
pub(super) struct Spans {
    /// Held while the [`JournalRecord`] changes.
    turn: tokio::sync::Mutex<()>,
    /// The term in which this process began the open span.
    term: Mutex<Option<u64>>,
    pending: Mutex<Option<PendingEnd>>,
}

impl Repository {
    /// Returns the term in which this server leads, which is 0 on a single server.
    pub fn leading_term(&self) -> Option<u64> {
        let Some(nodes) = self.nodes() else {
            return Some(0);
        };
        let progress = nodes.replica().progress();
        progress.is_leading.then_some(progress.position.term)
    }

    /// Returns the current position of the store.
    pub async fn progress(&self) -> Result<Progress, Failure> {
        if let Some(nodes) = self.nodes() {
            return Ok(after_intents(nodes.replica().progress().position.index));
        }
        match self.store.commit(Transaction::new()).await? {
            Outcome::Committed { sequence } => Ok(Progress::of_server(sequence)),
            Outcome::Conflict { .. } => Err(Failure::Conflict),
        }
    }

    /// Returns the lineage with all spans closed, or `None` if its record is damaged.
    pub async fn lineage(&self) -> Result<Option<JournalRecord>, Failure> {
        let _turn = self.spans.turn.lock().await;
        let (expect, record) = self.read_replaceable(&JournalRecord::name())?;
        let Some(mut record): Option<JournalRecord> = record else {
            return Ok((expect == Expect::Absent).then(JournalRecord::default));
        };
        record.close(self.end_of_open_spans(expect).await?);
        Ok(Some(record))
    }

    /// Sets where the spans of an earlier process ended. Call it before any commit.
    pub fn set_pending_end(&self, end: Option<PendingEnd>) {
        *locked(&self.spans.pending) = end;
    }

    /// Writes the pending end to the [`JournalRecord`]. Otherwise later commits could count towards
    /// the earlier spans, and a rolled-back store would seem to have changes that it has lost.
    pub async fn store_pending_end(&self) -> Result<(), Failure> {
        let _turn = self.spans.turn.lock().await;
        let stored = skip_damage(self.read::<JournalRecord>(&JournalRecord::name()))?.flatten();
        let pending = locked(&self.spans.pending).map(|end| end.version);
        if stored
            .is_some_and(|stored| Some(stored.version) == pending && stored.record.has_open_span())
        {
            self.update(Changes::default().using_reserve(), |_| {})
                .await?;
        }
        Ok(())
    }

    /// Begins a span, and returns its ID. In a cluster, the commit proves that this node leads.
    ///
    /// `edit` is applied after the earlier spans are closed. If old spans are pruned from the
    /// lineage, the span with the ID `needed` is kept.
    pub async fn begin_span(
        &self,
        needed: Option<u64>,
        edit: impl FnOnce(&mut JournalRecord) + Send,
    ) -> Result<u64, Failure> {
        let _turn = self.spans.turn.lock().await;
        self.open_span(None, needed, edit).await
    }

    /// Ends this process's span at `end`. If `has_later_changes` returns true, the store has
    /// changes after `end`, and a new span is begun for them.
    pub async fn end_span(
        &self,
        end: Progress,
        has_later_changes: impl FnOnce() -> bool + Send,
    ) -> Result<(), Failure> {
        let _turn = self.spans.turn.lock().await;
        let term = locked(&self.spans.term).take();
        // `progress` is called only to wait for the commits that have already started.
        let ended = match self.progress().await {
            Ok(_) if has_later_changes() => self.open_span(Some(end), None, |_| {}).await.map(drop),
            Ok(_) => {
                self.write(Changes::default().using_reserve(), Some(end), |_| {})
                    .await
            }
            Err(failure) => Err(failure),
        };
        ended.inspect_err(|_| *locked(&self.spans.term) = term)
    }

    /// Commits `changes`, which hold no user's data, together with an edit of the
    /// [`JournalRecord`]. Restrictions are not checked, because these commits themselves begin and
    /// end restrictions, such as a hold.
    pub async fn commit_with_journal_record(
        &self,
        changes: Changes,
        edit: impl FnOnce(&mut JournalRecord) + Send,
    ) -> Result<(), Failure> {
        let turn = self.spans.turn.lock().await;
        self.update(changes, edit).await?;
        drop(turn);
        self.hold();
        if let Some(nodes) = self.nodes() {
            nodes.settle().await;
        }
        Ok(())
    }

    /// Makes a commit in this process's span before `hsm.seal`, the file with the encrypted root
    /// key and domain keys, is replaced. A new `hsm.seal` is a change too, but is not in the store,
    /// so without this commit the lineage would not show it.
    pub(crate) async fn announce_seal_change(&self) -> Result<(), Failure> {
        self.check(Activity::Change)?;
        self.ensure_span().await?;
        let _turn = self.spans.turn.lock().await;
        match self.has_lineage()? {
            true => {
                self.update(Changes::default().using_reserve(), |_| {})
                    .await
            }
            false => Ok(()),
        }
    }

    pub(super) fn needs_span(&self, changes: &Changes) -> bool {
        !self.owns_span() && changes.transaction.tables().any(holds_changes)
    }

    pub(super) async fn ensure_span(&self) -> Result<(), Failure> {
        let _turn = self.spans.turn.lock().await;
        let term = self.leading_term();
        if !self.has_lineage()? {
            *locked(&self.spans.term) = term;
        } else if !self.owns_span() {
            self.open_span(None, None, |_| {}).await?;
        }
        Ok(())
    }

    fn has_lineage(&self) -> Result<bool, Failure> {
        let stored = skip_damage(self.read::<JournalRecord>(&JournalRecord::name()))?.flatten();
        Ok(stored.is_some_and(|stored| !stored.record.writers.is_empty()))
    }

    /// Returns whether this process has begun a span in its present term. The first change of a
    /// term begins one.
    pub fn owns_span(&self) -> bool {
        let term = *locked(&self.spans.term);
        term.is_some() && term == self.leading_term()
    }

    async fn open_span(
        &self,
        end: Option<Progress>,
        needed: Option<u64>,
        edit: impl FnOnce(&mut JournalRecord),
    ) -> Result<u64, Failure> {
        let term = self.leading_term().ok_or(StoreError::NotLeader)?;
        let end = match end {
            Some(end) => end,
            None => {
                self.end_of_open_spans(self.store.expect_current(&JournalRecord::name())?)
                    .await?
            }
        };
        let span = self.store.random_id();
        let open = |record: &mut JournalRecord| {
            edit(record);
            record.open(span, needed);
        };
        self.write(Changes::default().using_reserve(), Some(end), open)
            .await?;
        *locked(&self.spans.term) = Some(term);
        Ok(span)
    }

    /// Edits the [`JournalRecord`], and closes any spans that other processes have left open.
    async fn update(
        &self,
        changes: Changes,
        edit: impl FnOnce(&mut JournalRecord),
    ) -> Result<(), Failure> {
        let end = match self.owns_span() {
            true => None,
            false => Some(
                self.end_of_open_spans(self.store.expect_current(&JournalRecord::name())?)
                    .await?,
            ),
        };
        self.write(changes, end, edit).await
    }

    async fn write(
        &self,
        changes: Changes,
        end: Option<Progress>,
        edit: impl FnOnce(&mut JournalRecord),
    ) -> Result<(), Failure> {
        let (expect, record) = self.read_replaceable(&JournalRecord::name())?;
        let mut record: JournalRecord = record.unwrap_or_default();
        if let Some(end) = end {
            record.close(end);
        }
        edit(&mut record);
        let changes = changes.put(JournalRecord::name(), expect, &record);
        let changes = changes.with_outbox(self.nodes().map(|nodes| nodes.id()));
        let committed = self.commit_here(changes).await;
        self.gate.note_lineage_change();
        committed
    }

    async fn end_of_open_spans(&self, record: Expect) -> Result<Progress, Failure> {
        let pending = locked(&self.spans.pending).filter(|end| record == Expect::At(end.version));
        match (pending, self.nodes()) {
            (Some(end), _) => Ok(end.progress),
            (None, Some(nodes)) if !self.owns_span() => {
                Ok(after_intents(nodes.replica().index_before_term()))
            }
            (None, _) => self.progress().await,
        }
    }
}

/// Returns the position of a cluster at the commit `index`, past all intents at that index. An
/// intent is a commit that is copied to the journal before it is made. A working cluster knows the
/// outcome of every intent up to `index`, so it lacks none of them.
fn after_intents(index: u64) -> Progress {
    Progress {
        sequence: u64::MAX,
        ..Progress::of_cluster(index)
    }
}
