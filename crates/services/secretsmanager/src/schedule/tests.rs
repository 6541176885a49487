use strongroom_aws::time::{iso8601, parse_iso8601};

use super::*;

fn parse(expression: &str, duration: Option<&str>) -> Result<Schedule, Invalid> {
    Schedule::parse(&RulesRecord {
        days: None,
        expression: Some(expression.to_owned()),
        duration: duration.map(str::to_owned),
    })
}

/// Checks the first window after Thursday, 24 September 2026, 09:30.
fn check(expression: &str, duration: Option<&str>, start: &str, end: &str) {
    let now = parse_iso8601("2026-09-24T09:30:00Z").unwrap();
    let window = parse(expression, duration)
        .unwrap()
        .next_window(now)
        .unwrap();
    assert_eq!(
        iso8601(window.start.into()),
        format!("{start}:00:00Z"),
        "{expression}"
    );
    assert_eq!(
        iso8601(window.end.into()),
        format!("{}{end}:59:59Z", &start[..11]),
        "{expression}"
    );
}

#[test]
fn windows_are_those_of_the_user_guide() {
    check("rate(30 days)", None, "2026-10-24T00", "23");
    check("rate(1 day)", Some("3h"), "2026-09-25T00", "02");
    check("rate(4 hours)", None, "2026-09-24T12", "12");
    check("rate(13 hours)", Some("5h"), "2026-09-24T22", "23");
    check("cron(0 2/8 * * ? *)", None, "2026-09-24T10", "10");
    check("cron(0 /8 * * ? *)", None, "2026-09-24T16", "16");
    check("cron(0 17 SUNL * ? *)", None, "2026-09-27T17", "23");
    check("cron(0 9 * * ? *)", None, "2026-09-25T09", "23");
    check("cron(0 8 ? * SAT *)", Some("2h"), "2026-09-26T08", "09");
    check("cron(0 8 ? * FRI-MON *)", None, "2026-09-25T08", "23");
    check("cron(0 1 ? 1/3 SUN#1 *)", None, "2026-10-04T01", "23");
    check("cron(0 17 L * ? *)", None, "2026-09-30T17", "23");
    check("cron(0 17 ? * SUNL *)", None, "2026-09-27T17", "23");
    check("cron(0 16 1,15 * ? *)", None, "2026-10-01T16", "23");
    check("cron(0 0 29 FEB ? *)", None, "2028-02-29T00", "23");
}

#[test]
fn invalid_schedules_are_refused() {
    for (expression, duration) in [
        ("rate(3 hours)", None),
        ("rate(0 days)", None),
        ("rate(1001 days)", None),
        ("rate(5 minutes)", None),
        ("rate(4 hours)", Some("5h")),
        ("rate(2 days)", Some("25h")),
        ("rate(2 days)", Some("0h")),
        ("cron(5 8 * * ? *)", None),
        ("cron(0 8 * * ? 2030)", None),
        ("cron(0 8 * * * *)", None),
        ("cron(0 8 ? * ? *)", None),
        ("cron(0 * * * ? *)", None),
        ("cron(0 1,23 * * ? *)", None),
        ("cron(0 24 * * ? *)", None),
        ("cron(0 0/0 * * ? *)", None),
        ("cron(0 8 30 FEB ? *)", None),
        ("cron(0 8 ? * SUN#6 *)", None),
        ("cron(0 22 * * ? *)", Some("3h")),
        ("at(2030)", None),
    ] {
        assert!(parse(expression, duration).is_err(), "{expression}");
    }
    assert!(Schedule::parse(&RulesRecord::default()).is_err());
}
