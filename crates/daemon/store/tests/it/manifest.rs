//! Tests of the manifest, the list of rows that a cleanly closed store leaves for its next start.
//! They also change the manifest or the rows while the store is closed, which the survey (a
//! background scan of all rows) must detect.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::yield_now;
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_store::{
    COMMIT_WRITES_MAX, Engine, Entry, Expect, Health, Root, Sqlite, SqliteOptions, StoreError,
    Write,
};
use tempfile::TempDir;

use crate::anchor::{
    KEY, attach_anchor, attach_with_saved_statement, change_index, file, root, value,
};
use crate::scratch::{commit, must, put, scratch, try_open};

/// The deadline for an alarm that the test expects.
const LONG: Duration = Duration::from_secs(60);
const KEYS: [&[u8]; 4] = [b"p 1", b"p 2", b"q 1", b"q 2"];

fn manifest(folder: &Path) -> PathBuf {
    folder.join("store.manifest")
}

fn open(folder: &Path) -> Sqlite {
    let options = SqliteOptions {
        manifest_rows_min: 1,
        ..SqliteOptions::default()
    };
    try_open(folder, options).unwrap()
}

fn one_more() -> [Write; 1] {
    [put(b"p 3", Expect::Absent, &value(1))]
}

/// A store that was closed with [`KEYS`] in it, and its root.
fn closed() -> (TempDir, Root) {
    let folder = scratch();
    let store = open(folder.path());
    attach_anchor(&store);
    for key in KEYS {
        must(&store, [put(key, Expect::Absent, &value(1))]);
    }
    must(&store, [put(b"p 1", Expect::At(1), &value(2))]);
    let root = root(&store);
    drop(store);
    assert!(manifest(folder.path()).exists());
    (folder, root)
}

fn wait_for_survey(store: &dyn Engine) {
    while !store.health().surveyed {
        yield_now();
    }
}

#[test]
fn a_store_opens_from_its_manifest_before_its_rows_are_scanned() {
    let (folder, before) = closed();
    let store = open(folder.path());
    let measured = store.measure(&Secret::new(KEY)).unwrap();
    assert_eq!((measured.root, measured.rows), (before, 4));
    // The manifest is deleted when it is used, so if this run crashes, the next start reads all
    // rows.
    assert!(!manifest(folder.path()).exists());
    let one = store.get(b"p 1");
    let expected = Entry {
        version: 2,
        value: value(2),
    };
    assert_eq!(one, Ok(Some(expected)));
    assert_eq!(store.get(b"p 3"), Ok(None));
    assert_eq!(store.scan(b"q", None, 9).unwrap().entries.len(), 2);
    attach_anchor(&store);
    must(&store, one_more());
    wait_for_survey(&store);
    assert_eq!(store.health(), Health::SOUND);
    let moved = root(&store);
    drop(store);
    assert!(manifest(folder.path()).exists());
    assert_eq!(root(&open(folder.path())), moved);
}

/// A caller that never calls `measure` supplies no key for the manifest. The engine must still
/// work.
#[test]
fn a_store_that_is_never_measured_scans_its_rows() {
    let (folder, _) = closed();
    let store = open(folder.path());
    assert_eq!(store.get(b"p 3"), Ok(None));
    assert_eq!(store.health(), Health::SOUND);
    drop(store);
    assert_eq!(
        open(folder.path())
            .scan(b"", None, 9)
            .unwrap()
            .entries
            .len(),
        4
    );
}

/// A damaged manifest only costs the time to read the rows.
#[test]
fn a_manifest_that_is_not_authentic_is_ignored() {
    let (folder, before) = closed();
    let (path, genuine) = (
        manifest(folder.path()),
        fs::read(manifest(folder.path())).unwrap(),
    );
    let mut others = vec![Vec::new(), genuine[..genuine.len() - 1].to_vec()];
    for at in 0..genuine.len() {
        let mut flipped = genuine.clone();
        flipped[at] ^= 1;
        others.push(flipped);
    }
    for other in others {
        fs::write(&path, &other).unwrap();
        let store = open(folder.path());
        assert_eq!(root(&store), before);
        attach_with_saved_statement(&store).unwrap();
        assert_eq!(store.health(), Health::SOUND);
        drop(store);
    }
    fs::write(&path, genuine).unwrap();
    let store = open(folder.path());
    assert_ne!(store.measure(&Secret::new([4; 32])).unwrap().root, before);
}

