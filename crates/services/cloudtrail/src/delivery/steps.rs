//! Builds the log file for one step of a trail's delivery in one Region. A step is planned in the
//! store, sent to the sink, and then marked as done. After a crash at any point the same object is
//! sent again, so no event is lost or delivered twice.

use std::collections::{BTreeSet, HashSet};
use std::ops::ControlFlow;
use std::path::Path;

use bytes::Bytes;
use strongroom_audit::cloudtrail::{self, Event};
use strongroom_audit::objects::{self, LogName, UNIQUE_LENGTH};
use strongroom_audit::{Record, Value, gzip};
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_crypto::digest::sha256;

use super::reader::{self, Stop, Unread};
use super::sink::Object;
use crate::encryption::{PRINCIPAL, TRAIL_ARN};
use crate::name::TrailName;
use crate::records::{
    DeliveredFileRecord, LogPositionRecord as Position, TrailDeliveryRecord, TrailRecord,
};

/// The most events in one file.
pub(super) const FILE_EVENTS_MAX: usize = 20_000;
/// A file is closed when its content has grown to this many bytes before compression.
const FILE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The maximum number of Regions for which a trail has separate files. The server accepts every
/// well-formed Region name, so events of further Regions go into the home Region's files. Otherwise
/// a caller could hide events by using many Regions.
pub(super) const REGIONS_MAX: usize = 64;

const OPENING: &str = "{\"Records\":[";
const CLOSING: &str = "]}";

/// The events for one log file.
pub(super) struct Batch {
    /// The position at which the next batch begins.
    pub(super) to: Position,
    /// The file's content, or `None` if the batch has no events.
    pub(super) content: Option<String>,
    /// Whether the file reached its size limit, so that more events may be waiting.
    pub(super) is_full: bool,
    /// Whether the log is damaged at `to`.
    pub(super) ends_at_damage: bool,
    newest: UnixMillis,
    oldest: UnixMillis,
    /// Other Regions with events that the trail wants, at most [`REGIONS_MAX`].
    pub(super) elsewhere: BTreeSet<Region>,
}

/// The filter that selects the events for one Region of a trail.
pub(super) struct Wanted<'a> {
    trail: &'a TrailRecord,
    trail_id: Value,
    region: &'a Region,
    /// The Regions with files of their own. If it is set, the events of all other Regions are also
    /// selected.
    apart: Option<&'a BTreeSet<Region>>,
    sink_access_key: Option<&'a str>,
}

impl<'a> Wanted<'a> {
    pub(super) fn new(
        trail: &'a TrailRecord,
        region: &'a Region,
        apart: Option<&'a BTreeSet<Region>>,
        sink_access_key: Option<&'a str>,
    ) -> Self {
        Self {
            trail,
            trail_id: cloudtrail::trail_id(&TrailName::of(trail).arn()),
            region,
            apart,
            sink_access_key,
        }
    }

    /// Returns whether the filter selects an event of `record`.
    pub(super) fn includes(&self, record: &Record) -> bool {
        let is_wanted =
            |event: &Event<'_>| self.is_of_trail(event) && self.includes_region(event.region());
        !self.omits(record) && cloudtrail::events(record).iter().any(is_wanted)
    }

    fn omits(&self, record: &Record) -> bool {
        self.trail.recursive_logging == Some(false) && self.is_own_delivery(record)
    }

    /// Returns whether the events of `region` belong in this Region's files.
    fn includes_region(&self, region: &Region) -> bool {
        region == self.region || self.apart.is_some_and(|apart| !apart.contains(region))
    }

    /// Returns whether the trail selects `event`, for the files of any Region.
    fn is_of_trail(&self, event: &Event<'_>) -> bool {
        event.recipient == self.trail.account
            && self.trail.covers(event.region(), is_global(event))
            && self.was_logging(event.time())
            && match &event.data {
                Some(data) => data.trails.contains(&self.trail_id),
                None => self.trail.selects(event),
            }
    }

    /// Returns whether delivering one of this trail's files caused `record`. It checks the caller,
    /// because anyone can imitate the parameters.
    fn is_own_delivery(&self, record: &Record) -> bool {
        let caller = &record.identity;
        if caller.arn != PRINCIPAL && self.sink_access_key != Some(caller.access_key_id.as_str()) {
            return false;
        }
        let parameter = |name| record.parameters.as_ref()?.get(name);
        match record.operation.as_str() {
            "GenerateDataKey" => parameter("encryptionContext")
                .and_then(|context| context.get(TRAIL_ARN)?.as_text())
                .is_some_and(|arn| arn == TrailName::of(self.trail).arn()),
            "PutObject" => {
                let [bucket, key] = ["bucketName", "key"].map(|name| parameter(name)?.as_text());
                bucket == Some(self.trail.bucket.as_str())
                    && key.is_some_and(|key| key.starts_with(&self.trail.folder()))
            }
            _ => false,
        }
    }

