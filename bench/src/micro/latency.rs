//! Recording the latency of an Encrypt call for CloudWatch.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use strongroom_base::{Clock, Instant, UnixMillis};
use strongroom_core::usage::latency_cost;

use crate::Outcome;

/// Reads the time, but stays within one minute, so that every run does the same work.
struct OneMinute;

impl Clock for OneMinute {
    #[expect(
        clippy::disallowed_methods,
        reason = "the read is part of the measured work"
    )]
    fn now(&self) -> UnixMillis {
        let time = SystemTime::now().duration_since(UNIX_EPOCH);
        UnixMillis(time.unwrap_or_default().subsec_millis().into())
    }

    fn monotonic(&self) -> Instant {
        Instant(Duration::ZERO)
    }
}

/// Records durations from 30 µs to 2 ms, which occupy about 80 buckets.
pub(super) fn record(times: u64) -> Outcome<()> {
    let tables = strongroom_service_kms::DEFINITION.tables.iter();
    let row = tables
        .copied()
        .flatten()
        .find(|row| row.op.name == "Encrypt");
    let op = &row.ok_or("there is no Encrypt")?.op;
    let account = "111122223333".parse().map_err(|_| "invalid account")?;
    let region = "us-east-1".parse().map_err(|_| "invalid Region")?;
    let mut durations = (0..times).map(|turn| Duration::from_micros(30 + turn * 37 % 2000));
    latency_cost::record_all(&OneMinute, (account, &region), op, &mut durations);
    Ok(())
}
