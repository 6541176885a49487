use std::time::Duration;

use super::duration;

#[test]
fn durations_are_a_number_and_a_unit() {
    let hours = |hours: u64| Some(Duration::from_secs(hours * 60 * 60));
    for (text, expected) in [
        ("3600000ms", hours(1)),
        ("3600s", hours(1)),
        ("120m", hours(2)),
        ("36h", hours(36)),
        ("8d", hours(8 * 24)),
        ("", None),
        ("d", None),
        ("+1d", hours(24)),
        ("1.5d", None),
        (" 1 day ", hours(24)),
        ("1w", hours(7 * 24)),
        ("1d2h", hours(26)),
        ("1.5s", Some(Duration::from_millis(1500))),
        ("1 month", None),
        ("200", None),
        ("99999999999999999999d", None),
        ("9999999999999999999d", None),
    ] {
        assert_eq!(duration(text).ok(), expected, "{text}");
    }
}