/// A copy of a used manifest must not let a later start skip reading the rows.
#[test]
fn a_manifest_is_valid_for_only_one_start() {
    let (folder, _) = closed();
    let copied = fs::read(manifest(folder.path())).unwrap();
    let store = open(folder.path());
    attach_with_saved_statement(&store).unwrap();
    drop(store);
    fs::write(manifest(folder.path()), copied).unwrap();
    let store = open(folder.path());
    // The manifest belongs to an earlier statement of the store, so opening the store removes it.
    assert!(!manifest(folder.path()).exists());
    assert_eq!(store.health(), Health::SOUND);
}

/// An older manifest describes rows that have changed since.
#[test]
fn an_outdated_manifest_is_ignored() {
    let (folder, _) = closed();
    let old = fs::read(manifest(folder.path())).unwrap();
    let store = open(folder.path());
    attach_anchor(&store);
    must(&store, one_more());
    let after = root(&store);
    drop(store);
    fs::write(manifest(folder.path()), old).unwrap();
    let store = open(folder.path());
    assert_eq!(store.health(), Health::SOUND);
    assert_eq!(root(&store), after);
}

fn check_alarm(folder: &Path, before: Root, change: &str) {
    let store = open(folder);
    let alarm = store.alarm();
    assert_eq!(root(&store), before, "{change}");
    attach_with_saved_statement(&store).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build();
    let rung = async { tokio::time::timeout(LONG, alarm.notified()).await };
    runtime.unwrap().block_on(rung).expect(change);
    // Changes are refused, because the next change would obtain a genuine statement for the altered
    // rows.
    let refused = commit(&store, one_more());
    assert!(
        matches!(refused, Err(StoreError::Unanchored | StoreError::Damaged)),
        "{change}"
    );
    // Reads fail too, until the store has been compared with its anchor and attached again.
    let shows = root(&store) != before;
    assert_eq!(store.get(b"q 2"), Err(StoreError::Damaged), "{change}");
    attach_with_saved_statement(&store).unwrap();
    assert!(shows || !store.health().absence_proved, "{change}");
}

/// A start that reads all rows detects each of these changes at once. A start that relies on the
/// manifest must detect them soon afterwards.
#[test]
fn a_store_that_was_changed_while_closed_raises_the_alarm() {
    for change in [
        "UPDATE kv SET version = 1 WHERE key = x'702031'",
        "UPDATE kv SET value = zeroblob(60) WHERE key = x'702031'",
        "DELETE FROM kv WHERE key = x'702031'",
        "INSERT INTO kv VALUES(x'64', 1, zeroblob(60))",
        "UPDATE kv SET key = x'64' WHERE key = x'702031'",
    ] {
        let (folder, before) = closed();
        file(folder.path()).execute(change, []).unwrap();
        check_alarm(folder.path(), before, change);
    }
    for change in ["a key less", "out of order"] {
        let (folder, before) = closed();
        change_index(folder.path(), b"q 1", |page| match change {
            "a key less" => page[4] -= 1,
            _ => page[8..14].rotate_right(2),
        });
        check_alarm(folder.path(), before, change);
    }
}

/// Changes must not wait for a survey, and the log must not grow without limit while a survey
/// blocks checkpoints.
#[test]
fn a_survey_that_blocks_checkpoints_is_restarted() {
    const ROWS: usize = 20_000;
    let folder = scratch();
    let options = SqliteOptions {
        manifest_rows_min: 1,
        surveyed_pages_max: 1,
        ..SqliteOptions::default()
    };
    let store = try_open(folder.path(), options).unwrap();
    attach_anchor(&store);
    let keys: Vec<_> = (0..ROWS).map(|number| number.to_be_bytes()).collect();
    for keys in keys.chunks(COMMIT_WRITES_MAX) {
        let rows = keys.iter().map(|key| put(key, Expect::Absent, &value(1)));
        must(&store, rows.collect::<Vec<_>>());
    }
    drop(store);
    let store = try_open(folder.path(), options).unwrap();
    attach_anchor(&store);
    assert!(!store.health().surveyed);
    for version in 1.. {
        must(&store, [put(&keys[0], Expect::At(version), &value(2))]);
        if store.health().surveyed {
            break;
        }
    }
    assert_eq!(store.health(), Health::SOUND);
}

#[test]
fn a_small_store_writes_no_manifest() {
    let (folder, _) = closed();
    let store = try_open(folder.path(), SqliteOptions::default()).unwrap();
    attach_anchor(&store);
    wait_for_survey(&store);
    drop(store);
    assert!(!manifest(folder.path()).exists());
}
