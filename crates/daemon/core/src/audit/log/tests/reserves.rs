//! The reserve is disk space that is preallocated beyond the end of the open segment. These tests
//! check only the allocation; the tests of the whole program fill real disks.

use std::fs::{self, File};
use std::path::Path;

use super::super::space::held_bytes;
use super::super::{ReserveState, segments};
use super::{Bench, RESERVE_BYTES, append};

fn held(path: &Path) -> u64 {
    held_bytes(&File::open(path).unwrap())
}

/// Checks that the last segment and the file `next` hold the reserve, and that no closed segment
/// holds any of it.
fn check(bench: &Bench) {
    let mut all = segments(&bench.path()).unwrap();
    let (_, open) = all.pop().unwrap();
    let next = held(&bench.path().join("next"));
    assert!(next > 0 && held(&open) + next >= RESERVE_BYTES);
    for (number, closed) in all {
        assert!(held(&closed) < next, "{number}");
    }
}

#[tokio::test]
async fn the_reserve_follows_the_end_of_the_log_and_outlasts_the_process() {
    let bench = Bench::new();
    for start in 0..2 {
        let log = bench.open_signed();
        check(&bench);
        append(&log, start * 3000..start * 3000 + 3000).await;
        assert!(bench.last_segment().metadata().unwrap().len() > RESERVE_BYTES / 2);
        check(&bench);
        log.begin_segment();
        assert_eq!(log.status().reserve, ReserveState::Whole);
        drop(log);
        check(&bench);
    }
    assert_eq!(bench.verify().unwrap().records, 6000);
}

#[test]
fn a_start_removes_the_reserve_files_of_earlier_versions() {
    let bench = Bench::new();
    drop(bench.open());
    let former = ["reserve", "pruning-reserve"].map(|name| bench.path().join(name));
    for path in &former {
        fs::write(path, [0; 4096]).unwrap();
    }
    drop(bench.open());
    assert!(!former.iter().any(|path| path.exists()));
}

#[tokio::test]
async fn a_next_segment_that_has_content_or_another_name_is_not_used() {
    let bench = Bench::new();
    let log = bench.open_signed();
    let (next, other) = (bench.path().join("next"), bench.folder.path().join("other"));
    fs::write(&next, b"foreign").unwrap();
    log.begin_segment();
    fs::hard_link(&next, &other).unwrap();
    log.begin_segment();
    append(&log, 0..1).await;
    log.settle().await.unwrap();
    assert_eq!(fs::read(other).unwrap(), b"");
    assert_eq!(bench.verify().unwrap().segments, 3);
    check(&bench);
}
