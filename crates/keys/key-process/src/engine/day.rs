//! The days for which SigV4 signing keys may be derived. The first label in the derivation of such
//! a key is its date.

use std::time::Duration;

use strongroom_base::UnixMillis;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;
/// How many past days are accepted. A presigned S3 URL is valid for up to a week.
const DAYS_BACK: i64 = 8;

/// Returns whether `label` is a UTC date, as `yyyymmdd`, from eight days ago to tomorrow. Client
/// clocks differ by minutes, so tomorrow's keys are needed around midnight.
pub(super) fn is_near(label: &[u8], now: UnixMillis) -> bool {
    let is_of = |time: UnixMillis| time.date().as_bytes() == label;
    // Today is checked first, because nearly all requests are for today.
    let before = |days: i64| UnixMillis(now.0.saturating_sub(days * DAY_MILLIS));
    (0..=DAYS_BACK).any(|days| is_of(before(days))) || is_of(now.plus(DAY))
}

#[cfg(test)]
mod tests {
    use strongroom_base::UnixMillis;

    use super::is_near;

    #[test]
    fn only_dates_from_eight_days_ago_until_tomorrow_are_accepted() {
        let now = UnixMillis(1_795_305_600_000);
        for (label, near) in [
            ("20261113", false),
            ("20261114", true),
            ("20261121", true),
            ("20261122", true),
            ("20261123", true),
            ("20261124", false),
            ("", false),
        ] {
            assert_eq!(is_near(label.as_bytes(), now), near, "{label}");
        }
    }
}
