//! The work that the `Latency` metric adds to a call, for `cargo xtask bench micro`.

use std::time::Duration;

use strongroom_base::Clock;
use strongroom_base::id::{AccountId, Region};

use super::series::{self, Measurements, Origin};
use crate::operation::Op;

/// Reads the clock and records a latency, as each call does, for every one of `durations`.
pub fn record_all(
    clock: &dyn Clock,
    (account, region): (AccountId, &Region),
    op: &'static Op,
    durations: &mut dyn Iterator<Item = Duration>,
) {
    let measurements = Measurements::default();
    for duration in durations {
        let origin = Origin {
            account,
            region,
            is_in_use: &|| true,
        };
        series::note_latency(&measurements, origin, op, clock.now(), duration);
    }
    std::hint::black_box(&measurements);
}
