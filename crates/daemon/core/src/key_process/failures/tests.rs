//! When failures count as a crash loop.

use std::time::Duration;

use super::Failures;

#[tokio::test(start_paused = true)]
async fn three_failures_within_a_minute_are_a_crash_loop_until_they_age() {
    let mut failures = Failures::default();
    for (seconds, is_loop) in [(0, false), (40, false), (40, false), (10, true)] {
        tokio::time::advance(Duration::from_secs(seconds)).await;
        failures.record(format!("after {seconds}"));
        assert_eq!(failures.is_crash_loop(), is_loop);
    }
    tokio::time::advance(Duration::from_secs(10)).await;
    assert!(!failures.is_crash_loop());
    assert_eq!(failures.time_since_last(), Some(Duration::from_secs(10)));
    assert_eq!(
        (failures.count, failures.last.as_deref()),
        (4, Some("after 10"))
    );
}
