//! Brings the other logs in the archive into this server's searches and deliveries: the log of a
//! lost server after a restore, and the logs of serving standbys (docs/design/audit.md). They
//! become copies in the data folder, like the logs of former nodes. The [parent module](super)
//! defines the terms.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Duration;

use strongroom_backup::audit_archive::{AuditArchive, LogId, LogState, Placement, Upload};
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::content::StoredSegment;
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Backoff, Next, Worker};
use strongroom_core::state::hold::MARKER_FILE;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::records::standbys::ServingStandby;
use strongroom_core::unsealed::Core;
use strongroom_health::job_failure;
use strongroom_service_cloudtrail::copies::registry::{
    Continuity, EXPIRED, Log, Registry, SINGLE_NAME, is_writable,
};
use strongroom_service_cloudtrail::copies::{archived, files, mirror};
use strongroom_service_cloudtrail::history::restored_at;
use strongroom_store::{StoreVersion, folder_of, make_folder};
use tokio::time::Instant;

use super::disk::is_short;
use super::files::Space;
use super::listing::{Listing, Time};
use super::running;
use crate::server::Server;

const JOB: &str = "reading the audit logs in the backup target";
/// The pause between two checks of the registry of logs. Such a check does not access the backup
/// target.
const TICK: Duration = Duration::from_millis(100);
/// The interval of full rounds, which compare all logs with the archive.
const FULL_INTERVAL: Duration = Duration::from_secs(5 * 60);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);
/// A failure is reported only after it has lasted this long.
const FAILURE_TIME_MAX: Duration = Duration::from_secs(60);

/// The worker that downloads other logs from the backup target.
pub(super) struct Adopter {
    server: Weak<Server>,
    /// The situation of the last full round, and when the next is due.
    last_full: Option<(Situation, Instant)>,
    /// The pause between full rounds while the archive lacks a part of a former log.
    sending_pause: Backoff,
    last_round: Instant,
    failing_since: Option<Instant>,
    /// For each log, the latest state in the archive that the local copy has caught up with.
    reached: HashMap<LogId, LogState>,
}

/// The facts that decide a full round. If any of them changes, a full round is due.
#[derive(Clone, PartialEq, Eq)]
struct Situation {
    own: LogId,
    /// The time at which this server was restored, while the logs from before that restore have not
    /// been found.
    restore: Option<Millis>,
    /// Whether the archive has been seen to work since that restore. Only then can an empty archive
    /// be distinguished from a missing disk.
    is_archive_usable: bool,
    /// The first segment of each detached log. No node of this site continues such a log, so only
    /// copies have its records.
    detached: Vec<(LogId, u64)>,
    may_upload: bool,
    lacks_evicted: bool,
}

/// The server's state at the start of a round. The round does not hold the records, because sealing
/// waits for them.
struct Round {
    situation: Situation,
    registry: Registry,
    standbys: Vec<ServingStandby>,
    /// The logs of the nodes that are running.
    present: Vec<LogId>,
    folder: PathBuf,
    /// The first segment of this server's log.
    own_first: u64,
    time: Time,
    is_full: bool,
    may_destroy: bool,
    reached: HashMap<LogId, LogState>,
}

/// The result of a round.
#[derive(Default)]
struct Found {
    /// The logs that were downloaded, with their states.
    logs: Vec<(LogId, LogState)>,
    continuity: Option<Continuity>,
    /// The former logs for which the archive now has everything that this server has.
    sent: Vec<LogId>,
    /// Whether the archive's copy of a former log could not be updated.
    has_unsent: bool,
    reached: HashMap<LogId, LogState>,
}

impl Adopter {
    pub(super) fn new(server: Weak<Server>) -> Self {
        Self {
            server,
            last_full: None,
            sending_pause: Backoff::default(),
            last_round: Instant::now(),
            failing_since: None,
            reached: HashMap::new(),
        }
    }

