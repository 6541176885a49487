//! The state machine that delivers one Region of a trail. [`next`] determines the next step, and
//! [`finish`] stores its outcome. The caller holds nothing of the store between the two, so a slow
//! sink cannot prevent the server from being sealed.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use strongroom_audit::digest::LOG_FILES_MAX;
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::outbox;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::Expect;

use super::digests::{self, Signed};
use super::logs;
use super::reader::{self, Unread};
use super::sink::{Object, SinkError};
use super::steps::{self, Batch, REGIONS_MAX, Wanted};
use crate::copies::files::{self, Extent};
use crate::copies::sources::Source;
use crate::copies::{self, LogId};
use crate::name::TrailName;
use crate::queries::{DeliveryQueries, DeliveryWrites, TrailQueries, TrailWrites};
use crate::records::{
    DeliveredFileRecord, DeliveryStepRecord, DigestRecord, LogPositionRecord as Position,
    PreviousDigestRecord, TrailDeliveryRecord, TrailRecord,
};
use crate::reverts;

/// How long after a trail is stopped its earlier events may still reach the log.
pub(super) const SETTLING: Duration = Duration::from_secs(5);
/// The number of bytes without a selected event that are read again instead of storing a new
/// position.
const UNNOTED_BYTES_MAX: u64 = 1 << 20;

/// The next step of a delivery.
pub(super) enum Next {
    /// There is nothing to deliver now.
    Nothing,
    /// Delivery must wait, for example for a stopped trail's last events, and should be retried
    /// soon.
    Soon,
    /// The log is damaged or cannot be read.
    Unreadable,
    /// The stored progress has changed. Call [`next`] again.
    Again,
    /// Send this object to the sink, and then call [`finish`].
    Put(Box<Put>),
}

/// An object to send to the sink, with the progress to store afterwards.
pub(super) struct Put {
    pub(super) object: Object,
    pub(super) trail: TrailRecord,
    /// Whether later events wait for the next interval. Delivering a file can itself cause events,
    /// so delivering until none are left would never end.
    pub(super) ends_turn: bool,
    delivery: Stored<TrailDeliveryRecord>,
    after_put: AfterPut,
}

/// The progress to store once the sink has accepted the object.
enum AfterPut {
    Log {
        to: Position,
        file: DeliveredFileRecord,
    },
    Digest {
        end: UnixMillis,
        record: PreviousDigestRecord,
        is_last: bool,
    },
}

/// The log and the settings, which are the same for all objects of a delivery.
pub(super) struct DeliveryContext<'a> {
    pub(super) log: &'a Path,
    /// The other node's log of which `log` is a copy, if it is one.
    pub(super) copy: Option<&'a Source>,
    pub(super) digest_interval: Duration,
    /// The access key with which the sink signs its requests.
    pub(super) sink_access_key: Option<&'a str>,
}

impl DeliveryContext<'_> {
    fn log_id(&self, core: &Core) -> LogId {
        self.copy.map_or(core.audit.id(), |copy| copy.log.id)
    }
}

/// One Region of a trail, with its stored progress at the time `now`.
struct RegionDelivery<'a> {
    core: &'a Core,
    context: &'a DeliveryContext<'a>,
    trail: Stored<TrailRecord>,
    delivery: Stored<TrailDeliveryRecord>,
    now: UnixMillis,
}

/// Returns the next step for `region` of the trail `name`.
///
/// # Errors
/// Those of the store; [`Failure::Conflict`] if the trail was changed concurrently.
pub(super) async fn next(
    core: &Core,
    context: &DeliveryContext<'_>,
    name: &TrailName,
    region: &Region,
) -> Result<Next, Failure> {
    let _unreplaced = reverts::check(core).await?;
    let Some(trail) = core.records.trail(name)? else {
        return Ok(Next::Nothing);
    };
    if let Some(Source { log, .. }) = context.copy {
        if log.has_running_node(core) {
            return Ok(Next::Soon);
        }
        // A node that can return may have more events for a stopped trail, and finishes it itself.
        if log.ended.is_none() && !trail.record.is_logging {
            return Ok(Next::Nothing);
        }
    }
    let Some(mut delivery) = core.records.trail_delivery(name, region)? else {
        return begin(core, context, &trail, region).await;
    };
    let had_unnamed = logs::has_unnamed(&delivery.record);
    logs::select(
        core,
        context.log_id(core),
        context.log,
        &trail.record,
        &mut delivery.record,
    )
    .await?;
    let state = RegionDelivery {
        core,
        context,
        trail,
        delivery,
        now: core.env.clock.now(),
    };
    // The first node names its log at once, even for a stopped trail. Otherwise another node would
    // take the position for its own when it becomes a single server, by a restore or a move.
    if had_unnamed && !logs::has_unnamed(&state.delivery.record) {
        state
            .write(Changes::default(), &state.delivery.record)
            .await?;
        return Ok(Next::Again);
    }
    state.next().await
}

