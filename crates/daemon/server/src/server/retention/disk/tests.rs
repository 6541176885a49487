use super::*;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const HOUR: Duration = Duration::from_secs(60 * 60);

#[test]
fn a_disk_is_low_by_its_share_unless_plenty_is_left() {
    for (used, free, expected) in [
        (10 * MIB, 54 * MIB, false),
        (47 * MIB, 17 * MIB, true),
        (15 * GIB, 5 * GIB, false),
        (17 * GIB, 3 * GIB, true),
        (225 * GIB, 27 * GIB, false),
        (245 * GIB, 7 * GIB, true),
        // A file system that does not report its size.
        (0, 0, false),
    ] {
        assert_eq!(
            is_low(Space { used, free }, false),
            expected,
            "{used} {free}"
        );
    }
}

#[test]
fn a_warning_ends_only_well_above_its_threshold() {
    for (size, rooms) in [(20, [5, 3, 4, 5, 4]), (250, [10, 9, 12, 13, 10])] {
        let mut was_low = false;
        let warnings = rooms.map(|room: u64| {
            let (used, free) = ((size - room) * GIB, room * GIB + FREE_BYTES_RESERVE);
            was_low = is_low(Space { used, free }, was_low);
            was_low
        });
        assert_eq!(warnings, [false, true, true, false, false], "{size}");
    }

    // The log is expected to grow by 30 GiB.
    let retention = Retention {
        max_age: Some(HOUR * 30),
        max_bytes: None,
    };
    let mut forecast = Forecast::default();
    let warnings =
        [(0, 99), (1, 31), (2, 29), (3, 37), (4, 38), (5, 31)].map(|(hour, room): (u32, u64)| {
            let used = u64::from(hour) * GIB;
            let sample = Sample {
                time: Instant(HOUR * hour),
                space: Space {
                    used,
                    free: room * GIB + FREE_BYTES_RESERVE,
                },
                log_bytes: used,
                evicted_bytes: 0,
            };
            forecast.add(sample, (retention, 0));
            forecast.fills_in.is_some()
        });
    assert_eq!(warnings, [false, false, true, true, false, false]);
}

/// Returns after how many hours a disk with 100 GiB left is reported, if that happens in 20 days.
fn hours_until_warning(log_rate: u64, other_rate: u64, retention: Retention) -> Option<u32> {
    let mut forecast = Forecast::default();
    (0..20 * 24).find(|hour| {
        let log_bytes = u64::from(*hour) * log_rate;
        let log_bytes = log_bytes.min(retention.max_bytes.unwrap_or(u64::MAX));
        let used = log_bytes + u64::from(*hour) * other_rate;
        let sample = Sample {
            time: Instant(HOUR * *hour),
            space: Space {
                used,
                free: 100 * GIB + FREE_BYTES_RESERVE - used,
            },
            log_bytes,
            evicted_bytes: 0,
        };
        forecast.add(sample, (retention, 0));
        assert!(forecast.samples.len() <= SAMPLES_MAX);
        forecast.fills_in.is_some()
    })
}

#[test]
fn growth_is_reported_long_before_it_fills_the_disk() {
    let all = Retention::default();
    let by_size = |max_bytes| Retention {
        max_bytes: Some(max_bytes),
        ..all
    };
    for (log_rate, other_rate, retention, expected) in [
        (0, 0, all, None),
        (50 * MIB, 20 * MIB, all, None),
        (4 * GIB, 0, all, Some(1)),
        (GIB, 0, all, Some(4)),
        // The disk is full after 1,024 hours, and the warning comes 720 hours earlier.
        (100 * MIB, 0, all, Some(305)),
        (0, GIB, all, Some(24)),
        (GIB, 0, by_size(50 * GIB), None),
        (GIB, 0, by_size(200 * GIB), Some(4)),
    ] {
        let hours = hours_until_warning(log_rate, other_rate, retention);
        assert_eq!(hours, expected, "{log_rate} {other_rate} {retention:?}");
    }
}

#[test]
fn the_date_is_known_a_week_ahead_and_counts_the_space_of_the_target() {
    // At 1 GiB a day, 20 GiB last 20 days.
    for (spare, expected) in [(0, Some(20)), (5 * GIB, Some(25)), (u64::MAX, None)] {
        let mut forecast = Forecast::default();
        for day in 0..=2_u32 {
            let used = u64::from(day) * GIB;
            let free = 22 * GIB + FREE_BYTES_RESERVE - used;
            let sample = Sample {
                time: Instant(HOUR * 24 * day),
                space: Space { used, free },
                log_bytes: used,
                evicted_bytes: 0,
            };
            forecast.add(sample, (Retention::default(), spare));
        }
        let days = forecast
            .fills_in
            .map(|left| left.as_secs() / (24 * 60 * 60));
        assert_eq!(days, expected, "{spare}");
    }
}

#[test]
fn eviction_begins_before_a_warning_could_begin_or_last() {
    for size in [GIB, 20 * GIB, 500 * GIB] {
        let spaces = (0..=1000).map(|step| size / 1000 * step);
        for space in spaces.map(|free| Space {
            used: size - free,
            free,
        }) {
            assert!(
                is_short(space) || !is_low(space, true),
                "{size} {}",
                space.free
            );
        }
    }
}
