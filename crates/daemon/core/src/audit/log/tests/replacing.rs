//! The replacement of a reverted log, also with a crash between any two of its steps.

use std::fs::{self, File};

use strongroom_audit::Note;
use strongroom_base::Env;

use super::{Bench, append, event_id, event_ids, segments};
use crate::audit::copies::copy_folder;
use crate::audit::log::replacement::{Fork, diverged_folder, move_segments, pending};
use crate::audit::log::{AuditLog, LogPosition};

/// Returns a log with record 0 from an earlier run, and records 1 and 2 from this one.
async fn continued(bench: &Bench) -> AuditLog {
    append(&bench.open_signed(), 0..1).await;
    let log = bench.open_signed();
    append(&log, 1..3).await;
    log.settle().await.unwrap();
    log
}

/// Requires a signed new log that has the `moved` records, the record of the replacement, and a
/// record that is appended afterwards.
async fn check(bench: &Bench, log: &AuditLog, old: [u8; 16], moved: &[u32]) {
    append(log, 9..10).await;
    log.settle().await.unwrap();
    let report = bench.verify().unwrap();
    assert_ne!(log.id(), old);
    assert_eq!((report.writer, report.unsigned), (Some(log.id()), 0));
    assert!(
        matches!(report.notes[..], [Note::Replaced { log, is_doubtful: false, .. }] if log == Some(old))
    );
    let mut found = bench.event_ids();
    found.remove(moved.len());
    let expected: Vec<_> = moved.iter().copied().chain([9]).map(event_id).collect();
    assert_eq!(found, expected);
    let [(1, kept)] = &segments(&copy_folder(&bench.path(), &old)).unwrap()[..] else {
        panic!("the copy must have only the first segment");
    };
    assert_eq!(event_ids(&fs::read(kept).unwrap()), [event_id(0)]);
    assert_eq!(pending(&bench.path()).unwrap().len(), 1);
}

#[tokio::test]
async fn the_new_log_has_the_records_after_the_fork_and_reuses_no_name() {
    let bench = Bench::new();
    let log = continued(&bench).await;
    let fork = Fork {
        log: log.id(),
        at: log.durable_end(),
        reached: LogPosition::start_of(40),
        is_delivery_ambiguous: false,
    };
    append(&log, 3..5).await;
    for _ in 0..2 {
        log.replace(&Env::system(), fork).unwrap();
    }
    log.begin_segment();
    check(&bench, &log, fork.log, &[3, 4]).await;
    assert_eq!(segments(&bench.path()).unwrap()[0].0, 41);
}

#[tokio::test]
async fn a_crash_leaves_one_whole_log() {
    for undone in 0..=5 {
        let bench = Bench::new();
        let (log, path) = (continued(&bench).await, bench.path());
        let old = log.id();
        log.replace_reverted(&Env::system(), 0).unwrap();
        drop(log);
        let (copy, staging) = (copy_folder(&path, &old), path.join("successor"));
        let diverged = diverged_folder(&copy);
        let steps = [
            (&path, &staging, 4),
            (&path, &staging, 3),
            (&diverged, &path, 2),
            (&copy, &path, 1),
        ];
        for (from, to, number) in steps.iter().take(undone) {
            move_segments(from, to, *number..=*number).unwrap();
        }
        if undone > steps.len() {
            fs::remove_file(path.join("replaced")).unwrap();
            assert_eq!(bench.open().id(), old);
            assert_eq!(bench.event_ids(), [0, 1, 2].map(event_id));
        } else {
            check(&bench, &bench.open_signed(), old, &[1, 2]).await;
        }
        assert!(!staging.exists());
    }
}

#[tokio::test]
async fn no_segment_moves_during_a_backup() {
    let bench = Bench::new();
    let log = continued(&bench).await;
    let (old, backup) = (log.id(), File::open(bench.path()).unwrap());
    backup.lock_shared().unwrap();
    log.replace_reverted(&Env::system(), 0).unwrap_err();
    assert_eq!(bench.event_ids(), [0, 1, 2].map(event_id));
    drop(backup);
    log.replace_reverted(&Env::system(), 0).unwrap();
    check(&bench, &log, old, &[1, 2]).await;
}

#[tokio::test]
async fn records_of_an_earlier_process_or_damage_make_the_replacement_doubtful() {
    for (segment, is_damaged) in [(1, false), (2, true)] {
        let bench = Bench::new();
        let log = continued(&bench).await;
        if is_damaged {
            let (_, path) = segments(&bench.path()).unwrap().remove(1);
            let mut bytes = fs::read(&path).unwrap();
            bytes[20] ^= 1;
            fs::write(path, bytes).unwrap();
        }
        let fork = Fork {
            log: log.id(),
            at: LogPosition::start_of(segment),
            reached: log.durable_end(),
            is_delivery_ambiguous: false,
        };
        log.replace(&Env::system(), fork).unwrap();
        log.settle().await.unwrap();
        assert!(pending(&bench.path()).unwrap()[0].is_doubtful);
        let notes = bench.verify().unwrap().notes;
        assert!(matches!(
            notes[..],
            [Note::Replaced {
                is_doubtful: true,
                ..
            }]
        ));
    }
}