    /// Returns the round that is due, if any.
    fn plan(&self, server: &Server, core: &Core, interval: Duration) -> Option<Round> {
        // An unreadable registry is not reported here, because the job that maintains the copies
        // reports it.
        let (registry, time) = (Registry::read(core).ok()?, Time::of(core));
        let own = core.audit.id();
        // If the record of the restore is damaged, `restore_time` returns the current time. Such a
        // time is ignored.
        let restore = core
            .restore_time()
            .filter(|restore| !(time.now..=server.env.clock.now()).contains(restore));
        let detached = registry
            .logs
            .iter()
            .filter(|log| log.id != own && log.is_detached());
        let restore = restore.map(Millis::from).filter(|time| {
            registry
                .continuity
                .is_none_or(|known| known.restore != *time)
        });
        let is_leading = core.lead().is_some();
        let situation = Situation {
            own,
            restore,
            is_archive_usable: restore.is_some() && server.retention.archiving.has_copied(),
            detached: detached.clone().map(|log| (log.id, log.first)).collect(),
            may_upload: is_leading && server.backups.may_archive_audit_log(core),
            lacks_evicted: server.retention.lacks_evicted(),
        };
        let standbys = core.other_standbys().unwrap_or_default();
        let is_following = standbys.iter().any(|it| it.until.is_none())
            || detached.clone().any(|log| time.follows(log));
        let is_full = self
            .last_full
            .as_ref()
            .is_none_or(|(last, due)| *last != situation || Instant::now() >= *due);
        let has_work =
            situation.restore.is_some() || !situation.detached.is_empty() || !standbys.is_empty();
        let is_due = is_full || is_following && self.last_round.elapsed() >= interval;
        let attended = registry.logs.iter().filter(|log| !log.is_unattended(core));
        let present = attended.map(|log| log.id).collect();
        (has_work && is_due).then(|| Round {
            situation,
            registry,
            standbys,
            present,
            folder: core.audit.folder().to_owned(),
            own_first: 0,
            time,
            is_full,
            may_destroy: is_leading && core.may(Activity::Destroy),
            reached: self.reached.clone(),
        })
    }

    async fn run(
        &mut self,
        server: &Server,
        archive: &AuditArchive,
        round: Round,
    ) -> io::Result<()> {
        let (situation, is_full) = (round.situation.clone(), round.is_full);
        let time = round.time;
        self.last_round = Instant::now();
        let found = archive.run(move |archive| round.run(archive)).await?;
        let Some(core) = server
            .core()
            .filter(|core| core.audit.id() == situation.own)
        else {
            return Ok(());
        };
        let overtaken = server.retention.archiving.overtaken_log();
        let failed = |failure| io::Error::other(format!("{failure}"));
        let standbys = core.other_standbys().map_err(failed)?;
        let listing = Listing {
            core: &core,
            standbys: &standbys,
            restore: found.continuity.map(|continuity| continuity.restore),
            time,
            overtaken,
        };
        let list = |registry: &mut Registry| {
            for (id, state) in &found.logs {
                listing.enter(registry, *id, state, found.reached.get(id) == Some(state));
            }
            for id in found.sent.iter().filter(|_| situation.restore.is_none()) {
                registry.set_unarchived(*id, false);
            }
            if found.continuity.is_some() {
                // Clear the list of logs that the archive has not been receiving. A node whose
                // archive still lags lists its log again.
                (registry.continuity, registry.unarchived) = (found.continuity, None);
            }
        };
        Registry::update(&core, None, &list).await.map_err(failed)?;
        mirror::update(&core).await.map_err(failed)?;
        self.reached = found.reached;
        if is_full {
            let pause = if found.has_unsent || situation.lacks_evicted {
                self.sending_pause
                    .after_failure(archive.interval(), RETRY_PAUSE_MAX)
            } else {
                self.sending_pause.reset();
                FULL_INTERVAL
            };
            self.last_full = Some((situation, Instant::now() + pause));
        }
        Ok(())
    }
}

impl Worker for Adopter {
    async fn round(&mut self) -> Next {
        let Some(server) = running(&self.server) else {
            return Next::Stop;
        };
        let Some(archive) = server.retention.archive() else {
            return Next::Stop;
        };
        let mut round = None;
        if let Some(core) = server.core().filter(|core| may_list(&server, core)) {
            if let Err(failure) = server.store_archive_lag(&core).await {
                tracing::debug!(%failure, "cannot store whether the copy of the audit log is behind");
            }
            round = self.plan(&server, &core, archive.interval());
        }
        let Some(round) = round else {
            return Next::After(TICK);
        };
        let result = self.run(&server, archive, round).await;
        let since = self.failing_since.take().unwrap_or_else(Instant::now);
        let Err(error) = result else {
            server.checks.post(JOB, None);
            return Next::After(TICK);
        };
        self.failing_since = Some(since);
        if since.elapsed() >= FAILURE_TIME_MAX {
            server.checks.post(JOB, Some(job_failure(JOB, error)));
        }
        Next::Retry {
            min: TICK,
            max: RETRY_PAUSE_MAX,
        }
    }
}

