//! Segments that are removed, renamed, shortened or replaced, both while the log is open and while
//! it is closed.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;

use strongroom_audit::Chain;
use strongroom_base::{Env, hex};

use super::{Bench, Durability, append, event_id, record, segments};
use crate::audit::log::continuity::{Break, accept, breaks, continuous_since, unaccepted};
use crate::audit::log::segments::segment_path;
use crate::audit::log::witness::{End, Witness};
use crate::audit::log::{AuditLog, LogPosition, lost_end};

/// A function that removes or damages the segment at a path.
type Harm = fn(&Path);

const HARMS: [(&str, Harm); 9] = [
    ("removed", |path| fs::remove_file(path).unwrap()),
    ("renamed", |path| {
        fs::rename(path, path.with_extension("old")).unwrap()
    }),
    ("emptied", |path| fs::write(path, b"").unwrap()),
    ("shortened", |path| {
        let bytes = fs::read(path).unwrap();
        fs::write(path, &bytes[..bytes.len() - 1]).unwrap();
    }),
    ("overwritten", |path| {
        fs::write(path, vec![7; fs::read(path).unwrap().len()]).unwrap()
    }),
    ("replaced by another log's", |path| {
        let mut chain = Chain::new([9; 16]);
        let frames = [chain.header(2, 0), chain.append(&record(99)).unwrap()];
        fs::write(path, frames.concat()).unwrap();
    }),
    ("renumbered", |path| {
        fs::rename(path, segment_path(path.parent().unwrap(), 7)).unwrap()
    }),
    ("folder removed", |path| {
        fs::remove_dir_all(path.parent().unwrap()).unwrap()
    }),
    ("folder renamed", |path| {
        let folder = path.parent().unwrap();
        fs::rename(folder, folder.with_extension("old")).unwrap();
    }),
];

/// Returns a log with record 0 in a closed segment, and records 1 and 2 in the open one.
async fn written(bench: &Bench) -> AuditLog {
    append(&bench.open_signed(), 0..1).await;
    let log = bench.open_signed();
    append(&log, 1..3).await;
    log.settle().await.unwrap();
    log.note_end().unwrap();
    log
}

fn breaks_of(bench: &Bench) -> Vec<Break> {
    breaks(&segments(&bench.path()).unwrap()).unwrap()
}

/// Returns the number of the segment after each break that is not accepted.
fn open_breaks(bench: &Bench) -> Vec<u64> {
    let open = unaccepted(&bench.path(), &breaks_of(bench)).unwrap();
    open.iter().map(|found| found.header.segment).collect()
}

/// Requires that the loss is reported until the log is replaced, and that the new log keeps a
/// record that was appended after the loss.
async fn check(bench: &Bench, log: AuditLog, what: &str) {
    assert!(log.status().has_lost_end, "{what}");
    append(&log, 5..6).await;
    log.settle().await.unwrap();
    log.note_end().unwrap();
    drop(log);

    let log = bench.open_signed();
    assert!(log.status().has_lost_end, "{what}");
    let fork = log.fork_of_lost_end().unwrap().unwrap();
    assert_eq!(
        lost_end(&bench.path()).unwrap(),
        Some(fork.reached),
        "{what}"
    );
    log.replace(&Env::system(), fork).unwrap();
    assert!(!log.status().has_lost_end, "{what}");
    log.settle().await.unwrap();
    // The witness, the file that notes the log's end, still names the replaced log.
    drop(log);

    assert_eq!(lost_end(&bench.path()).unwrap(), None, "{what}");
    assert!(!bench.open().status().has_lost_end, "{what}");
    assert_eq!(bench.verify().unwrap().unsigned, 0, "{what}");
    let found = bench.event_ids();
    assert!(found.contains(&event_id(5)), "{what}");
    assert!(!found.contains(&event_id(99)), "{what}");
}

#[tokio::test]
async fn an_open_log_notices_the_loss_of_its_end() {
    for (what, harm) in HARMS {
        for later in [0..0, 3..5] {
            let bench = Bench::new();
            let log = written(&bench).await;
            assert!(!log.leave_displaced_segment());
            harm(&bench.last_segment());
            // Append nothing to an overwritten file. It would again end with the frames that the
            // log wrote, so the overwritten part would count as damage instead of a lost end.
            if what != "overwritten" {
                append(&log, later).await;
            }
            assert!(log.leave_displaced_segment(), "{what}");
            assert!(!log.leave_displaced_segment(), "{what}");
            check(&bench, log, what).await;
        }
    }
}

#[tokio::test]
async fn a_start_notices_the_loss_of_the_end() {
    for (what, harm) in HARMS {
        let bench = Bench::new();
        let end = written(&bench).await.durable_end();
        harm(&bench.last_segment());
        assert_eq!(lost_end(&bench.path()).unwrap(), Some(end), "{what}");
        // This run of the log ends without calling `note_end`.
        drop(bench.open());
        check(&bench, bench.open_signed(), what).await;
    }
}

#[tokio::test]
async fn a_loss_just_before_the_next_segment_is_noticed() {
    let bench = Bench::new();
    let log = written(&bench).await;
    fs::remove_file(bench.last_segment()).unwrap();
    log.begin_segment();
    check(&bench, log, "removed").await;
}

