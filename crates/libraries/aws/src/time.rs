//! Times as the Query protocol, condition keys and CloudTrail's parameters write them.

pub mod typed;

use jiff::Timestamp;
use strongroom_base::UnixMillis;

/// `time` in UTC as `2026-11-22T10:00:00Z`, whole seconds; empty when it lies out of all calendars.
pub fn iso8601(time: UnixMillis) -> String {
    match Timestamp::from_second(time.seconds()) {
        Ok(time) => time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        Err(_) => String::new(),
    }
}

/// As [`iso8601`], with milliseconds.
pub fn iso8601_millis(time: UnixMillis) -> String {
    Timestamp::from_millisecond(time.0).map_or_else(|_| String::new(), |time| format!("{time:.3}"))
}

/// Returns the first millisecond of the second that contains `time`.
pub fn start_of_second(time: UnixMillis) -> UnixMillis {
    UnixMillis(time.seconds().saturating_mul(1000))
}

/// Returns the last millisecond of the second that contains `time`.
pub fn end_of_second(time: UnixMillis) -> UnixMillis {
    UnixMillis(start_of_second(time).0.saturating_add(999))
}

/// The time that `text` tells as ISO 8601 with an offset, such as `2026-11-22T10:00:00Z`.
pub fn parse_iso8601(text: &str) -> Option<UnixMillis> {
    let time: Timestamp = text.parse().ok()?;
    Some(UnixMillis(time.as_millisecond()))
}

/// `time` in UTC as Java shows dates and CloudTrail those of parameters, `Sep 12, 2026, 6:21:57 AM`; empty when it
/// lies out of all calendars.
pub fn java_medium(time: UnixMillis) -> String {
    match Timestamp::from_second(time.seconds()) {
        Ok(time) => time.strftime("%b %-d, %Y, %-I:%M:%S %p").to_string(),
        Err(_) => String::new(),
    }
}
