//! Warns before the disk of the data folder is full: when little space is left, and when the growth
//! of its files would fill it.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::time::Duration;

use strongroom_audit::retention::Retention;
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, Instant};
use strongroom_core::audit::audit_folder;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding};
use strongroom_store::FREE_BYTES_RESERVE;

use super::files::{self, Space, blocking};

/// A disk is low when its free space is less than its size divided by this number.
const LOW_DIVISOR: u64 = 5;
/// A disk with this much free space is never low, whatever its size. Only its growth can cause a
/// warning.
const PLENTY_BYTES: u64 = 10 << 30;
/// A disk is short of space below `SHORT_HALVES / 2` times the threshold for a low disk. Archived
/// segments of the audit log are then *evicted*: their content is kept only in the backup target.
const SHORT_HALVES: u64 = 3;
/// During a warning, the free space is reduced by `1 / HYSTERESIS_DIVISOR` of itself before it is
/// compared, so that the warning does not flap at a threshold.
const HYSTERESIS_DIVISOR: u64 = 5;

/// How often the growth is measured.
const MEASURE_INTERVAL: Duration = Duration::from_secs(60);
/// One sample an hour is kept, for a week. Growth is measured from the oldest sample.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60 * 60);
const SAMPLES_MAX: usize = 7 * 24;
/// The growth of the audit log is projected only after it has been observed for this long.
const LOG_WINDOW_MIN: Duration = Duration::from_secs(5 * 60);
/// The same minimum for other files. It is longer because they come and go in bursts.
const OTHER_WINDOW_MIN: Duration = Duration::from_secs(24 * 60 * 60);
/// Growth is projected over at most this multiple of the time for which it was observed.
const PROJECTION_FACTOR: u32 = 30;

const NEXT_STEP: &str = "free space or enlarge the disk; to move old audit records off it, give \
    [backup] a target with enough space on another device; to limit the audit log, set max_age or \
    max_bytes in [audit], or run `strongroom audit prune --before TIME`";

/// The recent use of the disk.
#[derive(Default)]
pub(super) struct Forecast {
    samples: VecDeque<Sample>,
    measured: Option<Instant>,
    is_low: bool,
    /// The time until the disk is full, if that is near.
    fills_in: Option<Duration>,
}

#[derive(Clone, Copy)]
struct Sample {
    time: Instant,
    space: Space,
    /// The size of the log, including its evicted segments.
    log_bytes: u64,
    evicted_bytes: u64,
}

/// The retention of the log, and the number of bytes that can still be evicted to the backup
/// target.
pub(super) type Limits = (Retention, u64);

impl Forecast {
    /// Measures the disk of the folder `data`, and returns the warning if there is one.
    pub(super) async fn check(
        &mut self,
        env: &Env,
        data: &Path,
        limits: Limits,
    ) -> Option<Finding> {
        let measured = self.measure(data, limits, env.clock.monotonic()).await;
        let problem = match (measured, self.fills_in) {
            (Ok(()), Some(left)) => {
                let time = iso8601(env.clock.now().plus(left));
                let day = time.split('T').next().unwrap_or_default();
                match self.is_low {
                    true => format!(
                        "has little space left, and will be full on {day} at its current rate"
                    ),
                    false => format!("will be full on {day} at its current rate"),
                }
            }
            (Ok(()), None) if self.is_low => "has little space left".to_owned(),
            (Ok(()), None) => return None,
            (Err(error), _) => format!("cannot be measured: {error}"),
        };
        let cause = format!("the disk of {} {problem}", data.display());
        Some(Condition::DiskFilling.found(cause, NEXT_STEP))
    }

    async fn measure(&mut self, data: &Path, limits: Limits, now: Instant) -> io::Result<()> {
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
                evicted_bytes: files
                    .iter()
                    .filter(|file| file.is_evicted)
                    .map(|file| file.length)
                    .sum(),
            };
            self.add(sample, limits);
        }
        Ok(())
    }

    fn add(&mut self, sample: Sample, limits: Limits) {
        self.measured = Some(sample.time);
        let oldest = self.samples.front();
        let room = counted_room(sample.space, self.fills_in.is_some());
        self.fills_in = oldest.and_then(|oldest| time_until_full(oldest, &sample, limits, room));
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
    counted_room(space, was_low) < low_room(space)
}

/// Returns whether segments should be evicted. That begins well before the disk is reported as low.
pub(super) fn is_short(space: Space) -> bool {
    room(space) < low_room(space) / 2 * SHORT_HALVES
}

fn low_room(space: Space) -> u64 {
    (space.used.saturating_add(room(space)) / LOW_DIVISOR).min(PLENTY_BYTES)
}

/// Returns when the disk will be full, if its expected growth exceeds `counted_room`.
fn time_until_full(
    then: &Sample,
    now: &Sample,
    (retention, spare): Limits,
    counted_room: u64,
) -> Option<Duration> {
    let window = now.time.since(then.time);
    if window < LOG_WINDOW_MIN {
        return None;
    }
    let log = now.log_bytes.saturating_sub(then.log_bytes);
    let other_bytes = |sample: &Sample| {
        let local = sample.log_bytes.saturating_sub(sample.evicted_bytes);
        sample.space.used.saturating_sub(local)
    };
    let others = match window >= OTHER_WINDOW_MIN {
        true => other_bytes(now).saturating_sub(other_bytes(then)),
        false => 0,
    };
    let project = |growth: u64, time: Duration| {
        u64::try_from(u128::from(growth) * time.as_millis() / window.as_millis())
            .unwrap_or(u64::MAX)
    };
    let growth_within = |time: Duration| {
        let log = project(log, retention.max_age.map_or(time, |age| time.min(age))).min(
            retention
                .max_bytes
                .unwrap_or(u64::MAX)
                .saturating_sub(now.log_bytes),
        );
        log.saturating_sub(spare)
            .saturating_add(project(others, time))
    };
    let horizon = window.saturating_mul(PROJECTION_FACTOR).min(EXPIRY_NOTICE);
    if growth_within(horizon) <= counted_room {
        return None;
    }
    // Because of the hysteresis, the date of a continuing warning can lie beyond the horizon, so
    // the search covers twice that time.
    let mut hours = (0..)
        .map(|hour| SAMPLE_INTERVAL * hour)
        .take_while(|time| *time <= horizon * 2);
    hours
        .find(|time| growth_within(*time) > room(now.space))
        .or(Some(horizon * 2))
}

#[cfg(test)]
mod tests;
