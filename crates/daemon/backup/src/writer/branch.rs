//! Only the data folder that wrote a journal continues it, and only from its end. Any other start
//! begins a new history, which competes with the former one (docs/design/takeover.md).

use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::resumption::next_history;
use strongroom_core::storage::records::lineage::{Branch, BranchState, Settled};
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_health::{Condition, Finding};

use crate::Backups;
use crate::identity::Provenance;
use crate::journal::archive::Archive;
use crate::journal::fault::Fault;
use crate::journal::relocation;
use crate::takeover::decision::{self, End, Original, Start};
use crate::takeover::evidence::{Evidence, History};
use crate::takeover::{Step, Subject};

impl Backups {
    /// Carries out [`decision::start`], and returns false if the server has gone on hold. Fails with
    /// [`Fault::Overtaken`] if it has begun another history.
    pub(super) async fn choose_history(
        &self,
        store: &Subject,
        evidence: &Evidence,
        has_seen_end: bool,
    ) -> Result<bool, Fault> {
        let (end, former) = match has_seen_end {
            true => (End::Settled, None),
            false => self.find_end(store, &evidence.own).await?,
        };
        let (history, mut original) = (former.as_ref().unwrap_or(&evidence.own), Original::Unasked);
        loop {
            match decision::start(self.provenance(), end, original) {
                Start::Ask => {
                    original = match self.ask(history).await {
                        // No server could write its journal there either.
                        Err(_) if former.is_some() => Original::Silent,
                        answer => answer?,
                    };
                }
                Start::Continue => {
                    self.set_provenance(Provenance::Same);
                    return Ok(true);
                }
                Start::Return => {
                    return Err(Fault::FormerAhead(history.archive.target.to_string()));
                }
                Start::Hold(cause) => {
                    return self
                        .give_way(store, Step::Hold(cause))
                        .await
                        .map(|()| false);
                }
                start @ (Start::Move | Start::Branch) => {
                    let adopted = store.adopted(history);
                    self.begin_history(store, &evidence.others, adopted, start)
                        .await?;
                    return Err(Fault::Overtaken);
                }
            }
        }
    }

    /// Also returns the journal in the former target, if that was read.
    async fn find_end(
        &self,
        store: &Subject,
        own: &History,
    ) -> Result<(End, Option<History>), Fault> {
        let Some(former) = store.last_target() else {
            // It has never written one, unless it is a snapshot from before that.
            let is_lost = own.tip.is_none() && self.has_lost_backups(&own.archive).await?;
            return Ok((if is_lost { End::Missing } else { End::Settled }, None));
        };
        if own.ends_at_or_after(store.last_stored) {
            return Ok((End::Found, None));
        }
        let Some(archive) = relocation::in_former_target(&own.archive, former) else {
            return Ok((End::Missing, None));
        };
        let reading = self.read_own(&archive);
        let history = archive
            .unless_stalled(relocation::WAIT_MAX, reading)
            .await
            .ok();
        let end = match &history {
            Some(history) if !store.is_established(history) => End::FormerAhead,
            Some(history) if history.ends_at_or_after(store.last_stored) => End::Found,
            _ => End::Missing,
        };
        Ok((end, history))
    }

    /// Gives a moved server without a journal its own series of backups.
    pub(crate) async fn begin_moved_history(&self) -> Result<(), Fault> {
        self.begin_history(&self.describe_open_store().await?, &[], None, Start::Move)
            .await
    }

    async fn begin_history(
        &self,
        store: &Subject,
        others: &[History],
        adopted: Option<Settled>,
        start: Start,
    ) -> Result<(), Fault> {
        self.contest(store).await;
        let settled = store
            .lineage
            .iter()
            .flat_map(|lineage| lineage.settled.iter().flatten());
        let known = others
            .iter()
            .map(|other| other.archive.id())
            .chain([store.archive.id()])
            .chain(settled.map(|known| known.history));
        let history @ HistoryId(id) = next_history(&self.site.env, known);
        let begin = |record: &mut JournalRecord| {
            record.begin_branch(store.archive.id(), id);
            if start == Start::Move && !store.lacks_journal_end() {
                // The former journal outlasts the span that shows that the store has its changes.
                record.settle(adopted.as_slice());
                // It may be a copy: it destroys nothing, and later changes of the former history
                // must not stop it.
                record.branch = Some(Branch {
                    history: id,
                    left: Vec::new(),
                    state: BranchState::Unconfirmed,
                });
            }
        };
        let core = self.last_core().ok_or(Fault::Overtaken)?;
        core.records
            .commit_with_journal_record(Changes::default().using_reserve(), begin)
            .await?;
        drop(core);
        let cause = match start {
            Start::Move => "the data folder was moved or copied",
            _ => "the target lacks the end of the journal",
        };
        tracing::warn!(journal = store.archive.name, %history, "{cause}; a new history begins");
        if let Some(former) = store.last_target() {
            self.leave(&store.archive, former).await;
        }
        self.set_provenance(Provenance::Same);
        Ok(())
    }

    /// Returns the histories that a move or a confirmed branch continues, and of which the store has
    /// every file, the oldest first.
    pub(crate) async fn absorbed_histories(&self) -> Result<Vec<Archive>, Fault> {
        let has_confirmed_branch = self.core().is_some_and(|core| {
            core.may(Activity::Destroy) && matches!(core.records.branch(), Ok(Some(_)))
        });
        if !has_confirmed_branch || self.journal.is_none() {
            return Ok(Vec::new());
        }
        let store = self.describe_open_store().await?;
        let mut absorbed = Vec::new();
        for other in self.read_others(&store.archive, &[]).await? {
            let Some(tip) = other.tip.as_ref().filter(|_| store.has_absorbed(&other)) else {
                continue;
            };
            // Nothing shows what a backup has that was made without the journal.
            let time = tip.file.summary.made;
            let find = move |archive: &Archive| {
                archive
                    .backup_after(time, UnixMillis(i64::MAX))
                    .map_err(Fault::Target)
            };
            if other.archive.run(find).await?.is_none() {
                absorbed.push(other.archive);
            }
        }
        Ok(absorbed)
    }

    /// Returns whether this server has backed up to `archive`, which has no backup now.
    async fn has_lost_backups(&self, archive: &Archive) -> Result<bool, Fault> {
        let is_empty = |archive: &Archive| Ok(archive.backups().map_err(Fault::Target)?.is_empty());
        Ok(self.last_backup_here().is_some() && archive.run(is_empty).await?)
    }

    pub(crate) fn branch_health(&self) -> Option<Finding> {
        let core = self
            .core()
            .filter(|core| !core.records.is(Restriction::Superseded))?;
        let target = self
            .journal_target()
            .map_or_else(|| "the backup target".to_owned(), ToString::to_string);
        if core.records.lacks_journal_end().ok()? {
            return Some(Condition::DeletionHeld.found(
                format!(
                    "{target} lacked the end of the journal when the server started, so a reverted \
                     snapshot would go unnoticed"
                ),
                "copy any earlier journal files back, and run `strongroom resume`, which compares \
                 them; if the server was not reverted, `strongroom resume --keep store` suffices",
            ));
        }
        (core.may(Activity::RunSchedules) && core.records.is_moved()).then(|| {
            Condition::DeletionHeld.found(
                "the data folder was moved or copied, so this server may be a copy",
                "if it replaces the original, run `strongroom resume`; never resume a test copy",
            )
        })
    }
}