impl Round {
    fn run(mut self, archive: &AuditArchive) -> io::Result<Found> {
        self.own_first = files::list(&self.folder)?
            .first()
            .map_or(0, |(number, _)| *number);
        let (mut found, own) = (Found::default(), self.situation.own);
        // After a restore, the archive may have an earlier part of this server's own log, so that
        // log is compared first. If it diverges from the archive, it is about to be replaced, and
        // the restore is handled in a later round.
        let restore = self.situation.restore.filter(|_| self.is_full);
        let own_upload = restore.map(|_| Upload::begin(archive, own)).transpose()?;
        let is_replacement_due = match &own_upload {
            Some(upload) => upload.divergence(&self.folder)?.is_some(),
            None => false,
        };
        let restore = restore.filter(|_| !is_replacement_due);
        // If this server's log began on a standby, the first restore in it is the standby's
        // promotion. The log has none of the main site's earlier calls, so it is not used as the
        // history before that restore.
        let is_promotion = |state: &LogState| {
            let (listed, earlier) = (self.registry.get(own), self.registry.continuity);
            listed.is_some_and(|log| log.standby.is_some())
                && earlier.is_none_or(|earlier| state.since > earlier.restore)
        };
        let own_state = own_upload.and_then(|it| it.state().cloned());
        let own_state = own_state.filter(|state| !is_promotion(state));
        let mut states = Vec::from_iter(own_state.map(|state| (own, state)));
        found.reached.clone_from(&self.reached);
        for id in archive.logs()?.into_iter().filter(|id| *id != own) {
            let listed = self.registry.get(id);
            let is_wanted = match listed {
                Some(log) if log.first == EXPIRED => false,
                Some(log) => {
                    restore.is_some() || self.is_full && log.is_detached() || self.time.follows(log)
                }
                None => self.is_full || self.time.is_on_hold || self.lacks_standby(),
            };
            // Skip the logs of running nodes, because a node of this cluster sends its log to the
            // other nodes itself.
            let state = match (is_wanted && !self.present.contains(&id)).then(|| archive.state(id))
            {
                Some(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                    tracing::warn!(%error, "skipping an audit log in the backup target");
                    None
                }
                state => state.transpose()?.flatten(),
            };
            // Only the logs that `is_known` accepts are adopted. Any other log in the archive was
            // written by another server that runs on a copy of this server's data.
            let is_known = |state: &LogState| {
                listed.is_some()
                    || self.time.is_on_hold
                    || restore.is_some_and(|restore| self.precedes(id, state, restore))
                    || self.has_standby(state)
            };
            let Some(state) = state.filter(is_known) else {
                continue;
            };
            if self.download(archive, id, &state)? {
                found.reached.insert(id, state.clone());
            }
            states.push((id, state.clone()));
            found.logs.push((id, state));
        }
        found.continuity = restore.and_then(|restore| {
            let (archived, is_usable) = (
                self.continuity(restore, &states),
                self.situation.is_archive_usable,
            );
            self.registry.continuity_after(restore, archived, is_usable)
        });
        if self.is_full {
            for log in self
                .registry
                .logs
                .iter()
                .filter(|log| log.id != own && log.ended.is_some())
            {
                // A failure is only logged, so that the logs in a full or read-only backup target
                // can still be downloaded.
                match self.sync_former_log(archive, log) {
                    Ok(()) => found
                        .sent
                        .extend(self.situation.may_upload.then_some(log.id)),
                    Err(error) => {
                        found.has_unsent = true;
                        tracing::warn!(%error, "cannot update a former audit log in the backup target");
                    }
                }
            }
        }
        Ok(found)
    }

    fn has_standby(&self, state: &LogState) -> bool {
        self.standbys.iter().any(|it| Some(it.id) == state.standby)
    }

    fn lacks_standby(&self) -> bool {
        let is_listed = |id| self.registry.logs.iter().any(|log| log.standby == Some(id));
        self.standbys
            .iter()
            .any(|it| it.until.is_none() && !is_listed(it.id))
    }