    /// Returns whether the trail was logging at `time`. Its position also advances while it is
    /// stopped.
    fn was_logging(&self, time: UnixMillis) -> bool {
        let started = self.trail.started.map(UnixMillis::from);
        let stopped = self.trail.stopped.map(UnixMillis::from);
        let created = UnixMillis::from(self.trail.created);
        match (started, stopped) {
            (None, _) => false,
            (Some(started), None) => started <= time,
            // The trail was stopped and restarted. Events from before the stop may still await
            // delivery.
            (Some(started), Some(stopped)) if stopped <= started => {
                started <= time || created <= time && time <= stopped
            }
            (Some(started), Some(stopped)) => started <= time && time <= stopped,
        }
    }
}

/// Returns whether `event` is from a global service. Such events are recorded in one fixed Region
/// of the partition.
fn is_global(event: &Event<'_>) -> bool {
    let source = event.source();
    source == "iam.amazonaws.com"
        || source == "sts.amazonaws.com" && event.region().as_str() == "us-east-1"
}

/// Collects the events from `from` on: up to `to` if the step is planned, and otherwise as many as
/// fit in one file.
pub(super) fn collect(
    log: &Path,
    wanted: &Wanted<'_>,
    from: Position,
    to: Option<Position>,
) -> Result<Batch, Unread> {
    let mut collecting = Collecting::default();
    let stop = reader::read(log, from, to, |record| collecting.take(wanted, &record))?;
    Ok(collecting.finish(stop))
}

#[derive(Default)]
struct Collecting {
    content: String,
    seen: HashSet<String>,
    times: Option<(UnixMillis, UnixMillis)>,
    elsewhere: BTreeSet<Region>,
}

impl Collecting {
    fn is_full(&self) -> bool {
        self.seen.len() >= FILE_EVENTS_MAX || self.content.len() >= FILE_BYTES_MAX
    }

    fn take(&mut self, wanted: &Wanted<'_>, record: &Record) -> ControlFlow<()> {
        if self.is_full() {
            return ControlFlow::Break(());
        }
        if wanted.omits(record) {
            return ControlFlow::Continue(());
        }
        let events = cloudtrail::events(record).into_iter();
        for event in events.filter(|event| wanted.is_of_trail(event)) {
            if wanted.includes_region(event.region()) {
                self.add(&event);
            } else if self.elsewhere.len() < REGIONS_MAX {
                self.elsewhere.insert(event.region().clone());
            }
        }
        ControlFlow::Continue(())
    }

    fn add(&mut self, event: &Event<'_>) {
        // After a crash, the log may contain a record twice.
        if !self.seen.insert(event.id.clone()) {
            return;
        }
        let before = if self.content.is_empty() {
            OPENING
        } else {
            ","
        };
        self.content.push_str(before);
        self.content.push_str(&event.json());
        let (oldest, newest) = self.times.unwrap_or((event.time(), event.time()));
        self.times = Some((oldest.min(event.time()), newest.max(event.time())));
    }

    fn finish(mut self, stop: Stop) -> Batch {
        let (oldest, newest) = self.times.unwrap_or((UnixMillis(0), UnixMillis(0)));
        let is_full = self.is_full();
        let content = self.times.map(|_| {
            self.content.push_str(CLOSING);
            self.content
        });
        Batch {
            to: stop.at,
            ends_at_damage: stop.is_damaged,
            content,
            is_full,
            newest,
            oldest,
            elsewhere: self.elsewhere,
        }
    }
}

/// Returns the log file of the planned step, and its entry for the digest. Returns `None` if there
/// is no plan or the batch has no events.
pub(super) fn object(
    trail: &TrailRecord,
    delivery: &TrailDeliveryRecord,
    batch: &Batch,
) -> Option<(Object, DeliveredFileRecord)> {
    let step = delivery.planned.as_ref()?;
    let content = batch.content.as_ref()?;
    let name = LogName {
        account: trail.account,
        region: delivery.region.clone(),
        time: step.time.into(),
        unique: step.suffix.clone(),
    };
    let key = name.key(trail.prefix.as_deref());
    let object = Object {
        bucket: trail.bucket.clone(),
        key: key.clone(),
        // Writing to memory does not fail.
        body: Bytes::from(gzip::compress(content.as_bytes()).ok()?),
        metadata: Vec::new(),
        sse_kms: None,
    };
    let file = DeliveredFileRecord {
        bucket: trail.bucket.clone(),
        key,
        hash: sha256(&[content.as_bytes()]),
        newest: batch.newest.into(),
        oldest: batch.oldest.into(),
    };
    Some((object, file))
}

/// Returns the random suffix that makes a step's file name unique.
pub(super) fn suffix(random: [u8; UNIQUE_LENGTH]) -> String {
    objects::unique(random)
}
