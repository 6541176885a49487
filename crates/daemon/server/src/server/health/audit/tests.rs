use strongroom_core::audit::log::{LastCheckpoint, ReserveState};

use super::*;

fn status(sequence: u64, covered: u64) -> AuditStatus {
    AuditStatus {
        queue: 0,
        unsynced: None,
        sequence,
        records_written: 0,
        last_checkpoint: Some(LastCheckpoint {
            time: 0,
            sequence: covered,
        }),
        reserve: ReserveState::Whole,
        passed_over: 0,
        is_unwritable: false,
        needs_segment: false,
        has_lost_end: false,
    }
}

#[test]
fn only_new_records_that_stay_unsigned_are_reported() {
    let mut watch = SigningWatch::default();
    for (seconds, log, is_reported) in [
        // The records of an earlier run.
        (0, Some((10, 8)), false),
        (100, Some((10, 8)), false),
        // A busy log always has a few unsigned records.
        (101, Some((20, 19)), false),
        (200, Some((30, 29)), false),
        (231, Some((30, 29)), true),
        (232, Some((30, 30)), false),
        (233, Some((31, 30)), false),
        (300, Some((40, 30)), true),
        (301, None, false),
        (400, Some((40, 30)), false),
    ] {
        let log = log.map(|(sequence, covered)| status(sequence, covered));
        let finding = watch.observe(log.as_ref(), Instant(Duration::from_secs(seconds)));
        assert_eq!(finding.is_some(), is_reported, "at {seconds} s");
    }
}

#[test]
fn a_stalled_sync_and_lost_records_are_reported() {
    for (unsynced_seconds, passed_over, expected) in [
        (1, 0, &[][..]),
        (11, 0, &[Condition::AuditStalled]),
        (0, 1, &[Condition::AuditRecordsLost]),
    ] {
        let found = findings(&AuditStatus {
            unsynced: Some(Duration::from_secs(unsynced_seconds)),
            passed_over,
            ..status(1, 1)
        });
        let found: Vec<_> = found.iter().map(|finding| finding.condition).collect();
        assert_eq!(found, expected);
    }
}