/// Creates the progress record of a trail's home Region. Other Regions get theirs when an event is
/// found in them.
async fn begin(
    core: &Core,
    context: &DeliveryContext<'_>,
    trail: &Stored<TrailRecord>,
    region: &Region,
) -> Result<Next, Failure> {
    let record = &trail.record;
    // A trail that was stopped before its first turn also has events to deliver.
    let Some(started) = record.started else {
        return Ok(Next::Nothing);
    };
    let (log, started) = (context.log.to_owned(), started.into());
    let position = blocking(move || reader::place_of(&log, started)).await?;
    let position = position.map_err(|error| Failure::Internal(Cause::Log(error.kind())))?;
    let delivery = beginning(core, context, record, region, position);
    let changes = Changes::default().relying_on_trail(trail);
    let changes = changes.put_trail_delivery(Expect::Absent, &delivery);
    core.records.commit_from_any_node(changes).await?;
    Ok(Next::Again)
}

fn beginning(
    core: &Core,
    context: &DeliveryContext<'_>,
    trail: &TrailRecord,
    region: &Region,
    position: Position,
) -> TrailDeliveryRecord {
    TrailDeliveryRecord {
        account: trail.account,
        home: trail.home.clone(),
        trail: trail.name.clone(),
        region: region.clone(),
        position,
        planned: None,
        digest: None,
        delivered: None,
        attempted: None,
        error: None,
        digest_delivered: None,
        digest_error: None,
        logs: logs::only(context.log_id(core)),
    }
}

/// Returns whether the trail is stopped and completely delivered.
pub(super) fn is_over(trail: &TrailRecord, delivery: &TrailDeliveryRecord) -> bool {
    let is_open = delivery.digest.is_some() || delivery.planned.is_some();
    let settled = settled_at(trail);
    let attempted = delivery.attempted.map(UnixMillis::from);
    let is_behind = attempted.is_none_or(|attempted| attempted < settled);
    !trail.is_logging && !is_open && !is_behind
}

/// Returns the time after which no event from before the trail's stop can reach the log.
fn settled_at(trail: &TrailRecord) -> UnixMillis {
    let stopped = trail.stopped.map(UnixMillis::from);
    stopped.map_or(UnixMillis(0), |stopped| stopped.plus(SETTLING))
}

