//! Tracks for which periods the audit log has every use of a cluster's keys
//! (docs/design/hsm-uses.md).
//!
//! A *run* is the life of one HSM process. It is stored as open before the HSM serves, and closed
//! once its last totals are logged. A run that its successor finds open has ended in a gap. Nothing
//! is stored until the upgrade from 0.7.0 is finalized, because that release records no use.

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::cloudtrail::DENIED_OVERFLOW;
use strongroom_base::UnixMillis;
use strongroom_core::audit::hsm_progress::{HsmProgress, PROGRESS_AGE_MAX, ProgressFile};
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::{Name, StoreError, StoreVersion, Table};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::queries::{HsmQueries, ResourceName};
use crate::records::{
    DEVELOPMENT, HsmClusterRecord, HsmCoverageRecord, HsmGapRecord, HsmProgressRecord, HsmStage,
};
use crate::use_events;

/// How often a run stores its progress. A gap can begin this much before the kill that caused it.
pub(crate) const PROGRESS_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Stands for the HSM in a gap or stall of a whole cluster.
const NO_HSM: &str = "";
/// The maximum number of stored gaps of a cluster.
const GAPS_MAX: usize = 64;
/// The maximum number of attempts at a commit that conflicts.
const ATTEMPTS_MAX: usize = 16;
/// How long a node waits for the leader to store a commit.
const NODE_COMMIT_TIME_MAX: Duration = Duration::from_secs(3);

/// The periods for which the log has every use of a cluster's keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// When the recording began, or `None` if it has not.
    pub since: Option<UnixMillis>,
    /// Later uses may not be logged yet. It is `None` until the recording begins.
    pub until: Option<UnixMillis>,
    /// The periods in which uses may be missing, oldest first.
    pub gaps: Vec<HsmGapRecord>,
}

/// This node's copy of the progress of all open runs.
#[derive(Default)]
struct Published(Arc<Mutex<ProgressFile>>);

/// The reason for a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GapCause {
    /// The HSM's process ended or hung.
    HsmKilled,
    /// The service ended, or lost its keys, before it had stored the end of the run.
    UncleanStop,
    /// The HSM had no room for further totals.
    Overflow,
    /// Denied uses were summed without their keys. This gap hides no allowed use, so it is logged
    /// but not stored.
    DeniedOverflow,
    /// Totals did not reach the log in time.
    NotLogged,
    /// The server or the cluster was restored, and the log lacks the uses of its original.
    Restore,
    /// A release that records no use may have run the cluster.
    OlderProgram,
}

/// One process of an HSM.
pub(crate) struct Run {
    pub(crate) cluster: HsmClusterRecord,
    pub(crate) hsm: String,
    /// Random. It makes a repeated step harmless, and separates this run from a later one.
    id: u64,
}

/// A coverage record that is being changed.
struct Draft {
    record: HsmCoverageRecord,
    /// Whether the cluster had no record.
    is_new: bool,
    /// The gaps to log.
    events: Vec<HsmGapRecord>,
}

impl GapCause {
    pub(crate) fn gap(self, hsm: &str, from: UnixMillis, until: UnixMillis) -> HsmGapRecord {
        let cause = match self {
            Self::HsmKilled => "hsm-killed",
            Self::UncleanStop => "unclean-stop",
            Self::Overflow => "overflow",
            Self::DeniedOverflow => DENIED_OVERFLOW,
            Self::NotLogged => "not-logged",
            Self::Restore => "restore",
            Self::OlderProgram => "older-program",
        };
        // A start after the end comes from a clock that was ahead. The true one is at most as old as
        // the progress of a healthy HSM.
        let from = match from > until {
            true => UnixMillis(
                until
                    .0
                    .saturating_sub(UnixMillis(0).plus(PROGRESS_AGE_MAX).0),
            ),
            false => from,
        };
        HsmGapRecord {
            hsm: hsm.to_owned(),
            from: from.into(),
            until: until.into(),
            cause: cause.to_owned(),
        }
    }
}

impl Run {
    pub(crate) fn new(core: &Core, cluster: HsmClusterRecord, hsm: &str) -> Self {
        Self {
            cluster,
            hsm: hsm.to_owned(),
            id: u64::from_be_bytes(core.env.random_bytes()),
        }
    }

