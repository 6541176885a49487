use super::time;
use crate::time::iso8601;

#[test]
fn unambiguous_times_are_accepted() {
    for text in [
        "2030-01-03",
        " 2030/1/3\r",
        "20300103",
        "2030-01-03t00:00z",
        "2030-01-03 00:00:00 UTC",
        "2030-01-03 01:00:00 +0100",
        "2030-01-02 19:00 -05:00",
        "Thu, 03 Jan 2030 00:00:00 GMT",
        "Thu Jan  3 00:00:00 UTC 2030",
        "@1893628800",
    ] {
        assert_eq!(
            time(text).map(iso8601).as_deref(),
            Ok("2030-01-03T00:00:00Z"),
            "{text}"
        );
    }
}

#[test]
fn ambiguous_times_are_refused() {
    assert!(time("2030-01-03 12:00").unwrap_err().contains("append Z"));
    for text in [
        "01/02/2030",
        "01-02-03",
        "2030-02-30",
        "Thu, 03 Jan 2030 00:00:00 CET",
        "",
    ] {
        assert!(time(text).unwrap_err().contains("2030-01-31"), "{text}");
    }
}
