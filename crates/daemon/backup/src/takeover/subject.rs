//! The store's side of a comparison, and the rules that relate it to a journal.

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::{self, AtomicU64};

use strongroom_core::failure::skip_damage;
use strongroom_core::state::hold;
use strongroom_core::storage::records::lineage::{Branch, Point, Settled};
use strongroom_core::storage::records::restores::{HoldCause, JournalRecord, RestoreRecord};
use strongroom_health::{Condition, Finding};
use strongroom_store::replica::{Relation, Replica};
use strongroom_store::{Change, Commit, Engine, SealedStore, Table, Write};

use super::copy::JournalCopy;
use super::decision::{Kin, LastFile, Rival, Rows, Standing};
use super::evidence::{History, Tip};
use crate::Backups;
use crate::history::{own_history, read};
use crate::journal::archive::Archive;
use crate::journal::fault::Fault;
use crate::journal::file::JournalFile;
use crate::journal::replayed::{has_writes, rows_of_intents};
use crate::journal::{numbering, store_progress};
use crate::making::read_domain;
use crate::schedule::name::Series;

/// A store at one moment.
pub(crate) struct Subject {
    /// The journal that it writes, or wrote before its hold.
    pub(crate) archive: Archive,
    /// With all spans closed. Absent if its record is damaged, which must not stop the journal.
    pub(crate) lineage: Option<JournalRecord>,
    /// The last file of that journal that the server is known to have stored, or 0.
    pub(crate) last_stored: u64,
    /// The cause of the present or last hold.
    pub(super) cause: Option<HoldCause>,
    pub(super) is_held: bool,
    /// Whether it is superseded, or on a hold during which it must stay as it is.
    pub(super) awaits_operator: bool,
    /// Whether nothing has been committed since the process of its last span ended.
    is_untouched: bool,
    /// Whether the running process began its last span.
    owns_span: bool,
    /// The number of the last file that this process has begun to store, which keeps growing.
    attempted: Arc<AtomicU64>,
    has_uncopied_keys: bool,
    engine: Arc<dyn Engine>,
    replica: Option<std::sync::Weak<Replica>>,
}

impl Backups {
    /// Returns the journal that `store` writes, or wrote before its hold.
    pub(crate) fn own_archive(&self, store: &SealedStore) -> Result<Archive, Fault> {
        let target = self
            .schedule
            .as_ref()
            .map(|schedule| &schedule.target)
            .ok_or_else(|| Fault::local("no backup target is configured"))?;
        let history = own_history(store)?;
        Ok(Archive::new(
            target,
            Series {
                domain: read_domain(&self.site.data)?,
                history,
            },
        ))
    }

    pub(crate) async fn describe_open_store(&self) -> Result<Subject, Fault> {
        let core = self
            .last_core()
            .ok_or_else(|| Fault::local("the server is sealed"))?;
        let owns_span = core.records.owns_span();
        let lineage = core.records.lineage().await?;
        Ok(Subject {
            owns_span,
            replica: core.nodes().map(|nodes| Arc::downgrade(nodes.replica())),
            ..self.describe(core.records.journal_keys(), lineage)?
        })
    }

    pub(super) async fn describe_closed_store(&self) -> Result<Subject, Fault> {
        let (site, store) = (&self.site, self.site.store().await?);
        let mut lineage = skip_damage(read::<JournalRecord>(&store, &JournalRecord::name()))?
            .map(Option::unwrap_or_default);
        let is_untouched = lineage.as_ref().is_some_and(JournalRecord::has_open_span);
        let end = store_progress::of_closed_store(&site.data, &*site.engine).await?;
        if let Some((lineage, end)) = lineage.as_mut().zip(end) {
            lineage.close(end.progress);
        }
        Ok(Subject {
            is_untouched,
            ..self.describe(&store, lineage)?
        })
    }

