//! Delivers the whole audit log at once, before a node is removed.

use std::path::Path;
use std::sync::Arc;

use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::unsealed::Core;

use super::Delivery;
use super::progress::DeliveryContext;
use super::rounds::{self, Delivered};
use super::sink::Sink;
use crate::name::TrailName;
use crate::queries::TrailQueries;

/// The most turns of one trail.
const TURNS_MAX: usize = 64;

/// Delivers what the trails select from the folder `log`, without waiting for their intervals.
/// Returns whether every trail received it.
pub async fn drain(core: &Arc<Core>, delivery: &Delivery, log: &Path) -> Result<bool, Failure> {
    let Some(sink) = delivery.sink.as_deref() else {
        return Ok(true);
    };
    if !core.is_current() {
        return Ok(false);
    }
    if !core.may(Activity::RunSchedules) {
        return Ok(rounds::trails(core)?.is_empty());
    }
    let context = DeliveryContext {
        log,
        copy: None,
        digest_interval: delivery.digest_interval,
        sink_access_key: sink.access_key_id(),
    };
    let mut is_delivered = true;
    for name in rounds::trails(core)?.keys() {
        is_delivered &= drain_trail(core, &context, sink, name).await;
    }
    Ok(is_delivered)
}

async fn drain_trail(
    core: &Arc<Core>,
    context: &DeliveryContext<'_>,
    sink: &dyn Sink,
    name: &TrailName,
) -> bool {
    for _ in 0..TURNS_MAX {
        match rounds::deliver(&Arc::downgrade(core), context, sink, name).await {
            Ok(Delivered::All) => return true,
            // A stopped trail has delivered its events, and only waits to finish. A logging trail
            // waits for a digest, which must precede its remaining events.
            Ok(Delivered::NotYet) => {
                let trail = core.records.trail(name);
                return trail.is_ok_and(|it| it.is_none_or(|it| !it.record.is_logging));
            }
            // All nodes record their progress in the trail's record, so conflicts are normal.
            Ok(Delivered::Partly) | Err(Failure::Conflict) => {}
            Ok(Delivered::Unreadable | Delivered::Failed) => return false,
            Err(failure) => {
                tracing::warn!(%failure, trail = name.arn(), "a trail could not be delivered");
                return false;
            }
        }
    }
    false
}
