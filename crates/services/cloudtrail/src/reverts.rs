//! A log is continued only from its end. If the store or a copy shows that it went further than
//! this server's folder, or the log has lost its end, a new log replaces it, and it counts as that
//! of a former node (docs/design/audit.md).

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::replacement::{self, Fork, diverged_folder};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::{Expect, Table};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

use crate::copies::forks::{self, Checked};
use crate::copies::registry::Registry;
use crate::copies::{self, LogId, files};
use crate::queries::{DeliveryQueries, DeliveryWrites, stream_records};
use crate::records::{DeliveryStepRecord, LogPositionRecord, LogsRecord, TrailDeliveryRecord};

/// Keeps a replacement apart from the steps of delivery.
#[derive(Default)]
struct Replacing(Arc<RwLock<()>>);

/// Does now what the next round of upkeep would: replaces a log that lacks records.
pub async fn replace_log_if_due(core: &Core) -> Result<(), Failure> {
    check(core).await.map(drop)
}

/// Replaces the log if it was reverted. It looks once after the unsealing, whenever a copy differs,
/// and when the log has lost its end. Stored positions apply to the log for as long as the result exists.
pub(crate) async fn check(core: &Core) -> Result<OwnedRwLockReadGuard<()>, Failure> {
    let lock = Arc::clone(&core.extensions.get::<Replacing>().0);
    let is_due = || {
        !forks::is_checked(core) || forks::is_suspected(core) || core.audit.status().has_lost_end
    };
    let shared = Arc::clone(&lock).read_owned().await;
    if !is_due() {
        return Ok(shared);
    }
    drop(shared);
    let exclusive = lock.write_owned().await;
    if is_due() {
        // Boxed, so that it does not enlarge the future of every step.
        Box::pin(replace_if_reverted(core)).await?;
    }
    Ok(exclusive.downgrade())
}

/// Call it before storing `position`, or a power failure could look like a revert.
pub(crate) async fn make_durable(core: &Core, position: LogPosition) -> Result<(), Failure> {
    if core.audit.durable_end() < position {
        core.audit.settle().await.map_err(|_| Cause::Audit)?;
    }
    Ok(())
}

async fn replace_if_reverted(core: &Core) -> Result<(), Failure> {
    let checked = core.extensions.get::<Checked>();
    // First, because recording a replacement lists a position of this run.
    let unreached = forks::unreached_end(core).max(forks::longer_copy(core));
    record_replacements(core).await?;
    if let Some(fork) = find_fork(core, unreached).await? {
        checked.0.store(false, Ordering::SeqCst);
        if core.audit.status().has_lost_end {
            copies::announce_gap(core);
        }
        let (log, env) = (Arc::clone(&core.audit), core.env.clone());
        blocking(move || log.replace(&env, fork)).await?;
        record_replacements(core).await?;
    }
    checked.0.store(true, Ordering::SeqCst);
    Ok(())
}

async fn find_fork(core: &Core, unreached: Option<LogPosition>) -> Result<Option<Fork>, Failure> {
    let (positions, folder) = (stored_positions(core)?, core.audit.folder().to_owned());
    let missing = blocking(move || {
        let mut last = unreached;
        for position in positions {
            if files::reaches(&folder, position)? == Some(false) {
                last = last.max(Some(position));
            }
        }
        Ok(last)
    })
    .await?;
    let copy = forks::find(core)
        .await
        .map_err(|error| Cause::Log(error.kind()))?;
    let log = Arc::clone(&core.audit);
    let lost = blocking(move || log.fork_of_lost_end()).await?;
    if let Some(lost) = lost {
        // A copy shows exactly which frames of the remains are genuine.
        let (at, end) = copy.unwrap_or((lost.at, lost.reached));
        let reached = lost.reached.max(end);
        return Ok(Some(Fork {
            at,
            reached,
            ..lost
        }));
    }
    let opened = core.audit.opened_at();
    let at = copy.map_or(opened, |(at, _)| at);
    // A server delivers its own branch only if the store does not reveal the revert.
    let may_have_delivered = missing.is_none()
        && (forks::is_checked(core) || at.segment.saturating_add(1) < opened.segment);
    Ok(missing.max(copy.map(|(_, end)| end)).map(|reached| Fork {
        log: core.audit.id(),
        at,
        reached,
        is_delivery_ambiguous: copy.is_none() || may_have_delivered,
    }))
}

