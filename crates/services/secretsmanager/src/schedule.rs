//! Rotation schedules, in UTC (Secrets Manager User Guide, "Rotation schedules"). Reads no clock.

mod cron;

use strongroom_base::UnixMillis;
use strongroom_core::storage::records::Millis;

use super::records::secrets::{RulesRecord, SecretRecord, WindowRecord};
use super::versions;
use cron::Cron;

const HOUR_MILLIS: i64 = 60 * 60 * 1000;
/// The shortest time between two windows.
const INTERVAL_HOURS_MIN: i64 = 4;
/// The longest rate.
const INTERVAL_DAYS_MAX: i64 = 1_000;

/// Why rules are not a schedule.
pub(crate) type Invalid = &'static str;

/// When windows open, and for how long.
pub struct Schedule {
    starts: Starts,
    window_hours: i64,
}

enum Starts {
    Days(i64),
    Hours(i64),
    Cron(Cron),
}

impl Schedule {
    /// Parses and checks RotationRules.
    pub fn parse(rules: &RulesRecord) -> Result<Self, Invalid> {
        let starts = match (rules.days, &rules.expression) {
            (Some(days), None) => rate(days.into(), "days")?,
            (None, Some(expression)) => Starts::parse(expression)?,
            _ => return Err("specify either AutomaticallyAfterDays or ScheduleExpression"),
        };
        let (default_hours, hours_max) = match &starts {
            Starts::Days(_) => (24, 24),
            Starts::Hours(hours) => (1, (*hours).min(24)),
            Starts::Cron(cron) if cron.is_daily() => (cron.hours_left(), cron.hours_left()),
            Starts::Cron(cron) => (1, cron.interval_hours().min(cron.hours_left())),
        };
        let window_hours = match &rules.duration {
            Some(duration) => duration.strip_suffix('h').and_then(number).unwrap_or(0),
            None => default_hours,
        };
        if !(1..=hours_max).contains(&window_hours) {
            return Err(
                "Duration must be at least 1h, and must not reach into the next day or the next window",
            );
        }
        let schedule = Self {
            starts,
            window_hours,
        };
        match schedule.next_window(UnixMillis(0)) {
            Some(_) => Ok(schedule),
            None => Err("the cron expression matches no date"),
        }
    }

    /// Returns the first window after a rotation at `time`.
    pub fn next_window(&self, time: UnixMillis) -> Option<WindowRecord> {
        let hour = time.0.div_euclid(HOUR_MILLIS);
        let start = match &self.starts {
            Starts::Days(days) => (hour.div_euclid(24) + days) * 24,
            // Rates that divide a day count from midnight, and others from the last rotation.
            Starts::Hours(hours) if 24 % hours == 0 => (hour.div_euclid(*hours) + 1) * hours,
            Starts::Hours(hours) => hour + hours,
            Starts::Cron(cron) => cron.next_hour(hour)?,
        };
        let end = (start + self.window_hours).min((start.div_euclid(24) + 1) * 24);
        Some(WindowRecord {
            start: Millis(start.checked_mul(HOUR_MILLIS)?),
            end: Millis(end.checked_mul(HOUR_MILLIS)? - 1000),
        })
    }
}

impl Starts {
    fn parse(expression: &str) -> Result<Self, Invalid> {
        const FORMS: Invalid =
            "use rate(N hours), rate(N days) or cron(0 HOURS DAY MONTH WEEKDAY *)";
        let call = expression
            .strip_suffix(')')
            .and_then(|rest| rest.split_once('('));
        let (function, arguments) = call.ok_or(FORMS)?;
        let fields: Vec<&str> = arguments.split_whitespace().collect();
        match (function, fields.as_slice()) {
            ("rate", [count, unit]) => rate(number(count).ok_or(FORMS)?, unit),
            ("cron", ["0" | "00", hours, day, month, weekday, "*"]) => {
                let cron = Cron::parse(hours, day, month, weekday)?;
                match cron.interval_hours() >= INTERVAL_HOURS_MIN {
                    true => Ok(Self::Cron(cron)),
                    false => Err("rotations must be at least four hours apart"),
                }
            }
            _ => Err(FORMS),
        }
    }
}

/// Sets the next window of a secret as after a rotation at `now`.
pub(super) fn plan(record: &mut SecretRecord, now: UnixMillis) {
    if let Some(rotation) = &mut record.rotation {
        let rules = rotation.rules.as_ref().filter(|_| rotation.is_enabled);
        rotation.window = rules.and_then(|rules| Schedule::parse(rules).ok()?.next_window(now));
    }
}

/// Secrets Manager API, AutomaticallyAfterDays: a new current value counts as a rotation, unless
/// it leaves one unfinished.
pub(super) fn count_as_rotation(record: &mut SecretRecord, now: UnixMillis) {
    let rules = record
        .rotation
        .as_ref()
        .and_then(|rotation| rotation.rules.as_ref());
    if rules.is_some_and(|rules| rules.days.is_some()) && versions::unfinished(record).is_none() {
        plan(record, now);
        if let Some(rotation) = &mut record.rotation {
            rotation.overdue_since = None;
        }
    }
}

fn rate(count: i64, unit: &str) -> Result<Starts, Invalid> {
    match unit {
        "day" | "days" if (1..=INTERVAL_DAYS_MAX).contains(&count) => Ok(Starts::Days(count)),
        "hour" | "hours" if (INTERVAL_HOURS_MIN..=INTERVAL_DAYS_MAX * 24).contains(&count) => {
            Ok(Starts::Hours(count))
        }
        _ => Err("a rate must be in hours or days, from 4 hours to 1000 days"),
    }
}

/// Parses decimal digits without a sign.
fn number(text: &str) -> Option<i64> {
    let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse::<u32>()
        .ok()
        .filter(|_| is_digits)
        .map(i64::from)
}

#[cfg(test)]
mod tests;
