//! Warns before the disk of the data folder is full: when little of it is left, and when its growth
//! would fill it.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::time::Duration;

use strongroom_audit::retention::Retention;
use strongroom_base::Instant;
use strongroom_core::audit::audit_folder;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding};
use strongroom_store::FREE_BYTES_RESERVE;

use super::files::{self, Space, blocking};

/// A disk is low when less than this fraction of it is left.
const LOW_DIVISOR: u64 = 5;
/// With this much left, only growth makes a disk low.
const PLENTY_BYTES: u64 = 10 << 30;
/// During a warning, this fraction of the room is ignored, so that it does not flap at a threshold.
const HYSTERESIS_DIVISOR: u64 = 5;

/// How often the growth is measured.
const MEASURE_INTERVAL: Duration = Duration::from_secs(60);
/// One sample an hour is kept, for a week. Growth counts from the oldest.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60 * 60);
const SAMPLES_MAX: usize = 7 * 24;
/// The least time over which the growth of the audit log counts.
const LOG_WINDOW_MIN: Duration = Duration::from_secs(5 * 60);
/// The same for other files, which come and go in bursts.
const OTHER_WINDOW_MIN: Duration = Duration::from_secs(24 * 60 * 60);
/// Growth is projected over at most this multiple of the time for which it was observed.
const PROJECTION_FACTOR: u32 = 30;

const NEXT_STEP: &str = "free space or enlarge the disk; to limit the audit log, set max_age or \
    max_bytes in [audit], or run `strongroom audit prune --before TIME`";

/// The recent use of the disk.
#[derive(Default)]
pub(super) struct Forecast {
    samples: VecDeque<Sample>,
    measured: Option<Instant>,
    is_low: bool,
    will_fill: bool,
}

#[derive(Clone, Copy)]
struct Sample {
    time: Instant,
    space: Space,
    log_bytes: u64,
}

impl Forecast {
    /// Measures the disk of the folder `data`, and returns the warning if there is one.
    pub(super) async fn check(
        &mut self,
        data: &Path,
        retention: Retention,
        now: Instant,
    ) -> Option<Finding> {
        let problem = match self.measure(data, retention, now).await {
            Ok(()) if self.is_low => "has little space left".to_owned(),
            Ok(()) if self.will_fill => {
                "will be full within about 30 days at its current rate".to_owned()
            }
            Ok(()) => return None,
            Err(error) => format!("cannot be measured: {error}"),
        };
        let cause = format!("the disk of {} {problem}", data.display());
        Some(Condition::DiskFilling.found(cause, NEXT_STEP))
    }

    async fn measure(&mut self, data: &Path, retention: Retention, now: Instant) -> io::Result<()> {
        let owned = data.to_owned();
        let space = blocking(move || Space::of(&owned)).await?;
        self.is_low = is_low(space, self.is_low);
        if self
            .measured
            .is_none_or(|time| now.since(time) >= MEASURE_INTERVAL)
        {
            let files = files::list(&audit_folder(data)).await?;
            let sample = Sample {
                time: now,
                space,
                log_bytes: files.iter().map(|file| file.length).sum(),
            };
            self.add(sample, retention);
        }
        Ok(())
    }

    fn add(&mut self, sample: Sample, retention: Retention) {
        self.measured = Some(sample.time);
        let oldest = self.samples.front();
        let room = counted_room(sample.space, self.will_fill);
        self.will_fill = oldest.is_some_and(|oldest| growth(oldest, &sample, retention) > room);
        let newest = self.samples.back();
        if newest.is_none_or(|newest| sample.time.since(newest.time) >= SAMPLE_INTERVAL) {
            self.samples.push_back(sample);
        }
        if self.samples.len() > SAMPLES_MAX {
            self.samples.pop_front();
        }
    }
}

/// Returns the bytes that are left before the store refuses changes.
fn room(space: Space) -> u64 {
    space.free.saturating_sub(FREE_BYTES_RESERVE)
}

fn counted_room(space: Space, is_warning: bool) -> u64 {
    let room = room(space);
    match is_warning {
        true => room - room / HYSTERESIS_DIVISOR,
        false => room,
    }
}

fn is_low(space: Space, was_low: bool) -> bool {
    let share = space.used.saturating_add(room(space)) / LOW_DIVISOR;
    counted_room(space, was_low) < share.min(PLENTY_BYTES)
}

/// Returns the bytes by which the use of the disk is expected to grow.
fn growth(then: &Sample, now: &Sample, retention: Retention) -> u64 {
    let window = now.time.since(then.time);
    if window < LOG_WINDOW_MIN {
        return 0;
    }
    let horizon = window.saturating_mul(PROJECTION_FACTOR).min(EXPIRY_NOTICE);
    let project = |before: u64, after: u64, horizon: Duration| {
        let growth = u128::from(after.saturating_sub(before));
        u64::try_from(growth * horizon.as_millis() / window.as_millis()).unwrap_or(u64::MAX)
    };
    let log_horizon = retention.max_age.map_or(horizon, |age| horizon.min(age));
    let log_max = retention.max_bytes.unwrap_or(u64::MAX);
    let log = project(then.log_bytes, now.log_bytes, log_horizon)
        .min(log_max.saturating_sub(now.log_bytes));
    let other_bytes = |sample: &Sample| sample.space.used.saturating_sub(sample.log_bytes);
    let others = match window >= OTHER_WINDOW_MIN {
        true => project(other_bytes(then), other_bytes(now), horizon),
        false => 0,
    };
    log.saturating_add(others)
}

#[cfg(test)]
mod tests;