    fn describe(
        &self,
        store: &SealedStore,
        lineage: Option<JournalRecord>,
    ) -> Result<Subject, Fault> {
        let restore = read::<RestoreRecord>(store, &RestoreRecord::name())?;
        let marker = hold::read_marker(&self.site.data.join(hold::MARKER_FILE));
        let is_held = marker.is_some() || restore.is_some_and(|restore| restore.history.is_none());
        let cause = match marker {
            Some(request) => request.cause(restore.as_ref()),
            None => restore.and_then(|restore| restore.cause),
        };
        let is_superseded = lineage
            .as_ref()
            .is_some_and(|lineage| lineage.ended.is_some());
        let archive = self.own_archive(store)?;
        let first_file = lineage.as_ref().and_then(|lineage| lineage.first_file);
        Ok(Subject {
            last_stored: numbering::last_stored(&self.site.data, archive.id())
                .max(first_file.unwrap_or(0)),
            archive,
            lineage,
            cause,
            is_held,
            awaits_operator: is_superseded
                || (is_held && !matches!(cause, Some(HoldCause::Behind | HoldCause::CaughtUp))),
            is_untouched: false,
            owns_span: false,
            attempted: Arc::clone(&self.report().attempted),
            has_uncopied_keys: !store
                .scan_each(Table::Uncopied, &[], None, 1)
                .is_ok_and(|page| page.records.is_empty()),
            engine: Arc::clone(&self.site.engine),
            replica: None,
        })
    }
}

