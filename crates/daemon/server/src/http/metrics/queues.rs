//! The metrics of the queues in which accounts take turns.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use prometheus_client::encoding::NoLabelSet;
use strongroom_core::threads::queue::Resource;

use super::{Families, count};

pub(super) fn encode(families: &mut Families<'_>) -> fmt::Result {
    let queues = Resource::ALL.map(|resource| (resource.label(), resource.counters()));
    let waiting = queues.map(|(queue, counters)| (queue, counters.waiting.load(Relaxed)));
    families.gauges(
        "queue_waiting",
        "Calls that wait for a turn.",
        "queue",
        &waiting,
    )?;

    let mut waits = families.counters("queue_waits", "Waits for a turn that have ended.")?;
    for (queue, counters) in queues {
        count(
            waits.encode_family(&[("queue", queue)])?,
            counters.waits.load(Relaxed),
        )?;
    }

    let mut times = families.counters("queue_wait_seconds", "Time spent waiting for a turn.")?;
    for (queue, counters) in queues {
        let seconds = Duration::from_micros(counters.wait_micros.load(Relaxed)).as_secs_f64();
        times
            .encode_family(&[("queue", queue)])?
            .encode_counter::<NoLabelSet, f64, u64>(&seconds, None)?;
    }

    let mut refusals = families.counters("queue_refusals", "Calls that got no turn.")?;
    for (queue, counters) in queues {
        for (reason, counter) in [
            ("throttled", &counters.throttled),
            ("abandoned", &counters.abandoned),
        ] {
            let labels = [("queue", queue), ("reason", reason)];
            count(refusals.encode_family(&labels)?, counter.load(Relaxed))?;
        }
    }
    Ok(())
}
