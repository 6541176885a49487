//! Removes the oldest segments of the audit log.
//!
//! INVARIANT: a segment is removed only after a [statement](super) that covers it is signed and
//! durable, and after all older segments. So the log verifies whenever the process is killed.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_audit::log::{Statement, What, holds_statement};
use strongroom_audit::retention::{Age, Cutoff, Retention, has_predecessors, surplus};
use strongroom_audit::{CheckpointKeyId, Header};
use strongroom_core::audit::log::continuity::{Break, breaks};
use strongroom_core::audit::log::segments;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::AuditKeyUse;
use strongroom_service_cloudtrail::copies::registry::{Registry, is_writable};
use strongroom_service_cloudtrail::delivery::backlog::{Backlog, Consumer};

use super::batch::{self, Batch, Due, Faults, Keys};
use super::copies::{CopyPruner, Expiry};
use super::cutoffs::{LeadHistory, Now};
use super::files::{self, SegmentFile, blocking};
use super::obstacle::Obstacle;
use super::statements;
use super::survey::Survey;
use crate::server::Server;

/// How many times pruning tries to take the lock that a backup holds, for five seconds in all.
const LOCK_ATTEMPTS_MAX: usize = 100;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// The result of a pruning.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Pruned {
    /// The number of removed segments.
    pub segments: u64,
    /// The number of records in them.
    pub records: u64,
    /// Their size.
    pub bytes: u64,
    /// The time of the oldest remaining record, in milliseconds since the epoch.
    pub oldest: Option<i64>,
    /// Why segments remain that were due, and the remedy.
    pub obstacle: Option<String>,
}

/// The state that is kept between prunings.
#[derive(Default)]
pub(super) struct Pruner {
    survey: Survey,
    leads: LeadHistory,
    copies: CopyPruner,
    /// The header with which the log began when it was last checked, and whether a statement
    /// explains that start.
    start: Option<(Header, bool)>,
    /// The header of the first segment that the last statement keeps. It is remembered so that the
    /// retries of a failed removal need no new statement.
    stated: Option<Header>,
    /// The breaks after the start of the log, when it was last checked.
    inner_breaks: Vec<Break>,
}

/// A request to remove segments.
struct Request {
    limit: Limit,
    /// The setting or command to name in the statement.
    reason: &'static str,
    faults: Faults,
}

#[derive(Clone, Copy)]
enum Limit {
    Age(Cutoff),
    Bytes(u64),
}

impl Pruner {
    /// Returns the first segment of the log, if the last check found a statement for it.
    pub(super) fn stated_start(&self) -> Option<u64> {
        let (header, is_explained) = self.start?;
        is_explained.then_some(header.segment)
    }

    /// Removes the segments before `cutoff`, for an operator.
    pub(super) async fn prune_before(
        &mut self,
        server: &Server,
        cutoff: Cutoff,
        faults: Faults,
    ) -> Pruned {
        let request = Request {
            limit: Limit::Age(cutoff),
            reason: "audit prune",
            faults,
        };
        let mut pruned = Pruned::default();
        let result = self.prune(server, &request, &mut pruned).await;
        let expiry = Expiry {
            cutoff,
            reason: request.reason,
            faults,
            includes_absent: false,
        };
        // A standby has no copies of other logs.
        let result = match server.is_standby() {
            true => result,
            false => result.and(self.copies.prune(server, expiry, &mut pruned).await),
        };
        pruned.obstacle = result.err().map(|obstacle| obstacle.to_string());
        if let Ok(files) = files::list(server.audit.folder()).await
            && let Ok(Some(first)) = self.survey.first_with_records(&files).await
        {
            pruned.oldest = first.oldest.map(|time| time.0);
        }
        pruned
    }