    /// Stores the run as open since `start`, and logs the gap that precedes it, if there is one.
    /// `has_history` says whether the cluster had records before this run.
    pub(crate) async fn open(
        &self,
        core: &Core,
        start: UnixMillis,
        has_history: bool,
    ) -> Result<(), Failure> {
        let is_restored =
            [Restriction::Restored, Restriction::Forked].map(|hold| core.records.is(hold));
        let is_restored = is_restored.contains(&true);
        update(core, &self.cluster, |draft| {
            if draft.is_new && has_history {
                let until = draft.record.since.into();
                draft
                    .events
                    .push(first_gap(&self.cluster, &self.hsm, until));
            }
            if self.progress(draft).is_some() {
                return;
            }
            let hsms = &mut draft.record.hsms;
            let previous = hsms.extract_if(.., |known| known.hsm == self.hsm).next();
            let cause = match is_restored {
                true => GapCause::Restore,
                false => GapCause::UncleanStop,
            };
            if let Some(previous) = previous.filter(|run| is_restored || run.run.is_some()) {
                draft.add_gap(cause.gap(&self.hsm, previous.complete_until.into(), start));
            }
            draft.record.hsms.push(HsmProgressRecord {
                hsm: self.hsm.clone(),
                run: Some(self.id),
                complete_until: start.into(),
                behind_since: None,
            });
        })
        .await
    }

    /// Stores that every use before `time` is in the log or within a gap, and whether later uses
    /// wait in a backlog.
    pub(crate) async fn advance(
        &self,
        core: &Core,
        time: UnixMillis,
        is_behind: bool,
    ) -> Result<(), Failure> {
        update(core, &self.cluster, |draft| {
            if let Some(progress) = self.progress(draft) {
                progress.complete_until = time.into();
                progress.behind_since =
                    is_behind.then(|| progress.behind_since.unwrap_or(time.into()));
            }
        })
        .await
    }

    /// Logs and stores a gap.
    pub(crate) async fn add_gap(
        &self,
        core: &Core,
        cause: GapCause,
        from: UnixMillis,
        until: UnixMillis,
    ) -> Result<(), Failure> {
        let gap = cause.gap(&self.hsm, from, until);
        update(core, &self.cluster, |draft| draft.add_gap(gap.clone())).await
    }

    /// Stores the run as closed. `loss` is the cause and the start of the gap in which it ended.
    pub(crate) async fn close(
        &self,
        core: &Core,
        loss: Option<(GapCause, UnixMillis)>,
    ) -> Result<(), Failure> {
        let now = core.env.clock.now();
        update(core, &self.cluster, |draft| {
            if let Some(progress) = self.progress(draft) {
                (progress.run, progress.complete_until) = (None, now.into());
            }
            if let Some((cause, from)) = loss {
                draft.add_gap(cause.gap(&self.hsm, from, now));
            }
        })
        .await
    }

    fn progress<'d>(&self, draft: &'d mut Draft) -> Option<&'d mut HsmProgressRecord> {
        let mut hsms = draft.record.hsms.iter_mut();
        hsms.find(|known| known.run == Some(self.id))
    }
}

impl Draft {
    /// Adds a gap, unless an earlier attempt has stored it. If the list is full, the coverage
    /// begins after its oldest gap instead.
    fn add_gap(&mut self, gap: HsmGapRecord) {
        let HsmCoverageRecord { since, gaps, .. } = &mut self.record;
        if gaps.contains(&gap) {
            return;
        }
        if gaps.len() >= GAPS_MAX {
            *since = gaps.remove(0).until.max(*since);
        }
        gaps.push(gap.clone());
        self.events.push(gap);
    }
}

/// Returns the gap of a cluster that had records before its uses were recorded.
fn first_gap(cluster: &HsmClusterRecord, hsm: &str, until: UnixMillis) -> HsmGapRecord {
    let cause = match cluster.source_backup {
        Some(_) => GapCause::Restore,
        None => GapCause::OlderProgram,
    };
    cause.gap(hsm, cluster.created.into(), until)
}

/// Returns whether the cluster has records, so that its keys may have been used. The built-in
/// cluster of a development server gets them just before its first run.
fn has_history(core: &Core, cluster: &HsmClusterRecord) -> Result<bool, Failure> {
    Ok(cluster.id != DEVELOPMENT && core.records.hsm_head(&cluster.storage_id)?.is_some())
}

/// Returns whether runs are stored, which they are once the upgrade from 0.7.0 is finalized.
pub(crate) fn is_stored(core: &Core) -> Result<bool, Failure> {
    Ok(core.records.version()? >= StoreVersion::V5)
}

