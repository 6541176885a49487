//! The limit on the records of attempts.

use super::{ATTEMPTS_MAX, Attempts, Duration, Instant, PERIOD};

#[test]
fn attempts_beyond_the_limit_are_counted_in_the_next_record() {
    let (attempts, start) = (Attempts::default(), Instant(Duration::ZERO));
    for _ in 0..ATTEMPTS_MAX {
        assert_eq!(attempts.admit(start, false), Some(0));
    }
    assert_eq!([(); 3].map(|()| attempts.admit(start, false)), [None; 3]);
    assert_eq!(attempts.admit(start, true), Some(3));
    assert_eq!(attempts.admit(start, false), None);
    assert_eq!(attempts.admit(Instant(PERIOD), false), Some(1));
}