    /// Downloads what the local copy of the log `id` lacks. Returns whether the copy then has
    /// everything that `state` describes.
    fn download(&self, archive: &AuditArchive, id: LogId, state: &LogState) -> io::Result<bool> {
        let (folder, listed) = (copy_folder(&self.folder, &id), self.registry.get(id));
        let reached = self.reached.get(&id).filter(|_| !self.is_full);
        if reached.is_none_or(|reached| reached.end != state.end) {
            let first = state.first.max(listed.map_or(0, |log| log.first));
            let first = first.max(reached.map_or(0, |reached| reached.end.segment));
            let closed = listed.filter(|log| log.copied_until.is_some() && !self.time.follows(log));
            let last = closed.map_or(u64::MAX, |log| log.end.segment).min(
                state
                    .copied_segment
                    .max(listed.map_or(0, |log| log.end.segment)),
            );
            make_folder(folder_of(&folder))?;
            make_folder(&folder)?;
            archive.download(id, &folder, first..=last, &|| place(archive, &folder))?;
        }
        let is_complete = state.is_reached_in(&folder)?;
        // A clone of a standby writes the same log under another standby ID. Only the states of the
        // standby that the registry names count as received.
        let is_own_standby =
            state.standby.is_some() && listed.is_none_or(|log| log.standby == state.standby);
        if is_complete && is_own_standby {
            archived::note_receipt(&folder, state.time.into(), self.time.now)?;
        }
        Ok(is_complete)
    }

    /// Returns whether a log began before `restore`. It compares segment numbers as well as times,
    /// because the clock of the new machine may be behind. A restore skips many segment numbers, so
    /// an earlier log starts at a lower number.
    fn precedes(&self, id: LogId, state: &LogState, restore: Millis) -> bool {
        let is_other = id != self.situation.own;
        state.since < restore || is_other && state.first < self.own_first
    }

    /// Returns how far back the audit history is complete across `restore`. Returns `None` if none
    /// of the logs with these `states` covers the time before the restore.
    fn continuity(&self, restore: Millis, states: &[(LogId, LogState)]) -> Option<Continuity> {
        let earlier = self.registry.continuity;
        let leading_up = states.iter().filter(|(id, state)| {
            state.standby.is_none()
                && self.precedes(*id, state, restore)
                && earlier.is_none_or(|earlier| state.time > earlier.restore)
        });
        let (id, oldest) = leading_up.min_by_key(|(_, state)| state.since)?;
        let folder = match *id == self.situation.own {
            true => self.folder.clone(),
            false => copy_folder(&self.folder, id),
        };
        // The oldest of those logs may itself have begun with a restore whose earlier records were
        // never recovered.
        let first = StoredSegment::open(&segment_path(&folder, oldest.first)).ok();
        let began = self
            .registry
            .lost_before(first.and_then(|it| restored_at(&it)));
        Some(Continuity {
            restore,
            lost_before: began
                .map(Millis::from)
                .max(earlier.and_then(|it| it.lost_before)),
        })
    }

    /// Applies the pruning of a former log to the archive, and uploads the part that only this
    /// server has.
    fn sync_former_log(&self, archive: &AuditArchive, log: &Log) -> io::Result<()> {
        if self.may_destroy {
            archive.prune(log.id, log.first)?;
        }
        let folder = copy_folder(&self.folder, &log.id);
        let last = files::list(&folder)?.pop();
        let may_send = self.situation.may_upload && log.first != EXPIRED;
        let Some((segment, path)) = last.filter(|_| may_send) else {
            return Ok(());
        };
        let offset = StoredSegment::open(&path)?.length();
        let (end, mut upload) = (
            LogPosition { segment, offset },
            Upload::begin(archive, log.id)?,
        );
        while !upload.send(&folder, log.first, end, &|_| {})? {}
        if upload
            .state()
            .is_some_and(|state| state.end >= end && state.copied_segment >= segment)
        {
            return Ok(());
        }
        let name = Some(log.name.clone()).filter(|name| name != SINGLE_NAME);
        let time = log
            .copied_until
            .or(log.ended)
            .unwrap_or(self.time.now.into());
        upload.write_state(&folder, (name, log.standby), log.first, (end, time))
    }
}

/// Returns whether logs from the archive may be added to the registry now.
fn may_list(server: &Server, core: &Core) -> bool {
    let is_finalized = core
        .records
        .version()
        .is_ok_and(|version| version >= StoreVersion::V5);
    // The marker file of a restore exists until the restored server's hold is recorded in the
    // store. Until then, the time of the restore is not yet settled.
    is_finalized && is_writable(core) && !server.folder.path().join(MARKER_FILE).exists()
}

/// Decides whether the next downloaded segment is stored whole in `folder`, or as evicted.
pub(super) fn place(archive: &AuditArchive, folder: &Path) -> io::Result<Placement> {
    files::check_room(folder)?;
    Ok(
        match is_short(Space::of(folder)?) && archive.is_on_other_device() {
            true => Placement::Evicted,
            false => Placement::Whole,
        },
    )
}
