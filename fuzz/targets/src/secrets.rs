//! Rotation schedules. The input is an expression, and a duration on a second line.

use strongroom_base::UnixMillis;
use strongroom_server::fuzzing::secrets::next_window;

use crate::split::text;

const HOUR: i64 = 60 * 60 * 1000;
const DAY: i64 = 24 * HOUR;

pub(crate) fn run(data: &[u8]) {
    let Some(text) = text(data) else { return };
    let mut lines = text.lines();
    let (first, second) = (lines.next().unwrap_or_default(), lines.next());
    check_schedule(first, second);
}

/// Windows start on the hour, at least four hours apart, and end before midnight and the next one.
fn check_schedule(expression: &str, duration: Option<&str>) {
    let now = UnixMillis(1_800_000_001_000);
    let Some([mut start, mut end]) = next_window(expression, duration, now) else {
        return;
    };
    assert!(start > now);
    for _ in 0..8 {
        assert!(start.0 % HOUR == 0 && start < end && start.0 / DAY == end.0 / DAY);
        let next = next_window(expression, duration, start).expect("a schedule never ends");
        assert!(next[0] > end && next[0].0 - start.0 >= 4 * HOUR);
        [start, end] = next;
    }
}