impl Subject {
    /// Returns the files that end `journal` for this store: those of a server on hold, if there are
    /// any. A later history has settled them, and only a forced promotion ends a journal that has some.
    pub(crate) fn continued<'h>(&self, journal: &'h History) -> &'h History {
        let is_open = journal.archive.id() >= self.archive.id()
            && (journal.end.is_none() || self.discards(journal));
        let held = journal.held.as_deref().filter(|_| is_open);
        held.unwrap_or(journal)
    }

    pub(super) fn is_continued_on_hold(&self, journal: &History) -> bool {
        self.continued(journal).archive.base.is_some()
    }

    pub(super) fn is_node(&self) -> bool {
        self.replica.is_some()
    }

    /// Returns the target of its journal, unless it has not written one in this history.
    pub(crate) fn last_target(&self) -> Option<&str> {
        self.lineage.as_ref()?.target.as_deref()
    }

    /// See [`JournalRecord::copy_of`].
    pub(super) fn copy_of(&self) -> Option<[u8; 8]> {
        self.lineage.as_ref()?.copy_of
    }

    pub(super) fn has(&self, point: Point) -> bool {
        self.lineage
            .as_ref()
            .is_none_or(|lineage| lineage.has(point))
    }

    /// Returns whether this process wrote `tip` on hold. It goes on writing during a comparison, so such
    /// a file can be newer than [`Self::lineage`].
    fn is_writing(&self, tip: &Tip) -> bool {
        let last = self.lineage.as_ref().and_then(JournalRecord::last_point);
        self.is_held
            && self.owns_span
            && last.is_some_and(|last| last.span == tip.point.span)
            // A later number shows that its memory was reverted.
            && tip.file.link.number <= self.attempted.load(atomic::Ordering::SeqCst)
    }

    pub(super) fn knows(&self, span: u64) -> bool {
        self.lineage
            .as_ref()
            .is_some_and(|lineage| lineage.end_of(span).is_some())
    }

    /// Returns whether the store descends from the snapshot of `tip`, and knows the outcome of its intents.
    pub(super) fn has_file(&self, tip: &Tip) -> bool {
        let has_intents = || {
            self.has(tip.snapshot()) && tip.intents.iter().all(|intent| self.has_committed(intent))
        };
        (self.is_writing(tip) || self.has(tip.point) || has_intents())
            && !self.is_contradicted_by(tip)
    }

    /// Returns whether committing the intents of `tip` would make the store current.
    pub(super) fn lacks_only_intents(&self, tip: &Tip) -> bool {
        let fits = |intent: &Commit| self.has_committed(intent) || self.can_commit(intent);
        !self.is_node()
            && !self.is_held
            && self.has(tip.snapshot())
            && tip.intents.iter().all(fits)
            && tip.intents.iter().any(|intent| self.can_commit(intent))
    }

    /// Returns whether the store may have stopped between the copy of `tip`'s intents and their commits.
    pub(super) fn may_have_stopped_during(&self, tip: &Tip) -> bool {
        let last = self.lineage.as_ref().and_then(JournalRecord::last_point);
        self.is_untouched
            && has_writes(&tip.intents)
            && last.is_some_and(|last| {
                // A single server that is further has made or refused them. A node may only have lagged.
                last.span == tip.point.span
                    && last.progress.reaches(tip.snapshot().progress)
                    && (tip.file.link.cluster.is_some() || !self.has(tip.point))
            })
    }

    /// Returns whether `history` may have a change that the store has neither adopted nor discarded.
    pub(crate) fn lacks_changes_of(&self, history: &History) -> bool {
        let Some((tip, lineage)) = history.tip.as_ref().zip(self.lineage.as_ref()) else {
            return false;
        };
        let id = history.archive.id();
        // Earlier programs forgot the lineage when they began a history.
        let is_forgotten = id < self.archive.id()
            && (tip.file.link.change.is_none() || lineage.settled.is_none())
            && lineage.settlement(id).is_none();
        let is_contradicted = id == self.archive.id() && self.is_contradicted_by(tip);
        is_contradicted || !(is_forgotten || self.is_writing(tip) || accounts_for(lineage, id, tip))
    }

    /// Returns whether it has started without the end of a journal, and nobody has vouched for it.
    pub(crate) fn lacks_journal_end(&self) -> bool {
        self.branch().is_some_and(Branch::lacks_journal_end)
    }

    /// Returns the journals from which it has branched.
    pub(crate) fn left_archives(&self) -> impl Iterator<Item = Archive> {
        self.branch()
            .into_iter()
            .flat_map(|branch| &branch.left)
            .map(|id| self.archive.of_id(*id))
    }

    fn has_left(&self, id: [u8; 8]) -> bool {
        self.branch()
            .is_some_and(|branch| branch.left.contains(&id))
    }

    /// Returns whether `other` is an earlier history whose last file it has.
    pub(crate) fn has_absorbed(&self, other: &History) -> bool {
        other.archive.id() < self.archive.id()
            && other.end.is_none()
            && other.unusable_end().is_none()
            && other.tip.as_ref().is_some_and(|tip| self.has_file(tip))
    }

    /// Returns the last change of `history`, if the store has it.
    pub(crate) fn adopted(&self, history: &History) -> Option<Settled> {
        let (lineage, settled) = (self.lineage.as_ref()?, history.settled());
        lineage.has(settled.change?).then_some(settled)
    }

    /// Returns whether `other` shows that the store was behind when it branched.
    pub(crate) fn has_branched_behind(&self, other: &History) -> bool {
        let id = other.archive.id();
        let is_unknown = self.branch().is_some() && id < self.archive.id() && !self.is_settled(id);
        (self.has_left(id) || is_unknown) && self.must_answer_for(other)
    }

    pub(super) fn kin(&self, archive: &Archive, tip: Option<&Tip>) -> Kin {
        let is_branch = tip.is_some_and(|tip| tip.file.link.branch.is_some());
        match archive.id().cmp(&self.archive.id()) {
            Ordering::Equal => Kin::Own,
            Ordering::Greater if is_branch => Kin::LaterBranch,
            _ => Kin::Other,
        }
    }

    pub(super) fn last_file(&self, own: &History) -> LastFile {
        let has_caught_up = self.is_held && self.cause == Some(HoldCause::CaughtUp);
        match (&own.tip, self.is_established(own)) {
            (None, false) => LastFile::Absent,
            (None, true) => LastFile::Lost,
            (Some(_), true) => LastFile::Known,
            (Some(tip), _) if self.lacks_only_intents(tip) => LastFile::Uncommitted,
            (Some(tip), _) if has_caught_up || self.has(tip.snapshot()) => LastFile::Matched,
            (Some(tip), _) => match tip.file.link.retaken_from {
                Some(span) if self.knows(span) => LastFile::Retaken,
                _ => LastFile::Foreign,
            },
        }
    }

    /// Describes one of the `copies` that differ from the store.
    pub(super) fn rows(&self, copy: &JournalCopy, copies: &[JournalCopy]) -> Rows {
        let may_be_copy = copy.is_from_elsewhere && copy.archive.name != self.archive.name;
        match (
            self.is_behind(copy) && !may_be_copy,
            continues_all(copy, copies),
        ) {
            (false, _) => Rows::Diverged,
            (true, false) => Rows::Ahead,
            (true, true) => Rows::AheadOfAll,
        }
    }

    /// Returns whether `history` may have changes that the store lacks, and that nobody has discarded.
    pub(super) fn must_answer_for(&self, history: &History) -> bool {
        self.lacks_changes_of(history) && !self.discards(history)
    }

    /// Returns whether the end of `history` may have changes about which nobody has decided.
    pub(super) fn needs_end_of(&self, history: &History) -> bool {
        let (id, own) = (history.archive.id(), self.archive.id());
        // An earlier history must not stop a promotion. A restore beside its bad end has no default,
        // so the operator has chosen this one.
        let is_open = !self.is_settled(id) || history.has_bad_last_file();
        self.is_held && (id == own || (id > own && is_open)) && !self.discards(history)
    }

    /// Returns a file of a promoted standby that has replaced this server. It counts even if the end of
    /// the journal was never written, or was removed.
    pub(crate) fn promotion<'h>(&self, others: &'h [History]) -> Option<&'h JournalFile> {
        others.iter().find_map(|other| {
            let file = &other.tip.as_ref()?.file;
            let replaced = file.link.replaced.filter(|id| *id < other.archive.id())?;
            (replaced == self.archive.id() || self.has_left(replaced)).then_some(file)
        })
    }

    /// Returns the end of the newest of `others`, if that is later than its own history, and not settled.
    pub(super) fn newest_later<'h>(&self, others: &'h [History]) -> Option<&'h History> {
        let newest = others.iter().rfind(|other| other.tip.is_some())?;
        let id = newest.archive.id();
        (id > self.archive.id() && !self.is_settled(id)).then(|| self.continued(newest))
    }

    pub(super) fn is_held_behind(&self) -> bool {
        self.is_held && self.cause == Some(HoldCause::Behind)
    }

    pub(super) fn is_settled(&self, id: [u8; 8]) -> bool {
        self.lineage
            .as_ref()
            .is_some_and(|lineage| lineage.settlement(id).is_some())
    }

    fn branch(&self) -> Option<&Branch> {
        self.lineage.as_ref()?.branch.as_ref()
    }

    /// Returns whether the operator chose to do without the later changes of `history`.
    pub(super) fn discards(&self, history: &History) -> bool {
        let Some(HoldCause::Chosen { is_end, newest }) = self.cause else {
            return false;
        };
        let id = history.archive.id();
        match self.is_held {
            true => id <= newest && !(is_end && id == self.archive.id()),
            false => id <= newest && id < self.archive.id() && !is_end,
        }
    }

    pub(super) fn is_ancestor_of(&self, copy: &JournalCopy) -> bool {
        let last = self.lineage.as_ref().and_then(JournalRecord::last_point);
        last.is_some_and(|last| copy.lineage.has(last))
    }

    /// Returns whether `copy` has every change of the store, and can replace it unasked.
    pub(super) fn is_behind(&self, copy: &JournalCopy) -> bool {
        // An earlier program may have added keys outside of any span, and another history may be that of
        // a test copy, which has deleted some.
        let is_doubtful = self.has_uncopied_keys || copy.archive.name != self.archive.name;
        self.is_ancestor_of(copy) && !(is_doubtful && copy.only_in_store.keys.count > 0)
    }

    /// Returns whether the store is not on hold, and lacks no file that is in its own journal.
    pub(crate) fn is_established(&self, own: &History) -> bool {
        let has_claimed = self
            .lineage
            .as_ref()
            .is_none_or(|lineage| lineage.target.is_some());
        !self.is_held
            && own
                .tip
                .as_ref()
                .map_or(has_claimed, |tip| self.has_file(tip))
    }

    /// Describes the `copies` that differ from the store.
    pub(super) fn rivals(&self, copies: &[JournalCopy]) -> Vec<Rival> {
        let describe = |copy: &JournalCopy| Rival {
            kin: self.kin(&copy.archive, Some(&copy.tip)),
            rows: self.rows(copy, copies),
        };
        copies.iter().map(describe).collect()
    }

    /// Reports why a recovery would not take the history of this server.
    pub(crate) fn other_history(&self, standing: Standing, others: &[History]) -> Option<Finding> {
        let target = &self.archive.target;
        let other = others.iter().rfind(|other| self.competes_with(other));
        let cause = match (standing, other.map(|other| &other.archive)) {
            (Standing::Copy, _) => return Some(Condition::HistoryForked.found(
                format!("this server is a copy, so a recovery from {target} omits its changes"),
                "give a test copy its own [backup] target, or stop the original that it replaces; \
                 then run 'strongroom resume --dry-run', and choose with --keep",
            )),
            (_, Some(other)) if other.id() > self.archive.id() => {
                format!(
                    "{target} has files of the later history {}; this server may lack its keys, and \
                     may have undone its revocations",
                    other.series.history?
                )
            }
            (_, Some(other)) => format!(
                "{} in {target} has changes that this store lacks",
                other.name
            ),
            (Standing::Contested, None) => format!("two copies of this server have used {target}"),
            (Standing::Live, None) => return None,
        };
        Some(Condition::HistoryForked.found(
            cause,
            "stop the server that should not go on; on the other, run `strongroom resume \
             --dry-run` to list the differences, and choose with --keep",
        ))
    }

    pub(super) fn competes_with(&self, other: &History) -> bool {
        let id = other.archive.id();
        (id > self.archive.id() && !self.is_settled(id)) || self.lacks_changes_of(other)
    }

    /// Returns the target in which `own` says that it continues, unless the store has been there.
    pub(super) fn unknown_move(&self, own: &History) -> Option<String> {
        let lineage = self.lineage.as_ref()?;
        let has_left = lineage.target != Some(self.archive.target.to_string());
        let has_returned = lineage.first_file > Some(own.listed);
        own.moved_to.clone().filter(|_| !has_left && !has_returned)
    }

    /// Uses what the lineage cannot know about the file of a cluster.
    fn is_contradicted_by(&self, tip: &Tip) -> bool {
        let Some((cluster, position)) = tip.file.link.cluster else {
            return false;
        };
        match self.replica.as_ref().and_then(|replica| replica.upgrade()) {
            Some(replica) if replica.history() == cluster => matches!(
                replica.relation_to(position),
                Relation::Ahead | Relation::Diverged
            ),
            // The store has left that cluster, perhaps without the commits of these intents.
            _ => tip.intents.iter().any(|intent| self.can_commit(intent)),
        }
    }

    fn can_commit(&self, intent: &Commit) -> bool {
        rows_of_intents(&*self.engine, vec![intent.clone()]).is_ok_and(|rows| !rows.is_empty())
    }

    /// A commit is atomic and no two values are equal, so one row proves it.
    fn has_committed(&self, intent: &Commit) -> bool {
        let is_stored = |write: &Write| match (&write.change, self.engine.get(&write.key)) {
            (Change::Put(value), Ok(Some(entry))) => entry.value == *value,
            _ => false,
        };
        intent.writes.is_empty() || intent.writes.iter().any(is_stored)
    }
}

/// Returns whether `copy` has adopted or discarded the changes of all `copies`.
pub(super) fn continues_all(copy: &JournalCopy, copies: &[JournalCopy]) -> bool {
    copies
        .iter()
        .all(|other| accounts_for(&copy.lineage, other.archive.id(), &other.tip))
}

/// Returns the last change of each of `others` that `lineage` has adopted or discarded, the newest first.
pub(crate) fn settled_changes(
    lineage: &JournalRecord,
    others: &[History],
) -> impl Iterator<Item = Point> {
    others.iter().rev().filter_map(|other| {
        let tip = other.tip.as_ref().filter(|_| other.end.is_none())?;
        accounts_for(lineage, other.archive.id(), tip).then(|| tip.change())
    })
}

fn accounts_for(lineage: &JournalRecord, history: [u8; 8], tip: &Tip) -> bool {
    let discarded = lineage
        .settlement(history)
        .and_then(|settled| settled.change);
    lineage.has(tip.point)
        || lineage.has(tip.change())
        || discarded.is_some_and(|last| {
            last.span == tip.change().span && last.progress.reaches(tip.change().progress)
        })
}