impl RegionDelivery<'_> {
    async fn next(self) -> Result<Next, Failure> {
        if is_over(&self.trail.record, &self.delivery.record) {
            return Ok(Next::Nothing);
        }
        if self.is_copy_forked().await? {
            return Ok(Next::Soon);
        }
        let (trail, delivery) = (&self.trail.record, &self.delivery.record);
        if trail.is_logging && trail.validates_logs && delivery.digest.is_none() {
            return self.begin_digests(self.context.digest_interval).await;
        }
        if delivery.planned.is_some() {
            return self.planned().await;
        }
        // A due digest does not wait for more log files. Those belong to the next digest.
        match self.due_digest() {
            Some(end) if trail.is_logging && (self.is_leading() || self.is_digest_full()) => {
                self.digest(end).await
            }
            _ => self.more_of_the_log().await,
        }
    }

    /// Returns whether the copy continues past the stored position on another branch of the log.
    /// The stored progress must then stay unchanged, for the reverted node to find.
    async fn is_copy_forked(&self) -> Result<bool, Failure> {
        let delivery = &self.delivery.record;
        let planned = delivery.planned.as_ref().map(|step| step.to);
        let reached = LogPosition::from(planned.unwrap_or(delivery.position));
        let copy = self.context.copy.filter(|copy| copy.log.ended.is_none());
        if copy
            .and_then(|copy| copy.extent)
            .is_none_or(|extent| extent.end <= reached)
        {
            return Ok(false);
        }
        let log = self.context.log.to_owned();
        let found = blocking(move || files::reaches(&log, reached)).await?;
        Ok(found.map_err(|error| Cause::Log(error.kind()))? == Some(false))
    }

    fn is_leading(&self) -> bool {
        self.core.lead().is_some()
    }

    fn is_digest_full(&self) -> bool {
        let digest = self.delivery.record.digest.as_ref();
        digest.is_some_and(|digest| digest.files.len() >= LOG_FILES_MAX)
    }

    fn due_digest(&self) -> Option<UnixMillis> {
        let (trail, delivery) = (&self.trail.record, &self.delivery.record);
        digests::due(trail, delivery, self.context.digest_interval, self.now)
    }

    /// Begins a chain whose first digest also covers the time `lead` before now.
    async fn begin_digests(&self, lead: Duration) -> Result<Next, Failure> {
        let mut delivery = self.delivery.record.clone();
        delivery.digest = Some(digests::first(self.now, lead));
        self.write(Changes::default(), &delivery).await?;
        Ok(Next::Again)
    }

    /// Resumes the stored plan, which may date from before a restart.
    async fn planned(self) -> Result<Next, Failure> {
        let to = self.delivery.record.planned.as_ref().map(|step| step.to);
        if let (Some(copy), Some(to)) = (self.context.copy, to)
            && copy.extent.is_some_and(|Extent { end, .. }| {
                (end.segment, end.offset) < (to.segment, to.offset)
            })
        {
            return self.abandon_plan(copy).await;
        }
        let batch = match self.collect(to).await? {
            Ok(batch) => batch,
            Err(unread) => return self.unread(&unread).await,
        };
        match steps::object(&self.trail.record, &self.delivery.record, &batch) {
            Some((object, file)) => Ok(Next::Put(self.put_log(object, file, batch.to))),
            // The trail was changed, and no longer selects the planned events.
            None => self.pass_over(&batch).await,
        }
    }

    /// Drops a plan that exceeds the copy, once its node cannot return. Its file may exist, and must
    /// not be replaced by a shorter one.
    async fn abandon_plan(&self, copy: &Source) -> Result<Next, Failure> {
        if copy.log.ended.is_none() {
            return Ok(Next::Soon);
        }
        let mut delivery = self.delivery.record.clone();
        delivery.planned = None;
        self.write(Changes::default(), &delivery).await?;
        Ok(Next::Again)
    }

    async fn more_of_the_log(mut self) -> Result<Next, Failure> {
        if !self.trail.record.is_logging {
            // Committed events that are still in the outbox also belong to the trail, such as the
            // event of its stop.
            outbox::empty(self.core, &self.core.audit, &self.core.outbox).await?;
        }
        let batch = match self.collect(None).await? {
            Ok(batch) => batch,
            Err(unread) => return self.unread(&unread).await,
        };
        if batch.content.is_none() {
            return self.nothing_more(&batch).await;
        }
        if self.has_new_regions(&batch)? {
            return self.begin_others(&batch).await;
        }
        // The trail was stopped before its turn, as on a server that was on hold.
        if self.trail.record.validates_logs && self.delivery.record.digest.is_none() {
            return self.begin_digests(Duration::ZERO).await;
        }
        self.plan(&batch).await?;
        if self.context.copy.is_none() {
            // Another node can then write the same file if this one is lost.
            copies::flush(self.core).await;
        }
        // Storing the plan changed the record's version, so read it again.
        let name = TrailName::of(&self.trail.record);
        let region = self.delivery.record.region.clone();
        match self.core.records.trail_delivery(&name, &region)? {
            Some(delivery) => self.delivery = delivery,
            None => return Ok(Next::Nothing),
        }
        let (trail, delivery) = (&self.trail.record, &mut self.delivery.record);
        logs::select(
            self.core,
            self.context.log_id(self.core),
            self.context.log,
            trail,
            delivery,
        )
        .await?;
        // Another node that delivers this log may have planned further.
        if delivery
            .planned
            .as_ref()
            .is_none_or(|step| step.to != batch.to)
        {
            return Ok(Next::Again);
        }
        match steps::object(&self.trail.record, &self.delivery.record, &batch) {
            Some((object, file)) => {
                let has_more = batch.is_full || batch.ends_at_damage;
                let ends_turn = self.trail.record.is_logging && !has_more;
                let mut put = self.put_log(object, file, batch.to);
                put.ends_turn = ends_turn;
                Ok(Next::Put(put))
            }
            None => Ok(Next::Again),
        }
    }

    async fn plan(&self, batch: &Batch) -> Result<(), Failure> {
        let mut delivery = self.delivery.record.clone();
        delivery.planned = Some(DeliveryStepRecord {
            to: batch.to,
            time: self.now.into(),
            suffix: steps::suffix(self.core.env.random_bytes()),
        });
        self.write(Changes::default(), &delivery).await
    }

    /// Creates the progress records of Regions with their first events. This must precede planning,
    /// because whether a Region has files of its own determines the content of the home Region's
    /// files.
    async fn begin_others(self, batch: &Batch) -> Result<Next, Failure> {
        let changes = self.with_new_regions(batch)?;
        self.write(changes, &self.delivery.record).await?;
        Ok(Next::Again)
    }

    /// Handles a batch without selected events. A stopped trail can finish at this point.
    async fn nothing_more(self, batch: &Batch) -> Result<Next, Failure> {
        let is_far = self.is_far(batch.to);
        if self.has_new_regions(batch)? {
            return self.begin_others(batch).await;
        }
        if is_far || batch.ends_at_damage {
            return self.pass_over(batch).await;
        }
        if self.trail.record.is_logging {
            return Ok(Next::Nothing);
        }
        if self.now < settled_at(&self.trail.record) {
            return Ok(Next::Soon);
        }
        match self.due_digest() {
            Some(end) => self.digest(end).await,
            None if self.delivery.record.digest.is_some() => Ok(Next::Soon),
            None => self.end().await,
        }
    }

    /// Returns whether reading again from the stored position would cost more than storing `to`.
    fn is_far(&self, to: Position) -> bool {
        let from = self.delivery.record.position;
        to.segment != from.segment || to.offset.saturating_sub(from.offset) > UNNOTED_BYTES_MAX
    }

    async fn pass_over(&self, batch: &Batch) -> Result<Next, Failure> {
        let mut delivery = self.delivery.record.clone();
        delivery.position = batch.to;
        delivery.planned = None;
        let changes = self.with_new_regions(batch)?;
        self.write(changes, &delivery).await?;
        Ok(Next::Again)
    }

    async fn end(&self) -> Result<Next, Failure> {
        let mut delivery = self.delivery.record.clone();
        delivery.attempted = Some(self.now.into());
        self.write(Changes::default(), &delivery).await?;
        Ok(Next::Nothing)
    }

    async fn digest(self, end: UnixMillis) -> Result<Next, Failure> {
        // Two nodes could put different digests under one name.
        if !self.is_leading() {
            return Ok(Next::Soon);
        }
        let (trail, delivery) = (&self.trail.record, &self.delivery.record);
        match digests::sign(
            &self.core.audit_keys,
            self.core.history()?,
            trail,
            delivery,
            end,
        )
        .await
        {
            Ok(Signed { object, record }) => {
                let is_last = digests::is_last(trail, end);
                let after_put = AfterPut::Digest {
                    end,
                    record,
                    is_last,
                };
                Ok(Next::Put(self.put(object, after_put)))
            }
            Err(error) => {
                let mut delivery = delivery.clone();
                delivery.digest_error = Some(error.code);
                if delivery != self.delivery.record {
                    self.write(Changes::default(), &delivery).await?;
                }
                Ok(Next::Soon)
            }
        }
    }

    fn put_log(self, object: Object, file: DeliveredFileRecord, to: Position) -> Box<Put> {
        self.put(object, AfterPut::Log { to, file })
    }

    fn put(self, object: Object, after_put: AfterPut) -> Box<Put> {
        Box::new(Put {
            object,
            trail: self.trail.record,
            ends_turn: false,
            delivery: self.delivery,
            after_put,
        })
    }

    async fn collect(&self, to: Option<Position>) -> Result<Result<Batch, Unread>, Failure> {
        let (trail, log) = (self.trail.record.clone(), self.context.log.to_owned());
        let region = self.delivery.record.region.clone();
        let from = self.delivery.record.position;
        let apart = self.regions_apart()?;
        let sink_access_key = self.context.sink_access_key.map(str::to_owned);
        let batch = blocking(move || {
            let wanted = Wanted::new(&trail, &region, apart.as_ref(), sink_access_key.as_deref());
            steps::collect(&log, &wanted, from, to)
        })
        .await?;
        if let (Ok(batch), None) = (&batch, self.context.copy) {
            reverts::make_durable(self.core, batch.to.into()).await?;
        }
        Ok(batch)
    }

    /// Returns the Regions with files of their own, if this is the home Region of a trail that has
    /// reached [`REGIONS_MAX`].
    fn regions_apart(&self) -> Result<Option<BTreeSet<Region>>, Failure> {
        let trail = &self.trail.record;
        if self.delivery.record.region != trail.home || !trail.is_multi_region {
            return Ok(None);
        }
        let known = self.known_regions()?;
        Ok((known.len() >= REGIONS_MAX).then_some(known))
    }

    fn known_regions(&self) -> Result<BTreeSet<Region>, Failure> {
        let name = TrailName::of(&self.trail.record);
        let records = &self.core.records;
        let known = records.list_trail_deliveries(&name, None, REGIONS_MAX)?;
        let known = known.records.into_iter();
        Ok(known.map(|one| one.record.region).collect())
    }

    /// Returns the Regions in which a multi-Region trail has found its first events. They begin at
    /// the home Region's stored position, so that these events are not lost.
    fn new_regions(&self, batch: &Batch) -> Result<Vec<Region>, Failure> {
        if batch.elsewhere.is_empty() || self.delivery.record.region != self.trail.record.home {
            return Ok(Vec::new());
        }
        let known = self.known_regions()?;
        let free = REGIONS_MAX.saturating_sub(known.len());
        let new = batch
            .elsewhere
            .iter()
            .filter(|region| !known.contains(region));
        Ok(new.take(free).cloned().collect())
    }

    fn has_new_regions(&self, batch: &Batch) -> Result<bool, Failure> {
        Ok(!self.new_regions(batch)?.is_empty())
    }

    fn with_new_regions(&self, batch: &Batch) -> Result<Changes, Failure> {
        let (trail, from) = (&self.trail.record, self.delivery.record.position);
        let regions = self.new_regions(batch)?;
        let changes = Changes::default();
        if regions.is_empty() {
            return Ok(changes);
        }
        let new = regions
            .iter()
            .map(|region| beginning(self.core, self.context, trail, region, from));
        Ok(
            new.fold(changes.relying_on_trail(&self.trail), |changes, record| {
                changes.put_trail_delivery(Expect::Absent, &record)
            }),
        )
    }

    async fn unread(&self, unread: &Unread) -> Result<Next, Failure> {
        tracing::error!(%unread, "audit log delivery is stalled");
        let error = match unread {
            Unread::Damaged(_) => "AuditLogDamaged",
            Unread::Failed(_) => "AuditLogUnreadable",
        };
        let mut delivery = self.delivery.record.clone();
        delivery.error = Some(error.to_owned());
        if delivery != self.delivery.record {
            self.write(Changes::default(), &delivery).await?;
        }
        Ok(Next::Unreadable)
    }

    async fn write(&self, changes: Changes, delivery: &TrailDeliveryRecord) -> Result<(), Failure> {
        let expect = Expect::At(self.delivery.version);
        let changes = changes.put_trail_delivery(expect, delivery);
        self.core.records.commit_from_any_node(changes).await
    }
}

