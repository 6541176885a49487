use std::fs;
use std::path::{Path, PathBuf};

use strongroom_audit::{Chain, LogReader};
use strongroom_base::hex;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::storage::records::{Millis, Record};
use tempfile::TempDir;

use super::ending::{self, Ending, SIGN_OFF, SIGN_ON};
use super::files::{self, Copies, Extent, Next, Tail};
use super::registry::{Continuity, Coverage, Log, Registry};
use crate::workbench::Bench;

fn at(segment: u64, offset: u64) -> LogPosition {
    LogPosition { segment, offset }
}

/// Writes the segments 1 and 3, each longer than a chunk. Returns their extent and a copy's folder.
fn write_log(filler: u8) -> (TempDir, Extent, PathBuf) {
    let (log, mut chain) = (tempfile::tempdir().unwrap(), Chain::new([7; 16]));
    let mut end = LogPosition::default();
    for segment in [1, 3] {
        let mut bytes = chain.header(segment, 0);
        for _ in 0..12 {
            bytes.extend(
                chain
                    .append(&[vec![1], vec![filler; 100_000]].concat())
                    .unwrap(),
            );
        }
        end = at(segment, bytes.len() as u64);
        fs::write(segment_path(log.path(), segment), bytes).unwrap();
    }
    let copy = log.path().join("copies/other");
    (
        log,
        Extent {
            first: 1,
            end,
            ..Extent::default()
        },
        copy,
    )
}

fn contents(folder: &Path) -> Vec<(u64, Vec<u8>)> {
    let listed = files::list(folder).unwrap().into_iter();
    listed
        .map(|(number, path)| (number, fs::read(path).unwrap()))
        .collect()
}

/// Sends every chunk twice to a node that has just started.
fn send(log: &Path, extent: Extent, copy: &Path) -> Tail {
    let copies = Copies::default();
    let mut tail = copies.tail(copy).unwrap();
    while let Next::Chunk(chunk) = files::next(log, extent, &tail).unwrap() {
        tail = copies.append(copy, &chunk).unwrap();
        assert_eq!(copies.append(copy, &chunk).unwrap(), tail);
        let (_, last) = contents(copy).pop().unwrap();
        assert!(LogReader::new(last.as_slice()).all(|frame| frame.is_ok()));
    }
    tail
}

#[test]
fn readers_see_a_copy_without_the_branch_that_will_be_set_aside() {
    let ((log, extent, _), (other, ..)) = (write_log(5), write_log(6));
    let stray = files::tail_at(log.path(), extent.end).unwrap();
    let kept = |folder: &Path, first| {
        let listed = files::list_kept(folder, first, Some(&stray)).unwrap();
        Vec::from_iter(listed.into_iter().map(|(number, _)| number))
    };
    assert_eq!(kept(log.path(), 1), [1]);
    assert_eq!(kept(other.path(), 1), [1, 3]);
    assert_eq!(kept(other.path(), 2), [3]);
    Copies::default().set_aside(log.path(), &stray).unwrap();
    assert_eq!(kept(log.path(), 1), [1]);
}

#[test]
fn a_copy_has_the_bytes_of_its_log_whatever_a_crash_left() {
    let (log, extent, copy) = write_log(5);
    assert_eq!(send(log.path(), extent, &copy).end, extent.end);
    let crashes: [fn(&mut Vec<u8>); 3] = [
        Vec::clear,
        |bytes| bytes.truncate(500_001),
        |bytes| bytes[900_000..901_000].fill(0),
    ];
    for crash in crashes {
        let (_, mut bytes) = contents(&copy).pop().unwrap();
        crash(&mut bytes);
        fs::write(segment_path(&copy, 3), bytes).unwrap();
        send(log.path(), extent, &copy);
        assert!(contents(&copy) == contents(log.path()));
    }
}

#[test]
fn another_history_of_the_log_does_not_continue_a_copy() {
    let ((log, extent, copy), (other, ..)) = (write_log(5), write_log(6));
    let tail = send(log.path(), extent, &copy);
    assert_eq!(
        files::next(other.path(), extent, &tail).unwrap(),
        Next::Diverged
    );
}

#[test]
fn a_missing_or_short_copy_has_a_shortfall() {
    for (coverage, extent, is_short) in [
        (Coverage::Copied, Some((2, at(4, 100))), false),
        (Coverage::Copied, Some((1, at(5, 0))), false),
        (Coverage::Copied, Some((2, at(4, 99))), true),
        (Coverage::Copied, Some((3, at(4, 100))), true),
        (Coverage::Copied, None, true),
        (Coverage::Uncopied, Some((2, at(4, 100))), true),
        (Coverage::Diverged, Some((2, at(4, 100))), true),
    ] {
        let log = Log {
            coverage,
            first: 2,
            end: at(4, 100),
            ..Log::default()
        };
        let extent = extent.map(|(first, end)| Extent {
            first,
            end,
            ..Extent::default()
        });
        assert_eq!(
            log.shortfall(extent).is_some(),
            is_short,
            "{coverage:?} {extent:?}"
        );
    }
}

