//! Finds the first segment of this server's audit log with a record that awaits delivery. Pruning
//! keeps that segment and all later ones.
//!
//! A stored position alone is not enough: it advances only with a delivery or a commit, so it lags
//! behind records that no consumer selects, and does not advance on a full disk.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use strongroom_audit::Record;
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;

use super::progress::{blocking, is_over};
use super::reader::{self, Unread};
use super::steps::{REGIONS_MAX, Wanted};
use super::{Delivery, logs, rounds};
use crate::name::TrailName;
use crate::queries::{DeliveryQueries, TrailQueries, stream_records};
use crate::records::LogPositionRecord as Position;
use crate::records::TrailRecord;

/// A recipient of audit records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Consumer {
    /// The trail with this ARN.
    Trail(String),
    /// The syslog receiver.
    Syslog,
}

impl fmt::Display for Consumer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Trail(arn) => write!(out, "the trail {arn}"),
            Self::Syslog => out.write_str("the syslog receiver"),
        }
    }
}

/// The positions of all consumers at one moment.
pub struct Backlog {
    log: PathBuf,
    sink_access_key: Option<String>,
    syslog: Option<Position>,
    trails: Vec<TrailBacklog>,
    /// A trail that was ever started, if the server has a destination.
    started: Option<TrailName>,
}

/// The position of one Region of a trail.
struct TrailBacklog {
    trail: TrailRecord,
    region: Region,
    /// For the home Region, the Regions with a position of their own. The home Region's position
    /// covers all others.
    apart: Option<BTreeSet<Region>>,
    position: Position,
}

impl Backlog {
    /// Reads the positions. A trail that has begun its delivery counts even without a destination.
    ///
    /// # Errors
    /// If the store or the folder of the log cannot be read.
    pub async fn read(core: &Core, delivery: Option<&Delivery>) -> Result<Self, Failure> {
        let sink = delivery.and_then(|delivery| delivery.sink.as_deref());
        let mut backlog = Self {
            log: core.audit.folder().to_owned(),
            sink_access_key: sink.and_then(|it| it.access_key_id()).map(str::to_owned),
            syslog: None,
            trails: Vec::new(),
            started: None,
        };
        if delivery.is_some_and(|delivery| delivery.syslog.is_some()) {
            let stream = stream_records(core).stream()?;
            backlog.syslog = Some(stream.map_or(start_of(0), |stored| stored.record.position));
        }
        let mut names: Vec<_> = rounds::trails(core)?.into_keys().collect();
        names.sort_by_cached_key(TrailName::arn);
        for name in names {
            let Some(trail) = core.records.trail(&name)?.map(|stored| stored.record) else {
                continue;
            };
            if trail.started.is_some() && sink.is_some() {
                backlog.started = Some(name);
            }
            let begun = backlog.add_begun_regions(core, &trail).await?;
            if let Some(started) = trail.started.filter(|_| begun == 0 && sink.is_some()) {
                backlog.add_new_trail(trail, started.into()).await?;
            }
        }
        Ok(backlog)
    }

    /// Returns a trail that may want events from another node's log, if there is one.
    pub fn open_trail(&self) -> Option<Consumer> {
        let open = self
            .trails
            .first()
            .map(|backlog| TrailName::of(&backlog.trail));
        Some(Consumer::Trail(
            open.as_ref().or(self.started.as_ref())?.arn(),
        ))
    }

    /// Returns the first segment before `end` with an undelivered record, and the consumer that
    /// awaits it. It reads the log, and blocks.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn first_before(&self, end: u64) -> io::Result<Option<(u64, Consumer)>> {
        let mut first = None;
        if let Some(position) = self.syslog {
            let segment = first_wanted(&self.log, position, end, &|_| true)?;
            first = segment.map(|segment| (segment, Consumer::Syslog));
        }
        for backlog in &self.trails {
            let end = first.as_ref().map_or(end, |(segment, _)| *segment);
            let (apart, access_key) = (backlog.apart.as_ref(), self.sink_access_key.as_deref());
            let wanted = Wanted::new(&backlog.trail, &backlog.region, apart, access_key);
            let is_wanted = |record: &Record| wanted.includes(record);
            if let Some(segment) = first_wanted(&self.log, backlog.position, end, &is_wanted)? {
                let arn = TrailName::of(&backlog.trail).arn();
                first = Some((segment, Consumer::Trail(arn)));
            }
        }
        Ok(first)
    }

    /// Adds the Regions whose delivery has begun and is not over. Returns how many have begun.
    async fn add_begun_regions(
        &mut self,
        core: &Core,
        trail: &TrailRecord,
    ) -> Result<usize, Failure> {
        let name = TrailName::of(trail);
        let listed = core
            .records
            .list_trail_deliveries(&name, None, REGIONS_MAX)?;
        let begun: BTreeSet<Region> = listed
            .records
            .iter()
            .map(|it| it.record.region.clone())
            .collect();
        for stored in listed.records {
            let mut delivery = stored.record;
            logs::select(core, core.audit.id(), &self.log, trail, &mut delivery).await?;
            let is_home = delivery.region == trail.home;
            if (is_home || trail.is_multi_region) && !is_over(trail, &delivery) {
                self.trails.push(TrailBacklog {
                    trail: trail.clone(),
                    region: delivery.region,
                    apart: is_home.then(|| begun.clone()),
                    position: delivery.position,
                });
            }
        }
        Ok(begun.len())
    }

    /// Adds a trail at the position where its first turn will begin.
    async fn add_new_trail(
        &mut self,
        trail: TrailRecord,
        started: UnixMillis,
    ) -> Result<(), Failure> {
        let log = self.log.clone();
        let position = blocking(move || reader::place_of(&log, started)).await?;
        let position = position.map_err(|error| Failure::Internal(Cause::Log(error.kind())))?;
        self.trails.push(TrailBacklog {
            region: trail.home.clone(),
            trail,
            apart: Some(BTreeSet::new()),
            position,
        });
        Ok(())
    }
}

/// Returns the segment in which a consumer at `from` stops next, if that is before `end`.
fn first_wanted(
    log: &Path,
    from: Position,
    end: u64,
    is_wanted: &dyn Fn(&Record) -> bool,
) -> io::Result<Option<u64>> {
    if from.segment >= end {
        return Ok(None);
    }
    let stop = reader::read(log, from, Some(start_of(end)), |record| {
        match is_wanted(&record) {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    let segment = match stop {
        Ok(stop) => stop.at.segment,
        Err(Unread::Damaged(position)) => position.segment,
        Err(Unread::Failed(error)) => return Err(error),
    };
    Ok((segment < end).then_some(segment))
}

fn start_of(segment: u64) -> Position {
    Position { segment, offset: 0 }
}