    /// Removes the segments that exceed the server's retention. An obstacle that is a mere delay
    /// (see `Obstacle::is_failure`) is returned only once the log exceeds the retention by more
    /// than a segment.
    pub(super) async fn apply_retention(
        &mut self,
        server: &Server,
        pruned: &mut Pruned,
    ) -> Result<(), Obstacle> {
        let retention = server.retention.settings();
        let now = server.answering().map(|core| Now::of(&core));
        // Nothing is pruned without retention limits, or while the server is sealed. The latter is
        // no obstacle to report, because a sealed server has a health condition of its own.
        let Some(now) = now.filter(|_| retention != Retention::default()) else {
            return Ok(());
        };
        if let Some(lead) = retention.max_age.and(self.leads.growth(now)) {
            // The trusted time has jumped ahead, so the records before the jump are much older than
            // those after it. A new segment lets them expire separately.
            server.audit.begin_segment();
            self.leads.push(server.env.clock.now(), lead);
        }
        let cutoff = retention
            .max_age
            .map(|age| now.cutoff_for(age, &self.leads));
        let limits = [
            (cutoff.map(Limit::Age), "max_age"),
            (retention.max_bytes.map(Limit::Bytes), "max_bytes"),
        ];
        let mut result = Ok(());
        for (limit, reason) in limits {
            let Some(limit) = limit else { continue };
            if server
                .core()
                .is_some_and(|core| !core.may(Activity::RunSchedules))
            {
                result = Err(Obstacle::OnHold);
                break;
            }
            let request = Request {
                limit,
                reason,
                faults: Faults::Keep,
            };
            result = self.prune(server, &request, pruned).await.and(result);
        }
        let slack = retention.with_slack();
        let (obstacle, overdue) = match result {
            Err(Obstacle::Sealed) => return Ok(()),
            Err(failure) if failure.is_failure() => return Err(failure),
            Err(wait) => (
                wait,
                slack.max_age.map(|age| now.cutoff_for(age, &self.leads)),
            ),
            Ok(()) => match slack.max_age.and_then(|age| now.untrusted_cutoff_for(age)) {
                Some(cutoff) => (Obstacle::Clocks, Some(cutoff)),
                None => return Ok(()),
            },
        };
        let files = files::list(server.audit.folder()).await?;
        let first = self.survey.first_with_records(&files).await?;
        let age = first.zip(overdue).map(|(first, cutoff)| first.age(cutoff));
        if age == Some(Age::Expired) || count_surplus(&files, slack.max_bytes) > 0 {
            return Err(obstacle);
        }
        Ok(())
    }

    /// Announces the start of this log in the registry, so that other nodes prune their copies of
    /// it. The leader also applies the retention to the logs that no present node prunes.
    pub(super) async fn apply_to_copies(&mut self, server: &Server) -> Result<(), Obstacle> {
        let Some(core) = server.core().filter(|core| is_writable(core)) else {
            return Ok(());
        };
        let (registry, now) = (Registry::read(&core)?, Now::of(&core));
        let is_in_charge = core.lead().is_some() && core.may(Activity::RunSchedules);
        drop(core);
        if registry.logs.is_empty() {
            return Ok(());
        }
        let files = files::list(server.audit.folder()).await?;
        if let Some(own) = registry.get(server.audit.id()) {
            self.announce_start(server, &files, own.first).await?;
        }
        if !is_in_charge {
            return Ok(());
        }
        let retention = server.retention.settings();
        let by_age = retention
            .max_age
            .map(|age| now.cutoff_for(age, &self.leads));
        // A former node's log no longer grows, so it would never reach `max_bytes`. Once that limit
        // prunes this server's log, former logs are pruned to the date of its oldest record.
        let is_pruned = files.first().is_some_and(|file| file.number > 1);
        let mut by_size = None;
        if is_pruned && count_surplus(&files, retention.max_bytes.map(|max| max - max / 4)) > 0 {
            let first = self.survey.first_with_records(&files).await?;
            by_size = first.and_then(|first| now.cutoff_at(first.oldest?));
        }
        for (cutoff, reason, includes_absent) in
            [(by_age, "max_age", true), (by_size, "max_bytes", false)]
        {
            let Some(cutoff) = cutoff else { continue };
            let expiry = Expiry {
                cutoff,
                reason,
                faults: Faults::Keep,
                includes_absent,
            };
            self.copies
                .prune(server, expiry, &mut Pruned::default())
                .await?;
        }
        Ok(())
    }

    /// Returns the breaks in the log that pruning has not caused, newest first. Only an unsealed
    /// server can judge the start of the log, because the store has the keys that verify the
    /// statement about that start.
    pub(super) async fn unexplained_breaks(&mut self, server: &Server) -> io::Result<Vec<Break>> {
        let log = server.audit.folder().to_owned();
        let mut found = blocking(move || breaks(&segments(&log)?)).await?;
        let start = found.pop_if(|oldest| oldest.earlier_end.is_none());
        if found != self.inner_breaks {
            // Check the start again: the segment with its statement may have gone, or returned.
            self.start = None;
            self.inner_breaks.clone_from(&found);
        }
        let Some(start) = start else {
            return Ok(found);
        };
        let files = files::list(server.audit.folder()).await?;
        match self.check_start(server, &files, Some(start.header)).await {
            Ok(fault) => found.extend(fault.map(|_| start)),
            Err(Obstacle::Files(error)) => return Err(error),
            // The error is ignored, because other health conditions report a sealed server and a
            // failing store.
            Err(_) => {}
        }
        Ok(found)
    }