#[tokio::test]
async fn a_sign_off_lasts_until_the_next_sign_on_or_segment() {
    let (bench, copies) = (Bench::new().await, Copies::default());
    let read = || {
        copies
            .extent(bench.core.audit.folder())
            .unwrap()
            .unwrap()
            .ending
    };
    let time = Some(bench.core.env.clock.now().into());
    for (operation, is_signed_off) in [
        ("RemoveNode", false),
        (SIGN_OFF, true),
        ("RemoveNode", true),
        (SIGN_ON, false),
        (SIGN_OFF, true),
    ] {
        ending::mark(&bench.core, operation).await;
        assert_eq!(
            read(),
            Ending {
                is_signed_off,
                time
            },
            "{operation}"
        );
    }
    bench.core.audit.begin_segment();
    assert!(!read().is_signed_off);
}

#[test]
fn a_gap_at_the_end_hides_no_earlier_events() {
    let log = Log {
        coverage: Coverage::Copied,
        first: 2,
        end: at(4, 100),
        ended: Some(Millis(90)),
        ..Log::default()
    };
    for (first, offset, is_signed_off, hides) in [
        (2, 100, true, [false, false]),
        (2, 100, false, [false, true]),
        (2, 99, true, [false, true]),
        (3, 100, true, [true, true]),
    ] {
        let ending = Ending {
            is_signed_off,
            time: Some(Millis(50)),
        };
        let extent = Some(Extent {
            first,
            end: at(4, offset),
            is_damaged: false,
            ending,
        });
        assert_eq!(
            [49, 50].map(|time| log.may_hide_events(extent, Millis(time))),
            hides,
            "{extent:?}"
        );
        assert_eq!(log.shortfall(extent).is_some(), hides[1], "{extent:?}");
    }
}

#[test]
fn a_skipped_number_is_not_a_missing_segment() {
    let ((log, ..), (other, ..)) = (write_log(5), write_log(6));
    let first = || files::last_run(&files::list(log.path()).unwrap()).unwrap();
    assert_eq!(first(), 1);
    fs::copy(segment_path(other.path(), 3), segment_path(log.path(), 3)).unwrap();
    assert_eq!(first(), 3);
}

#[test]
fn an_acceptance_covers_no_later_loss() {
    let short = Extent {
        first: 1,
        end: at(4, 50),
        ..Extent::default()
    };
    let log = Log {
        accepted: Some(short),
        ..Log::default()
    };
    assert!(log.accepts(Some(short)) && !log.accepts(None));
    for worse in [
        Extent { first: 2, ..short },
        Extent {
            end: at(4, 49),
            ..short
        },
        Extent {
            is_damaged: true,
            ..short
        },
    ] {
        assert!(!log.accepts(Some(worse)), "{worse:?}");
    }
}

#[test]
fn a_restore_breaks_the_history_if_any_copy_was_behind() {
    let restore = Millis(50);
    let archived = Continuity {
        restore,
        lost_before: None,
    };
    let mut registry = Registry::default();
    for (log, is_behind, lost_before) in [
        (1, false, None),
        (1, true, Some(restore)),
        (2, true, Some(restore)),
        (1, false, Some(restore)),
        (2, false, None),
    ] {
        registry.set_unarchived([log; 16], is_behind);
        let mut restored = Registry::from_bytes(&registry.to_bytes()).unwrap();
        assert_eq!(restored.is_unarchived([log; 16]), is_behind);
        restored.continuity = restored.continuity_after(restore, Some(archived), true);
        let found = restored.lost_before(Some(restore.into()));
        assert_eq!(found.map(Millis::from), lost_before, "{log} {is_behind}");
    }
    assert_eq!(registry.continuity_after(restore, None, false), None);
    let without_logs = registry.continuity_after(restore, None, true).unwrap();
    assert_eq!(without_logs.lost_before, Some(restore));
}

#[test]
fn the_list_of_logs_has_fixed_bytes() {
    let log = Log {
        id: [1; 16],
        name: "a".to_owned(),
        history: [2; 16],
        node: 3,
        coverage: Coverage::Copied,
        first: 4,
        end: at(5, 6),
        ended: Some(Millis(7)),
        delivered: Some(at(8, 9)),
        accepted: Some(Extent {
            first: 1,
            end: at(2, 3),
            is_damaged: true,
            ending: Ending {
                is_signed_off: false,
                time: Some(Millis(10)),
            },
        }),
        ..Log::default()
    };
    let registry = Registry {
        logs: vec![log],
        ..Registry::default()
    };
    let (id, history) = ("01".repeat(16), "02".repeat(16));
    let expected = format!("0181818a50{id}616150{history}030104820506078208098401820203f582f40a");
    assert_eq!(hex::encode(&registry.to_bytes()), expected);
    assert_eq!(
        Registry::from_bytes(&registry.to_bytes()).unwrap(),
        registry
    );
}