/// Returns since and until when the uses of a cluster's keys are recorded, and the gaps in that
/// record. A stalled run has a gap until now.
pub fn of(core: &Core, cluster: &HsmClusterRecord) -> Result<Coverage, Failure> {
    let stored = core
        .records
        .read::<HsmCoverageRecord>(&row(&cluster.storage_id))?;
    let Some(record) = stored.map(|stored| stored.record) else {
        return Ok(Coverage::default());
    };
    let (open, now) = (open_runs(cluster, &record), core.env.clock.now());
    let mut gaps = record.gaps;
    for run in open.iter().filter(|run| run.is_stalled(now)) {
        gaps.push(GapCause::NotLogged.gap(&run.hsm, UnixMillis(run.complete_until), now));
    }
    gaps.sort_by_key(|gap| gap.from);
    let until = open.iter().map(|run| UnixMillis(run.complete_until)).min();
    Ok(Coverage {
        since: Some(record.since.into()),
        until: Some(until.map_or(now, |until| until.min(now))),
        gaps,
    })
}

/// Copies the progress of all open runs to the file that searches read.
pub(crate) async fn publish(core: &Core) -> Result<(), Failure> {
    // The store is read under the lock, so that an older state cannot replace a newer one.
    let published = core.extensions.get::<Published>();
    let mut file = Arc::clone(&published.0).lock_owned().await;
    let stored = core
        .records
        .all_readable::<HsmCoverageRecord>(Table::HsmUseCoverage)?;
    let (mut open, is_finalized) = (Vec::new(), is_stored(core)?);
    for cluster in core.records.all_hsm_clusters()?.records {
        let cluster = &cluster.record;
        let mut records = stored.records.iter().map(|stored| &stored.record);
        let stalled = |hsm: &str| progress_of(cluster, hsm, cluster.created, true);
        if !is_finalized && !cluster.hsms.is_empty() {
            // Any HSM may be one of 0.7.0, so none has made progress.
            open.extend(cluster.hsms.iter().map(|hsm| stalled(&hsm.id)));
        } else if let Some(record) = records.find(|it| it.storage_id == cluster.storage_id) {
            open.extend(open_runs(cluster, record));
        } else if has_history(core, cluster)? {
            open.push(stalled(NO_HSM));
        }
    }
    let folder = core.audit.folder().to_owned();
    if !file.has(&folder, &open) {
        let written = strongroom_workers::spawn_blocking(move || file.write(&folder, open)).await;
        let written = written.map_err(|_| Cause::Task("writing the progress of HSMs"))?;
        core.health
            .record_job("the progress file of HSMs", written.as_ref().err());
    }
    Ok(())
}

fn open_runs(cluster: &HsmClusterRecord, record: &HsmCoverageRecord) -> Vec<HsmProgress> {
    let open = record.hsms.iter().filter(|progress| progress.run.is_some());
    open.map(|run| {
        progress_of(
            cluster,
            &run.hsm,
            run.complete_until,
            run.behind_since.is_some(),
        )
    })
    .collect()
}

fn progress_of(
    cluster: &HsmClusterRecord,
    hsm: &str,
    complete_until: Millis,
    is_behind: bool,
) -> HsmProgress {
    let name = ResourceName::of_cluster(cluster);
    HsmProgress {
        account: name.account.to_string(),
        region: name.region.as_str().to_owned(),
        cluster: cluster.id.clone(),
        hsm: hsm.to_owned(),
        complete_until: complete_until.0,
        is_behind,
    }
}

/// Returns the changes that log a gap for each open run of `cluster`. They belong in the commit that
/// deletes it, because nothing finds those gaps afterwards. If no run was recorded, this logs the
/// first gap at once, because the deletion erases the records that show it.
pub(crate) async fn final_gaps(
    core: &Core,
    cluster: &HsmClusterRecord,
) -> Result<Changes, Failure> {
    let (_, record) = core
        .records
        .read_replaceable::<HsmCoverageRecord>(&row(&cluster.storage_id))?;
    if record.is_none() {
        log_first_gap(core, cluster).await?;
    }
    let (mut changes, now) = (Changes::default(), core.env.clock.now());
    for run in record.iter().flat_map(|record| open_runs(cluster, record)) {
        let gap = GapCause::UncleanStop.gap(&run.hsm, UnixMillis(run.complete_until), now);
        let event = use_events::of_gap(&core.env, cluster, &gap);
        changes = changes.put_outbox(&event.event_id, &encoded(&event)?);
    }
    Ok(changes)
}

