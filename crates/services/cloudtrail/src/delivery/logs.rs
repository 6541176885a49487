//! Each node delivers its own audit log, and all add their files to one chain of digests. So they
//! share one record for a trail and Region, which holds a position in each log.

use std::path::Path;

use strongroom_base::UnixMillis;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;

use super::reader;
use crate::copies::LogId;
use crate::records::{LogProgressRecord, LogsRecord, TrailDeliveryRecord, TrailRecord};

/// The most other logs that a record remembers: twice the nodes that a cluster can have.
const OTHERS_MAX: usize = 64;

/// Returns the logs of a record that is created while delivering the log `id`. A single server names
/// its log too, because after a recovery the position must apply to the copy of that log.
pub(super) fn only(id: LogId) -> Option<LogsRecord> {
    Some(LogsRecord {
        current: id,
        others: Vec::new(),
    })
}

/// Returns whether `delivery` has a position that does not name its log.
pub(super) fn has_unnamed(delivery: &TrailDeliveryRecord) -> bool {
    let logs = delivery.logs.as_ref();
    logs.is_none_or(|logs| logs.others.iter().any(|other| other.log.is_none()))
}

/// Makes the position of `delivery` refer to the log `id`, in the folder `log`.
pub(super) async fn select(
    core: &Core,
    id: LogId,
    log: &Path,
    trail: &TrailRecord,
    delivery: &mut TrailDeliveryRecord,
) -> Result<(), Failure> {
    let is_first = id == core.audit.id() && core.nodes().is_none_or(|nodes| nodes.is_first());
    let (current, mut others) = match delivery.logs.clone() {
        Some(logs) if logs.current == id => return Ok(()),
        Some(logs) => (Some(logs.current), logs.others),
        None if is_first => {
            delivery.logs = only(id);
            return Ok(());
        }
        None => (None, Vec::new()),
    };
    let find = |log| others.iter().position(|other| other.log == log);
    let found = find(Some(id)).or_else(|| find(None).filter(|_| is_first));
    let (position, planned, attempted) = match found.map(|index| others.remove(index)) {
        Some(own) => (own.position, own.planned, own.attempted),
        None => {
            let (log, started) = (log.to_owned(), trail.started.unwrap_or(trail.created));
            let find = move || reader::place_of(&log, UnixMillis::from(started));
            let found = strongroom_workers::spawn_blocking(find).await;
            let found = found.map_err(|_| Cause::Task("searching the audit log"))?;
            let position = found.map_err(|error| Failure::Internal(Cause::Log(error.kind())))?;
            (position, None, None)
        }
    };
    others.drain(..(others.len() + 1).saturating_sub(OTHERS_MAX));
    others.push(LogProgressRecord {
        log: current,
        position: std::mem::replace(&mut delivery.position, position),
        planned: std::mem::replace(&mut delivery.planned, planned),
        attempted: std::mem::replace(&mut delivery.attempted, attempted),
    });
    let current = id;
    delivery.logs = Some(LogsRecord { current, others });
    Ok(())
}