/// Stores the outcome of a put.
///
/// # Errors
/// Those of the store; [`Failure::Conflict`] if the trail was deleted meanwhile.
pub(super) async fn finish(
    core: &Core,
    put: Put,
    outcome: Result<(), SinkError>,
) -> Result<(), Failure> {
    let now = core.env.clock.now();
    let Stored { version, record } = put.delivery;
    let record = match (put.after_put, outcome) {
        (AfterPut::Log { to, file }, Ok(())) => with_file(record, to, file, now),
        (AfterPut::Log { .. }, Err(error)) => TrailDeliveryRecord {
            attempted: Some(now.into()),
            error: Some(error.code),
            ..record
        },
        (
            AfterPut::Digest {
                end,
                record: previous,
                is_last,
            },
            Ok(()),
        ) => TrailDeliveryRecord {
            digest: (!is_last).then_some(DigestRecord {
                since: end.into(),
                previous: Some(previous),
                files: Vec::new(),
            }),
            digest_delivered: Some(now.into()),
            digest_error: None,
            ..record
        },
        (AfterPut::Digest { .. }, Err(error)) => TrailDeliveryRecord {
            digest_error: Some(error.code),
            ..record
        },
    };
    let changes = Changes::default().put_trail_delivery(Expect::At(version), &record);
    core.records.commit_from_any_node(changes).await
}

fn with_file(
    mut record: TrailDeliveryRecord,
    to: Position,
    file: DeliveredFileRecord,
    now: UnixMillis,
) -> TrailDeliveryRecord {
    if let Some(digest) = &mut record.digest {
        digest.files.push(file);
    }
    TrailDeliveryRecord {
        position: to,
        planned: None,
        delivered: Some(now.into()),
        attempted: Some(now.into()),
        error: None,
        ..record
    }
}

/// Runs disk I/O on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    let done = strongroom_workers::spawn_blocking(work).await;
    done.map_err(|_| Cause::Task("delivering the audit log").into())
}