/// Removes the coverage of deleted clusters, and the progress of deleted and zeroized HSMs. No
/// successor would find an open run of such an HSM, so this logs its gap. It also logs the first
/// gap of a cluster whose HSMs have not run since the upgrade from 0.7.0.
pub(crate) async fn sweep(core: &Core) -> Result<(), Failure> {
    let all = core
        .records
        .all_readable::<HsmCoverageRecord>(Table::HsmUseCoverage)?;
    let (clusters, now) = (core.records.all_hsm_clusters()?, core.env.clock.now());
    for stored in &all.records {
        let storage_id = &stored.record.storage_id;
        let mut known = clusters.records.iter().map(|cluster| &cluster.record);
        let cluster = known.find(|cluster| cluster.storage_id == *storage_id);
        let Some(cluster) = cluster else {
            if clusters.skipped == 0 {
                let removal = Changes::default().delete(row(storage_id), stored.version);
                core.records.commit(removal.using_reserve()).await?;
            }
            continue;
        };
        // A deleted HSM may still be handing over its totals. The built-in HSM of a development
        // server has no entry in its cluster, and is named after it.
        let is_over = |progress: &HsmProgressRecord| {
            let entry = cluster.hsms.iter().find(|hsm| hsm.id == progress.hsm);
            entry.is_none_or(|hsm| hsm.stage == HsmStage::Zeroized)
                && progress.hsm != cluster.id
                && now.since(progress.complete_until.into()) > PROGRESS_AGE_MAX
        };
        if stored.record.hsms.iter().any(is_over) {
            update(core, cluster, |draft| {
                let hsms = &mut draft.record.hsms;
                let over: Vec<_> = hsms.extract_if(.., |known| is_over(known)).collect();
                for open in over.iter().filter(|progress| progress.run.is_some()) {
                    let from = open.complete_until.into();
                    draft.add_gap(GapCause::UncleanStop.gap(&open.hsm, from, now));
                }
            })
            .await?;
        }
    }
    for cluster in clusters.records.iter().map(|cluster| &cluster.record) {
        let mut covered = all.records.iter().map(|stored| stored.record.storage_id);
        let is_covered = covered.any(|storage_id| storage_id == cluster.storage_id);
        if !is_covered && is_stored(core)? {
            log_first_gap(core, cluster).await?;
        }
    }
    Ok(())
}

/// Logs the first gap of a cluster that has records, but no recorded run.
async fn log_first_gap(core: &Core, cluster: &HsmClusterRecord) -> Result<(), Failure> {
    if !has_history(core, cluster)? {
        return Ok(());
    }
    update(core, cluster, |draft| {
        if draft.is_new {
            let until = draft.record.since.into();
            draft.events.push(first_gap(cluster, NO_HSM, until));
        }
    })
    .await
}

/// Applies `edit` to the coverage of `cluster`, and commits it with the audit records of its gaps.
async fn update(
    core: &Core,
    cluster: &HsmClusterRecord,
    edit: impl Fn(&mut Draft),
) -> Result<(), Failure> {
    let storage_id = cluster.storage_id;
    for _ in 0..ATTEMPTS_MAX {
        let (expect, stored) = core
            .records
            .read_replaceable::<HsmCoverageRecord>(&row(&storage_id))?;
        let mut draft = Draft {
            is_new: stored.is_none(),
            record: stored.unwrap_or_else(|| HsmCoverageRecord {
                storage_id,
                since: Millis::from(core.env.clock.now()),
                hsms: Vec::new(),
                gaps: Vec::new(),
            }),
            events: Vec::new(),
        };
        edit(&mut draft);
        let mut changes = Changes::default().using_reserve();
        if is_stored(core)? {
            changes = changes.put(row(&storage_id), expect, &draft.record);
        } else if draft.events.is_empty() {
            return Ok(());
        }
        for gap in &draft.events {
            let event = use_events::of_gap(&core.env, cluster, gap);
            changes = changes.put_outbox(&event.event_id, &encoded(&event)?);
        }
        let commit = core.records.commit_from_any_node(changes);
        let result = match core.nodes() {
            None => commit.await,
            Some(_) => timeout(NODE_COMMIT_TIME_MAX, commit)
                .await
                .map_err(|_| StoreError::NotLeader)?,
        };
        if !matches!(result, Err(Failure::Conflict)) {
            result?;
            return publish(core).await;
        }
    }
    Err(Cause::Contention.into())
}

fn row(storage_id: &[u8; 16]) -> Name {
    Name::new(Table::HsmUseCoverage, &[storage_id])
}
