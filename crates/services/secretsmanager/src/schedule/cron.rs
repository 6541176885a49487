//! The fields of a cron expression, in AWS's dialect: Sunday is 1, and one of the two day fields is `?`.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;

use super::{Invalid, number};

const MONTHS: &[&str] = &[
    "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC",
];
const WEEKDAYS: &[&str] = &["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
/// The rarest date, a fifth given weekday in February, recurs within 40 years.
const SEARCHED_DAYS_MAX: i64 = 41 * 366;

/// A cron expression.
pub(super) struct Cron {
    /// Sorted, and never empty.
    hours: Vec<i64>,
    months: Vec<i64>,
    days: Days,
}

enum Days {
    OfMonth(Vec<i64>),
    LastOfMonth,
    OfWeek(Vec<i64>),
    /// `SUN#2`: the weekday, and which one of the month.
    NthWeekday(i64, i64),
    /// `SUNL`.
    LastWeekday(i64),
}

impl Cron {
    /// Parses the fields between the minutes and the year.
    pub(super) fn parse(
        hours: &str,
        day: &str,
        month: &str,
        weekday: &str,
    ) -> Result<Self, Invalid> {
        let days = match (day, weekday) {
            ("?", "?") => None,
            ("L", "?") => Some(Days::LastOfMonth),
            // The user guide lists `SUNL` under the day of the month.
            (day, "?") if day.ends_with('L') && day.starts_with(char::is_alphabetic) => {
                weekdays(day)
            }
            (day, "?") => values(day, 1..=31, &[]).map(Days::OfMonth),
            ("?", weekday) => weekdays(weekday),
            _ => return Err("either the day of the month or the day of the week must be ?"),
        };
        Ok(Self {
            hours: values(hours, 0..=23, &[]).ok_or("hours must be from 0 to 23")?,
            months: values(month, 1..=12, MONTHS)
                .ok_or("months must be from 1 to 12, or JAN to DEC")?,
            days: days
                .ok_or("days must be from 1 to 31 or L, and weekdays from 1 to 7 or SUN to SAT")?,
        })
    }

    /// Returns whether a day has at most one window.
    pub(super) fn is_daily(&self) -> bool {
        self.hours.len() == 1
    }

    /// Returns the hours from the last window of a day to midnight.
    pub(super) fn hours_left(&self) -> i64 {
        24 - self.hours.last().unwrap_or(&0)
    }

    /// Returns the shortest time between two windows, also across midnight.
    pub(super) fn interval_hours(&self) -> i64 {
        let next_day = self.hours.first().map(|first| first + 24);
        let later = self.hours.iter().copied().skip(1).chain(next_day);
        later
            .zip(&self.hours)
            .map(|(next, hour)| next - hour)
            .min()
            .unwrap_or(24)
    }

    /// Returns the first matching hour after `hour`. Both count from the Unix epoch.
    pub(super) fn next_hour(&self, hour: i64) -> Option<i64> {
        let today = hour.div_euclid(24);
        let days = (today..today + SEARCHED_DAYS_MAX)
            .filter(|day| date(*day).is_some_and(|it| self.matches(it)));
        let mut starts = days.flat_map(|day| self.hours.iter().map(move |start| day * 24 + start));
        starts.find(|start| *start > hour)
    }

    fn matches(&self, date: Date) -> bool {
        let (day, last) = (i64::from(date.day()), i64::from(date.days_in_month()));
        let weekday = i64::from(date.weekday().to_sunday_one_offset());
        self.months.contains(&date.month().into())
            && match &self.days {
                Days::OfMonth(days) => days.contains(&day),
                Days::LastOfMonth => day == last,
                Days::OfWeek(weekdays) => weekdays.contains(&weekday),
                Days::NthWeekday(wanted, nth) => *wanted == weekday && (day + 6) / 7 == *nth,
                Days::LastWeekday(wanted) => *wanted == weekday && day + 7 > last,
            }
    }
}

fn date(day: i64) -> Option<Date> {
    let midnight = Timestamp::from_second(day.checked_mul(24 * 60 * 60)?).ok()?;
    Some(Offset::UTC.to_datetime(midnight).date())
}

fn weekdays(field: &str) -> Option<Days> {
    let weekday = |text| value(text, &(1..=7), WEEKDAYS);
    if let Some((day, nth)) = field.split_once('#') {
        return Some(Days::NthWeekday(weekday(day)?, value(nth, &(1..=5), &[])?));
    }
    match field.strip_suffix('L') {
        Some("") => Some(Days::OfWeek(vec![7])),
        Some(day) => weekday(day).map(Days::LastWeekday),
        None => values(field, 1..=7, WEEKDAYS).map(Days::OfWeek),
    }
}

/// Parses a list of `*`, `A` and `A-B`, each with an optional `/STEP`, which alone means `*/STEP`. A
/// range may wrap around, as in `FRI-MON`.
fn values(field: &str, range: RangeInclusive<i64>, names: &[&str]) -> Option<Vec<i64>> {
    let (min, max) = (*range.start(), *range.end());
    let mut all = Vec::new();
    for part in field.split(',') {
        let (span, step) = match part.split_once('/') {
            Some((span, step)) => (span, Some(value(step, &(1..=max - min + 1), &[])?)),
            None => (part, None),
        };
        let (first, last) = match (span, span.split_once('-')) {
            ("*", _) => (min, max),
            ("", _) if step.is_some() => (min, max),
            (_, Some((first, last))) => (value(first, &range, names)?, value(last, &range, names)?),
            (_, None) => {
                let first = value(span, &range, names)?;
                (first, step.map_or(first, |_| max))
            }
        };
        let length = (last - first).rem_euclid(max - min + 1) + 1;
        let span = (first..=max)
            .chain(min..first)
            .take(usize::try_from(length).ok()?);
        all.extend(span.step_by(usize::try_from(step.unwrap_or(1)).ok()?));
    }
    all.sort_unstable();
    all.dedup();
    Some(all)
}

/// Parses a number, or one of `names`, which count from 1.
fn value(text: &str, range: &RangeInclusive<i64>, names: &[&str]) -> Option<i64> {
    let named = (1..)
        .zip(names)
        .find(|(_, name)| name.eq_ignore_ascii_case(text));
    let value = named.map(|(value, _)| value).or_else(|| number(text));
    value.filter(|value| range.contains(value))
}