#[tokio::test]
async fn no_record_is_acknowledged_until_a_new_segment_exists() {
    let bench = Bench::new();
    let log = written(&bench).await;
    fs::remove_dir_all(bench.path()).unwrap();
    fs::write(bench.path(), b"not a folder").unwrap();
    assert!(log.leave_displaced_segment());
    assert!(log.append(record(3), Durability::Written).await.is_err());
    fs::remove_file(bench.path()).unwrap();
    assert!(log.leave_displaced_segment());
    check(&bench, log, "blocked").await;
}

#[tokio::test]
async fn a_complete_copy_in_place_of_the_open_segment_loses_nothing() {
    let bench = Bench::new();
    let log = written(&bench).await;
    let (path, copy) = (bench.last_segment(), bench.path().join("copy"));
    fs::copy(&path, &copy).unwrap();
    fs::rename(copy, path).unwrap();
    assert!(log.leave_displaced_segment());
    append(&log, 3..4).await;
    assert!(!log.status().has_lost_end);
    assert_eq!(bench.event_ids(), [0, 1, 2, 3].map(event_id));
}

#[tokio::test]
async fn an_outdated_witness_and_a_torn_tail_are_no_loss() {
    let bench = Bench::new();
    let log = written(&bench).await;
    append(&log, 3..4).await;
    drop(log);
    let last = OpenOptions::new().append(true).open(bench.last_segment());
    last.unwrap().write_all(&[0, 0, 1]).unwrap();
    fs::write(segment_path(&bench.path(), 3), b"").unwrap();
    let log = bench.open();
    assert!(!log.status().has_lost_end);
    assert!(breaks_of(&bench).is_empty());
    drop(log);

    // As if an earlier release, which does not update the witness, had pruned the segment that the
    // witness names.
    for number in 1..=3 {
        fs::remove_file(segment_path(&bench.path(), number)).unwrap();
    }
    assert!(!bench.open().status().has_lost_end);
}

#[tokio::test]
async fn a_folder_that_returns_before_the_next_record_has_lost_nothing() {
    let bench = Bench::new();
    let log = written(&bench).await;
    let aside = bench.path().with_extension("old");
    fs::rename(bench.path(), &aside).unwrap();
    fs::write(bench.path(), b"not a folder").unwrap();
    assert!(log.leave_displaced_segment());
    assert!(log.status().has_lost_end);
    fs::remove_file(bench.path()).unwrap();
    fs::rename(aside, bench.path()).unwrap();
    log.leave_displaced_segment();
    append(&log, 3..4).await;
    let status = log.status();
    assert!(!status.has_lost_end && !status.needs_segment);
    assert_eq!(bench.event_ids(), [0, 1, 2, 3].map(event_id));
}

#[tokio::test]
async fn a_missing_closed_segment_is_a_break_until_it_is_accepted() {
    for (what, harm) in &HARMS[..5] {
        for number in [1, 2] {
            let bench = Bench::new();
            written(&bench).await.begin_segment();
            harm(&segment_path(&bench.path(), number));
            assert_eq!(open_breaks(&bench), [number + 1], "{what}");
            accept(&bench.path(), &breaks_of(&bench)).unwrap();
            assert!(open_breaks(&bench).is_empty(), "{what}");
            let since = continuous_since(&segments(&bench.path()).unwrap());
            assert!(since.unwrap().is_some(), "{what}");
        }
    }
}

#[tokio::test]
async fn an_accepted_break_hides_neither_an_earlier_one_nor_its_own_growth() {
    let bench = Bench::new();
    let log = written(&bench).await;
    for _ in 3..=7 {
        log.begin_segment();
    }
    for (removed, open) in [(6, 7), (2, 3), (5, 7)] {
        fs::remove_file(segment_path(&bench.path(), removed)).unwrap();
        assert_eq!(open_breaks(&bench), [open], "{removed}");
        accept(&bench.path(), &breaks_of(&bench)).unwrap();
    }
    let stored = fs::read(bench.path().join("accepted-gaps")).unwrap();
    assert!(hex::encode(&stored).starts_with("82828204"));
}

#[tokio::test]
async fn a_torn_tail_of_any_length_is_no_break() {
    let bench = Bench::new();
    let log = written(&bench).await;
    let path = bench.last_segment();
    log.begin_segment();
    let intact = fs::read(&path).unwrap();
    for length in (65_520..65_540).chain([1, 200_000]) {
        fs::write(&path, [intact.clone(), vec![0; length]].concat()).unwrap();
        assert!(breaks_of(&bench).is_empty(), "{length}");
    }
}

#[test]
fn the_witness_has_fixed_bytes_and_any_change_invalidates_it() {
    let end = |segment, offset, sequence| {
        let chain = Chain::resume([1; 16], sequence, [2; 32]);
        End::of(&chain, LogPosition { segment, offset })
    };
    let witness = Witness {
        end: end(3, 4, 5),
        lost: None,
    };
    let bytes = witness.to_bytes().unwrap();
    let content = format!("01818450{}820304055820{}", "01".repeat(16), "02".repeat(32));
    assert_eq!(hex::encode(&bytes[..224]), format!("{content:0<448}"));
    assert_eq!(Witness::from_bytes(&bytes), Some(witness));
    for index in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[index] ^= 1;
        assert_eq!(Witness::from_bytes(&damaged), None, "{index}");
        assert_eq!(Witness::from_bytes(&bytes[..index]), None, "{index}");
    }
    let longest = end(u64::MAX, u64::MAX, u64::MAX);
    let witness = Witness {
        end: longest,
        lost: Some(longest),
    };
    assert_eq!(
        Witness::from_bytes(&witness.to_bytes().unwrap()),
        Some(witness)
    );
}
