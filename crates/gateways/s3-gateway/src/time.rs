//! S3's timestamp formats.

use jiff::Timestamp;
use jiff::fmt::rfc2822::{DateTimeParser, DateTimePrinter};
use strongroom_base::UnixMillis;

/// Formats a time for headers: `Tue, 22 Dec 2026 10:00:00 GMT`.
pub(crate) fn http_date(time: UnixMillis) -> String {
    let time = Timestamp::from_second(time.seconds());
    let printed = time.and_then(|time| DateTimePrinter::new().timestamp_to_rfc9110_string(&time));
    printed.unwrap_or_default()
}

/// Parses the time in a header.
pub(crate) fn parse_http_date(text: &str) -> Option<UnixMillis> {
    let time = DateTimeParser::new().parse_timestamp(text).ok()?;
    Some(UnixMillis(time.as_millisecond()))
}

/// Formats a time for XML: `2026-12-22T10:00:00.000Z`.
pub(crate) fn iso8601(time: UnixMillis) -> String {
    match Timestamp::from_second(time.seconds()) {
        Ok(time) => time.strftime("%Y-%m-%dT%H:%M:%S.000Z").to_string(),
        Err(_) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use strongroom_base::UnixMillis;

    use super::{http_date, iso8601, parse_http_date};

    #[test]
    fn times_have_whole_seconds() {
        let time = UnixMillis(1_798_020_000_000);
        assert_eq!(http_date(time), "Wed, 23 Dec 2026 10:00:00 GMT");
        assert_eq!(parse_http_date(&http_date(time)), Some(time));
        assert_eq!(iso8601(time), "2026-12-23T10:00:00.000Z");
        assert_eq!(parse_http_date("yesterday"), None);
    }
}
