//! Keeps the target's record of the live history true for this server.

use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::storage::repository::Changes;

use super::decision::{self, Original, Parent, Standing};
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
        let record = match self.read_record(&store.archive).await {
            Ok(None) if own == [0; 8] && others.is_empty() => return Ok(Standing::Live),
            Err(fault) if fault.is_of_one_file() => None,
            read => read?,
        };
        let known = record
            .as_ref()
            .and_then(|record| standing_in(record, own))
            .filter(|known| *known != Standing::Contested || store.copy_of().is_none());
        let mut record = record.unwrap_or_else(|| {
            let ids = others.iter().map(|other| other.archive.id());
            let newest = ids.filter(|id| *id < own || !store.is_settled(*id)).max();
            LiveRecord {
                live: store.copy_of().or(newest).unwrap_or(own),
                ..LiveRecord::default()
            }
        });
        let standing = match known {
            Some(standing) => standing,
            None => self.find_standing(store, others, &record).await?,
        };
        // In the store too, so that a copy remains one in a target without this record.
        let copy_of = (standing == Standing::Copy).then_some(record.live);
        if copy_of != store.copy_of() {
            let kms = self.last_kms().ok_or(Fault::Overtaken)?;
            kms.records
                .commit_with_journal_record(Changes::default().using_reserve(), |lineage| {
                    lineage.copy_of = copy_of;
                })
                .await?;
        }
        if known.is_some() {
            return Ok(standing);
        }
        let settled = others
            .iter()
            .filter(|other| store.is_settled(other.archive.id()));
        match standing {
            Standing::Live => make_live(&mut record, own, settled),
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

    /// Carries out [`decision::enter`].
    async fn find_standing(
        &self,
        store: &Subject,
        others: &[History],
        record: &LiveRecord,
    ) -> Result<Standing, Fault> {
        let parent = match store.parent() {
            _ if descends_from_copy(store, record) => Parent::Copy,
            Some(id) if id != record.live => Parent::Former,
            _ => Parent::Live,
        };
        let (seniors, is_replaced) = (
            [Some(record.live), record.contested_by],
            record.live > store.archive.id(),
        );
        let mut original = Original::Unasked;
        loop {
            match decision::enter(parent, is_replaced, original) {
                Some(standing) => return Ok(standing),
                None => original = self.ask_any(store, others, seniors).await?,
            }
        }
    }

    /// Enters the history that the server has just begun, also if it has no journal.
    pub(crate) async fn enter_new(&self) -> Result<Standing, Fault> {
        let store = self.describe_open_store().await?;
        let entering = async {
            let others = self.read_others(&store.archive, &[]).await?;
            let is_compared =
                store.copy_of().is_some() || others.iter().any(|other| other.tip.is_some());
            match is_compared {
                true => self.enter(&store, &others).await,
                // A target without journals may lack conditional writes.
                false => Ok(Standing::Live),
            }
        };
        store.archive.unless_stalled(WAIT_MAX, entering).await
    }

    /// Contests another live history for a forked store, which may be the original.
    pub(super) async fn contest(&self, store: &Subject) -> Result<(), Fault> {
        let (archive, own) = (&store.archive, store.archive.id());
        let is_unentered =
            |record: &LiveRecord| standing_in(record, own).is_none() && store.copy_of().is_none();
        match self.sound_record(archive).await?.filter(is_unentered) {
            Some(mut record) => {
                record.contested_by = Some(own);
                self.write_record(archive, record).await
            }
            None => Ok(()),
        }
    }

    /// Makes this history live for an operator, unless its original is running.
    pub(super) async fn take_over(&self) -> Result<Standing, Fault> {
        let store = self.describe_open_store().await?;
        let (archive, own) = (&store.archive, store.archive.id());
        let taking = async {
            let others = self.read_others(archive, &[]).await?;
            let mut record = self.sound_record(archive).await?.unwrap_or_default();
            let seniors = [
                record.copies.contains(&own).then_some(record.live),
                record.contested_by,
            ];
            if self.ask_any(&store, &others, seniors).await? == Original::Running {
                return Ok(Standing::Copy);
            }
            make_live(&mut record, own, others.iter());
            self.write_record(archive, record).await?;
            Ok(Standing::Live)
        };
        archive.unless_stalled(2 * WAIT_MAX, taking).await
    }

    /// Returns whether the record keeps a recovery from taking the history of `archive`.
    pub(super) async fn is_passed_over(&self, archive: &Archive) -> Result<bool, Fault> {
        let (record, own) = (self.sound_record(archive).await?, archive.id());
        Ok(record.is_some_and(|record| {
            standing_in(&record, own).map_or(record.live > own, |found| found != Standing::Live)
        }))
    }

    /// Returns whether `store` is a known copy, or is about to be entered as one.
    pub(super) async fn is_copy(&self, store: &Subject) -> bool {
        let (archive, own) = (&store.archive, store.archive.id());
        let reading = archive.unless_stalled(WAIT_MAX, self.sound_record(archive));
        let Ok(Some(record)) = reading.await else {
            return store.copy_of().is_some();
        };
        record.live != own && (record.copies.contains(&own) || descends_from_copy(store, &record))
    }

    /// Returns the authentic record, if there is one.
    pub(crate) async fn sound_record(
        &self,
        archive: &Archive,
    ) -> Result<Option<LiveRecord>, Fault> {
        let keys = self.site.store().await?;
        archive
            .run(move |archive| LiveRecord::read_if_sound(archive, Some(&keys)))
            .await
    }

    async fn read_record(&self, archive: &Archive) -> Result<Option<LiveRecord>, Fault> {
        let keys = self.site.store().await?;
        archive
            .run(move |archive| LiveRecord::read(archive, Some(&keys)))
            .await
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
            if ids.contains(&id) && is_open && self.ask(other).await? == Original::Running {
                return Ok(Original::Running);
            }
        }
        Ok(Original::Silent)
    }
}

fn descends_from_copy(store: &Subject, record: &LiveRecord) -> bool {
    // A history that has been live no longer depends on its parent.
    let parent = store.parent().filter(|_| record.live < store.archive.id());
    store.copy_of().is_some() || parent.is_some_and(|id| record.copies.contains(&id))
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

/// An earlier history stays evidence even if it is `discarded`, because it may be the original's.
fn make_live<'h>(
    record: &mut LiveRecord,
    own: [u8; 8],
    discarded: impl Iterator<Item = &'h History>,
) {
    let ids = discarded.map(|history| history.archive.id());
    record.copies.retain(|id| *id != own);
    record.copies.extend(ids.filter(|id| *id > own));
    (record.live, record.contested_by) = (own, None);
}
