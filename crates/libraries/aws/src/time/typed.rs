//! Times and durations as operators type them. Never guesses a time zone or the order of day and
//! month.

use std::time::Duration;

use jiff::civil::{Date, DateTime};
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::tz::Offset;
use jiff::{Span, SpanRelativeTo, Timestamp};
use strongroom_base::{UnixMillis, input};

/// Parses a date, which means its start in UTC, or a time with a zone.
pub fn time(text: &str) -> Result<UnixMillis, &'static str> {
    let text = input::trim(text);
    match with_offset(text).or_else(|| in_utc(text)) {
        Some(time) => Ok(UnixMillis(time.as_millisecond())),
        None if text.parse::<DateTime>().is_ok() => {
            Err("the time zone is missing; append Z for UTC, or an offset such as +01:00")
        }
        None => Err("expected a date such as 2030-01-31, or a time such as 2030-01-31T12:00:00Z"),
    }
}

/// Parses a duration such as `1.5s`, `1h30m` or `8 days`. Months and years have no fixed length.
pub fn duration(text: &str) -> Option<Duration> {
    // A comma may separate thousands or decimals.
    if text.replace(", ", " ").contains(',') {
        return None;
    }
    let span: Span = input::trim(text).parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours())
        .ok()?
        .try_into()
        .ok()
}

fn with_offset(text: &str) -> Option<Timestamp> {
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::from_second(seconds.parse().ok()?).ok();
    }
    let iso = text
        .replace(" UTC", "Z")
        .replace(" +", "+")
        .replace(" -", "-");
    // RFC 2822 reads unknown zone names as UTC, and others such as CST are ambiguous.
    let has_clear_zone = text.ends_with("GMT") || text.ends_with(|c: char| c.is_ascii_digit());
    let rfc2822 = || {
        DateTimeParser::new()
            .parse_timestamp(text)
            .ok()
            .filter(|_| has_clear_zone)
    };
    iso.parse().ok().or_else(rfc2822)
}

/// Parses a date that starts with its four-digit year, or the output of `date -u`.
fn in_utc(text: &str) -> Option<Timestamp> {
    let time = match text.find(['-', '/']) {
        Some(4) => Date::strptime("%Y-%m-%d", text.replace('/', "-"))
            .ok()?
            .into(),
        None if text.len() == "20300131".len() => text.parse::<Date>().ok()?.into(),
        _ => DateTime::strptime("%a %b %e %T UTC %Y", text).ok()?,
    };
    Offset::UTC.to_timestamp(time).ok()
}

#[cfg(test)]
mod tests;
