//! Detaches the trails of a restored server from the history in which its backup was made.

use strongroom_core::failure::Failure;
use strongroom_core::held_work::{HeldWork, Kind};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::Expect;

use super::rounds;
use super::steps::REGIONS_MAX;
use crate::name::TrailName;
use crate::queries::{DeliveryQueries, DeliveryWrites, TrailQueries};
use crate::reverts;

pub(crate) async fn review(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    // A replacement of the log writes the same records. Delivery reports it if that fails.
    let _unchanging = reverts::check(core).await;
    let mut names: Vec<_> = rounds::readable_trails(core)?.into_keys().collect();
    names.sort_by_cached_key(TrailName::arn);
    for name in names {
        if core
            .records
            .trail(&name)?
            .is_some_and(|trail| trail.record.started.is_some())
        {
            work.add(Kind::Delivery, name.arn(), None);
        }
        if work.is_resuming() {
            work.skip_damage(&name.arn(), detach(core, &name).await)?;
        }
    }
    Ok(())
}

/// Forgets the planned files and the open digest, which the original may have delivered since. The
/// positions stay, so the events are delivered under new names.
async fn detach(core: &Core, name: &TrailName) -> Result<(), Failure> {
    let listed = core
        .records
        .list_trail_deliveries(name, None, REGIONS_MAX)?;
    for Stored {
        version,
        mut record,
    } in listed.records
    {
        // Without an attempt, a stopped trail does not count as delivered.
        (record.planned, record.attempted, record.digest) = (None, None, None);
        for other in record.logs.iter_mut().flat_map(|logs| &mut logs.others) {
            (other.planned, other.attempted) = (None, None);
        }
        let changes = Changes::default().put_trail_delivery(Expect::At(version), &record);
        core.records.commit(changes).await?;
    }
    Ok(())
}