    /// Advances this log's start in the registry from `listed` to the first of `files`, if a signed
    /// statement explains that start.
    async fn announce_start(
        &mut self,
        server: &Server,
        files: &[SegmentFile],
        listed: u64,
    ) -> Result<(), Obstacle> {
        let Some(file) = files.first().filter(|file| file.number > listed).cloned() else {
            return Ok(());
        };
        let first = file.number;
        let header = blocking(move || file.header()).await?;
        if header.is_some_and(|header| header.segment == first && has_predecessors(&header))
            && self.check_start(server, files, header).await?.is_none()
            && let Some(core) = server.core()
            && let Err(failure) = Registry::update_log(&core, core.audit.id(), None, &|log| {
                log.first = log.first.max(first)
            })
            .await
        {
            tracing::warn!(%failure, "cannot have the copies of the audit log pruned; retrying");
        }
        Ok(())
    }

    /// Carries out `request` as far as possible, and adds what it removes to `pruned`.
    async fn prune(
        &mut self,
        server: &Server,
        request: &Request,
        pruned: &mut Pruned,
    ) -> Result<(), Obstacle> {
        let now = server.env.clock.now();
        let mut files = files::list(server.audit.folder()).await?;
        let mut closing = Ok(());
        let (count, cutoff) = match request.limit {
            Limit::Age(cutoff) => {
                let mut expired = self.survey.count_expired(&files, cutoff).await?;
                if expired > 0 && expired == files.len() {
                    // On a full disk, the closed segments are removed even if the open one must stay.
                    closing = statements::begin_segment(&server.audit).await;
                    files = files::list(server.audit.folder()).await?;
                    // The last segment may have received a record since it was read.
                    expired = self.survey.count_expired(&files, cutoff).await?;
                }
                (expired, Some(cutoff))
            }
            Limit::Bytes(max_bytes) => (count_surplus(&files, Some(max_bytes)), None),
        };
        let count = count.min(files.len().saturating_sub(1));
        let Some(end) = files
            .get(count)
            .filter(|_| count > 0)
            .map(|file| file.number)
        else {
            return closing;
        };
        let undelivered = first_undelivered(server, end).await?;
        let end = undelivered.as_ref().map_or(end, |(segment, _)| *segment);
        let due = Due {
            end,
            cutoff,
            faults: request.faults,
            now,
        };
        let mut rest = files.as_slice();
        while rest.first().is_some_and(|file| file.number < end) {
            let folder = lock(server).await?;
            let Some((batch, fault)) = self.select(server, rest, due).await? else {
                break;
            };
            self.state(server, &batch, request.reason, fault).await?;
            let (removed, kept) = rest.split_at(batch.segments);
            self.remove(folder, removed, &batch, pruned).await?;
            // Restore the log's reserved disk space now, because the next pruning on a full disk
            // needs it.
            server.audit.retake_reserve();
            rest = kept;
        }
        match undelivered {
            None => closing,
            Some(_)
                if server
                    .core()
                    .is_some_and(|core| !core.may(Activity::RunSchedules)) =>
            {
                Err(Obstacle::OnHold)
            }
            Some((_, consumer)) => Err(Obstacle::Undelivered(consumer)),
        }
    }

    /// Returns the next batch of `files` to remove, and the fault in it that pruning accepts, if
    /// any.
    async fn select(
        &mut self,
        server: &Server,
        files: &[SegmentFile],
        due: Due,
    ) -> Result<Option<(Batch, Option<String>)>, Obstacle> {
        let (keys, owned) = (checkpoint_keys(server)?, files.to_vec());
        let found = blocking(move || batch::select(&owned, due, &keys)).await?;
        let late_start = self.check_start(server, files, found.first).await?;
        if let (Some(fault), Faults::Keep) = (&late_start, due.faults) {
            return Err(Obstacle::Fault(fault.clone()));
        }
        match (found.batch, found.fault, due.faults) {
            (Some(batch), _, Faults::Keep) => Ok(Some((batch, None))),
            (Some(batch), fault, Faults::Accept) => Ok(Some((batch, late_start.or(fault)))),
            (None, Some(fault), _) => Err(Obstacle::Fault(fault)),
            (None, None, _) if found.is_signed_late => Err(Obstacle::SignedLate),
            (None, None, _) => Ok(None),
        }
    }

    /// Returns the fault if segments before `first`, the first header in `files`, are missing
    /// without a statement.
    async fn check_start(
        &mut self,
        server: &Server,
        files: &[SegmentFile],
        first: Option<Header>,
    ) -> Result<Option<String>, Obstacle> {
        let Some(first) = first.filter(has_predecessors) else {
            return Ok(None);
        };
        let is_explained = match self.start {
            Some((checked, is_explained)) if checked == first => is_explained,
            Some(_) | None => find_statement(server, files, first).await?,
        };
        self.start = Some((first, is_explained));
        Ok((!is_explained).then(|| format!("segment {}: {}", first.segment, What::BeginsLate)))
    }

