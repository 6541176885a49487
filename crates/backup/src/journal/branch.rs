//! A server continues a journal only from its end. Without that end it begins a new history, so that
//! the missing files compete with its own if they return (docs/design/takeover.md).

use std::path::Path;
use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::resumption::next_history;
use strongroom_core::storage::repository::Changes;
use strongroom_health::{Condition, Finding};

use super::archive::Archive;
use super::fault::Fault;
use super::relocation;
use crate::Backups;
use crate::schedule::{FolderTarget, Target};
use crate::takeover::Subject;
use crate::takeover::evidence::{Evidence, History};

impl Backups {
    /// Returns whether the store was compared with the end of its journal, here or in its former folder.
    pub(super) async fn has_seen_end(&self, store: &Subject, own: &History) -> Result<bool, Fault> {
        let Some(former) = store
            .lineage
            .as_ref()
            .and_then(|lineage| lineage.target.as_ref())
        else {
            // It has never written one, unless it is a snapshot from before that.
            return Ok(own.tip.is_some() || !self.has_lost_backups(&own.archive).await?);
        };
        if own.ends_at_or_after(store.last_stored)
            || *former == own.archive.target.to_string()
            || !Path::new(former).is_absolute()
        {
            return Ok(own.ends_at_or_after(store.last_stored));
        }
        let folder: Arc<dyn Target> = Arc::new(FolderTarget::new(former.into()));
        let archive = Archive::new(&folder, own.archive.series);
        let reading = self.read_own(&archive);
        match archive.unless_stalled(relocation::WAIT_MAX, reading).await {
            Ok(history) if !store.is_established(&history) => {
                Err(Fault::FormerAhead(former.clone()))
            }
            Ok(history) => Ok(history.ends_at_or_after(store.last_stored)),
            Err(_) => Ok(false),
        }
    }

    pub(super) async fn begin_branch(
        &self,
        term: u64,
        store: &Subject,
        evidence: &Evidence,
    ) -> Result<(), Fault> {
        let settled = store
            .lineage
            .iter()
            .flat_map(|lineage| lineage.settled.iter().flatten());
        let known = evidence
            .all()
            .map(|history| history.archive.id())
            .chain(settled.map(|known| known.history));
        let history @ HistoryId(id) = next_history(&self.site.env, known);
        self.records_in(term)?
            .records
            .commit_with_journal_record(Changes::default().using_reserve(), |record| {
                record.begin_branch(store.archive.id(), id)
            })
            .await?;
        tracing::warn!(journal = store.archive.name, %history, "the target lacks the end of the journal; a new history begins");
        if let Some(former) = store
            .lineage
            .as_ref()
            .and_then(|lineage| lineage.target.as_ref())
        {
            relocation::mark(&store.archive, former).await;
        }
        Ok(())
    }

    /// Returns the histories that a confirmed branch has left, and of which the store has every file.
    pub(crate) async fn absorbed_histories(&self) -> Result<Vec<Archive>, Fault> {
        let has_confirmed_branch = self.kms().is_some_and(|kms| {
            kms.may(Activity::Destroy) && matches!(kms.records.branch(), Ok(Some(_)))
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
        let kms = self
            .kms()
            .filter(|kms| !kms.records.is(Restriction::Superseded))?;
        let target = self
            .journal_target()
            .map_or_else(|| "the backup target".to_owned(), ToString::to_string);
        kms.records.is_unconfirmed().ok()?.then(|| Condition::DeletionHeld.found(
            format!("{target} lacked the end of the journal when the server started, so a reverted \
                     snapshot would go unnoticed"),
            "copy any earlier journal files back, and run `strongroom resume`, which compares them; \
             if the server was not reverted, `strongroom resume --keep store` suffices",
        ))
    }
}
