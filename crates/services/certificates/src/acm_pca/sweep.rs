//! Deletes records that have expired or lost their owner, one page of a table at a time. Counts
//! the others for the storage quota.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_store::{Cursor, Table};

use super::queries::Keyed;
use super::storage_quota::{self, Charge};
use crate::acm_pca::queries::CertificateWrites;

/// The number of records that one step examines. One commit can delete them all.
const PAGE_SIZE: usize = 200;
/// The pause between two passes over a table.
const PAUSE: Duration = Duration::from_secs(60 * 60);

/// The position of the sweep in each table, and the leader's term in which it was reached.
#[derive(Default)]
struct Positions(Mutex<HashMap<Table, (u64, Position)>>);

#[derive(Clone)]
enum Position {
    After(Cursor),
    PausedUntil(UnixMillis),
}

/// Examines the next page of `R`'s table. `owner` returns `None` for a record that is to be deleted.
/// Call it only on the leader.
pub(crate) async fn step<R: Keyed>(
    core: &Core,
    owner: fn(&Core, &R) -> Result<Option<AccountId>, Failure>,
) -> Result<(), Failure> {
    let (positions, now) = (core.extensions.get::<Positions>(), core.domain_time());
    // A node that leads again starts a new pass, to count what other leaders have stored.
    let term = core.nodes().map_or(0, |nodes| nodes.term());
    let position = locked(&positions.0).get(&R::TABLE).cloned();
    let after = match position.filter(|it| it.0 == term).map(|it| it.1) {
        Some(Position::PausedUntil(end)) if now < end => return Ok(()),
        Some(Position::After(cursor)) => Some(cursor),
        Some(Position::PausedUntil(_)) | None => None,
    };
    if after.is_none() {
        storage_quota::begin_pass(core, R::TABLE);
    }
    let pause = Position::PausedUntil(now.plus(PAUSE));
    // If the page cannot be read, it is not retried at every tick.
    locked(&positions.0).insert(R::TABLE, (term, pause.clone()));
    let page = core
        .records
        .list_readable::<R>(R::TABLE, &[], after.as_ref(), PAGE_SIZE)?;
    let is_last_page = page.next.is_none();
    let next = page.next.map_or(pause, Position::After);
    locked(&positions.0).insert(R::TABLE, (term, next));
    let mut changes: Option<Changes> = None;
    for stored in page.records {
        // A damaged owner is not a deleted one.
        let Some(owner) = skip_damage(owner(core, &stored.record))? else {
            continue;
        };
        match owner {
            Some(account) => Charge::of(account, &stored.record).count(core),
            None => changes = Some(changes.unwrap_or_default().remove(&stored)),
        }
    }
    if is_last_page {
        storage_quota::end_pass(core, R::TABLE);
    }
    let Some(changes) = changes.filter(|_| core.may(Activity::RunSchedules)) else {
        return Ok(());
    };
    match core.records.commit(changes).await {
        // The next pass examines them again.
        Ok(()) | Err(Failure::Conflict) => Ok(()),
        Err(failure) => Err(failure),
    }
}