    async fn state(
        &mut self,
        server: &Server,
        batch: &Batch,
        reason: &str,
        fault: Option<String>,
    ) -> Result<(), Obstacle> {
        if self.stated == Some(batch.kept) && fault.is_none() {
            return Ok(());
        }
        let statement = Statement {
            writer: server.audit.id(),
            segment: batch.kept.segment,
            sequence: batch.kept.sequence,
            link: batch.kept.previous,
            newest: batch.newest,
            reason: reason.to_owned(),
            fault,
        };
        let limits = server.retention.settings().segment_limits();
        statements::record(&server.env, &server.audit, limits, &statement).await?;
        self.stated = Some(batch.kept);
        self.start = None;
        Ok(())
    }

    /// Removes the `files` of `batch` from the locked `folder`.
    async fn remove(
        &mut self,
        folder: File,
        files: &[SegmentFile],
        batch: &Batch,
        pruned: &mut Pruned,
    ) -> Result<(), Obstacle> {
        let folder = Arc::new(folder);
        for file in files {
            let (owned, folder) = (file.clone(), Arc::clone(&folder));
            blocking(move || owned.remove(&folder)).await?;
            pruned.segments = pruned.segments.saturating_add(1);
            pruned.bytes = pruned.bytes.saturating_add(file.length);
        }
        pruned.records = pruned.records.saturating_add(batch.records);
        self.survey.forget_before(batch.kept.segment);
        self.start = Some((batch.kept, true));
        tracing::info!(
            segments = batch.segments,
            records = batch.records,
            first_kept = batch.kept.segment,
            "pruned the audit log"
        );
        Ok(())
    }
}

fn count_surplus(files: &[SegmentFile], max_bytes: Option<u64>) -> usize {
    let lengths: Vec<u64> = files.iter().map(|file| file.length).collect();
    max_bytes.map_or(0, |max_bytes| surplus(&lengths, max_bytes))
}

async fn first_undelivered(server: &Server, end: u64) -> Result<Option<(u64, Consumer)>, Obstacle> {
    // A standby delivers nothing. If its pruning waited for deliveries, its log would grow forever.
    if server.standby_reads().is_some() && server.is_standby() {
        return Ok(None);
    }
    let core = server.core().ok_or(Obstacle::Sealed)?;
    let backlog = Backlog::read(&core, server.delivery.as_deref()).await?;
    drop(core);
    Ok(blocking(move || backlog.first_before(end)).await?)
}

async fn lock(server: &Server) -> Result<File, Obstacle> {
    for _ in 0..LOCK_ATTEMPTS_MAX {
        if let Some(folder) = files::try_lock(server.audit.folder())? {
            return Ok(folder);
        }
        tokio::time::sleep(LOCK_PAUSE).await;
    }
    Err(Obstacle::Backup)
}

/// Returns whether one of `files` has a signed statement that explains why they begin with `first`.
async fn find_statement(
    server: &Server,
    files: &[SegmentFile],
    first: Header,
) -> Result<bool, Obstacle> {
    let (keys, files) = (checkpoint_keys(server)?, files.to_vec());
    let found = blocking(move || {
        let key = |id: &CheckpointKeyId| keys.get(id).cloned();
        let is_named = |headers: &[Header]| -> io::Result<bool> {
            for file in files.iter().rev() {
                if file.read(|segment| holds_statement(segment, headers, &key))? {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        // A statement normally names `first`. Only after an interrupted pruning does it name a
        // later header.
        Ok(is_named(&[first])? || is_named(&linked_headers(&files, first)?)?)
    });
    Ok(found.await?)
}

/// Returns the segment headers to which the hash chain leads from `first`. The other headers are
/// not trusted, because anyone could have added them.
fn linked_headers(files: &[SegmentFile], first: Header) -> io::Result<Vec<Header>> {
    let (mut headers, mut link) = (Vec::new(), first.previous);
    for file in files {
        let Some((header, last)) = file.ends()? else {
            continue;
        };
        if header.previous != link {
            break;
        }
        headers.push(header);
        link = last;
    }
    Ok(headers)
}

/// Returns the public keys of checkpoints from the store. The key files beside the log are not
/// used, because anyone who can alter the log can alter them too.
pub(super) fn checkpoint_keys(server: &Server) -> Result<Keys, Obstacle> {
    let core = server.answering().ok_or(Obstacle::Sealed)?;
    let keys = core.records.list_audit_keys()?.into_iter();
    Ok(keys
        .filter(|key| key.record.signs == AuditKeyUse::Checkpoints)
        .map(|key| (key.record.id, key.record.public))
        .collect())
}