/// Returns the positions that this server's log has reached, according to the store. The users of a
/// damaged record report it.
fn stored_positions(core: &Core) -> Result<Vec<LogPosition>, Failure> {
    let id = core.audit.id();
    let stream = stream_records(core).stream().ok().flatten();
    let stream = stream.filter(|stored| stored.record.log == Some(id));
    let mut positions = Vec::from_iter(stream.map(|stored| stored.record.position.into()));
    positions.extend(
        Registry::read(core)
            .unwrap_or_default()
            .get(id)
            .map(|log| log.end),
    );
    for mut stored in deliveries(core)? {
        if let Some((position, planned)) = progress_in(core, &mut stored.record, id) {
            positions.push((*position).into());
            positions.extend(planned.as_ref().map(|step| LogPosition::from(step.to)));
        }
    }
    Ok(positions)
}

/// Commits the replacements that only the folder knows of. An interrupted call can be repeated.
async fn record_replacements(core: &Core) -> Result<(), Failure> {
    let folder = core.audit.folder().to_owned();
    let registry = Registry::read(core).ok();
    let (unrecorded, has_pending) = blocking(move || {
        let (pending, mut unrecorded) = (replacement::pending(&folder)?, Vec::new());
        for replaced in replacement::history(&folder)? {
            // A later catch-up overwrites the list. An expired log has no segments.
            let id = replaced.fork.log;
            let is_forgotten = registry
                .as_ref()
                .is_some_and(|list| list.get(id).is_none_or(|log| log.ended.is_none()))
                && !files::list(&copy_folder(&folder, &id))?.is_empty();
            if is_forgotten || pending.contains(&replaced) {
                unrecorded.push(replaced);
            }
        }
        Ok((unrecorded, !pending.is_empty()))
    })
    .await?;
    for replaced in unrecorded {
        for stored in deliveries(core)? {
            detach(core, replaced.fork, stored).await?;
        }
        forks::list(core, replaced).await?;
    }
    if !has_pending {
        return Ok(());
    }
    let folder = core.audit.folder().to_owned();
    blocking(move || replacement::clear_pending(&folder)).await
}

/// Leaves a trail's progress with the replaced log. In doubt, events are delivered again under a new
/// name, so that none is skipped and no file is overwritten.
async fn detach(
    core: &Core,
    fork: Fork,
    stored: Stored<TrailDeliveryRecord>,
) -> Result<(), Failure> {
    let mut record = stored.record.clone();
    if let Some((position, planned)) = progress_in(core, &mut record, fork.log)
        && fork.is_delivery_ambiguous
    {
        *planned = None;
        let copy = copy_folder(core.audit.folder(), &fork.log);
        let (branch, at) = (diverged_folder(&copy), LogPosition::from(*position));
        if at > fork.at && blocking(move || files::reaches(&branch, at)).await? == Some(true) {
            let LogPosition { segment, offset } = fork.at;
            *position = LogPositionRecord { segment, offset };
        }
    }
    if record == stored.record {
        return Ok(());
    }
    let changes = Changes::default().put_trail_delivery(Expect::At(stored.version), &record);
    core.records.commit_from_any_node(changes).await
}

/// Returns the position and plan of `delivery` in this server's log `id`, and names them if need be.
fn progress_in<'d>(
    core: &Core,
    delivery: &'d mut TrailDeliveryRecord,
    id: LogId,
) -> Option<(
    &'d mut LogPositionRecord,
    &'d mut Option<DeliveryStepRecord>,
)> {
    let is_first = core.nodes().is_none_or(|nodes| nodes.is_first());
    if is_first && delivery.logs.is_none() {
        delivery.logs = Some(LogsRecord {
            current: id,
            others: Vec::new(),
        });
    }
    let logs = delivery.logs.as_mut()?;
    if logs.current == id {
        return Some((&mut delivery.position, &mut delivery.planned));
    }
    let find = |log| logs.others.iter().position(|other| other.log == log);
    let index = find(Some(id)).or_else(|| find(None).filter(|_| is_first))?;
    let own = logs.others.get_mut(index)?;
    own.log = Some(id);
    Some((&mut own.position, &mut own.planned))
}

fn deliveries(core: &Core) -> Result<Vec<Stored<TrailDeliveryRecord>>, Failure> {
    Ok(core.records.all_readable(Table::TrailDeliveries)?.records)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Failure> {
    copies::blocking(work)
        .await
        .map_err(|error| Cause::Log(error.kind()).into())
}
