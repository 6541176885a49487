//! Tests that a copy of a store stays equal to its original by applying files of changed rows, as a
//! standby does with the journal.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::path::Path;
use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_store::{
    BackupWriter, ChangeLog, Engine, Expect, Folder, Head, Kind, NotReplayed, Replay, Root, Row,
    Snapshot, StoreDraft, StoreError,
};

use crate::anchor::{attach_anchor, root, value};
use crate::scratch::{delete, must, open, put, scratch};

/// Returns a file with the rows of `keys` from the store in `folder`, or with all its rows if
/// `keys` is `None`.
fn rows(folder: &Path, keys: Option<BTreeSet<Vec<u8>>>, root: Root) -> Replay {
    let (snapshot, mut file) = (Snapshot::take(folder).unwrap(), Vec::new());
    let head = Head {
        made: UnixMillis(0),
        program: String::new(),
        store: snapshot.inventory().clone(),
    };
    let mut writer = BackupWriter::begin(&mut file, &head).unwrap();
    writer.link(&mut file, b"link").unwrap();
    let mut add = |row: Row<'_>| writer.row(&mut file, row).map_err(|_| StoreError::Full);
    match &keys {
        Some(keys) => keys
            .iter()
            .for_each(|key| snapshot.read_one(key, &mut add).unwrap()),
        None => snapshot.read(add).unwrap(),
    }
    writer.end_rows(&mut file).unwrap();
    writer.finish(&mut file).unwrap();
    Replay {
        source: Box::new(Cursor::new(file)),
        is_full: keys.is_none(),
        root: root.to_bytes(),
    }
}

#[test]
fn a_copy_takes_exactly_the_changes_of_its_original() {
    let (here, there, log) = (scratch(), scratch(), Arc::new(ChangeLog::default()));
    let (original, copy) = (open(here.path()), open(there.path()));
    original.log_changes(Arc::clone(&log));
    attach_anchor(&original);
    let replay = |keys| {
        copy.replay(rows(here.path(), keys, root(&original)))
            .wait()
            .map(drop)
    };
    must(
        &original,
        [b"a", b"b", b"c"].map(|key| put(key, Expect::Absent, &value(1))),
    );
    must(&copy, [put(b"stale", Expect::Absent, &value(1))]);
    assert_eq!(replay(None), Ok(()));
    let base = root(&copy);
    assert_eq!(base, root(&original));

    must(&original, [put(b"a", Expect::At(1), &value(2))]);
    must(
        &original,
        [
            delete(b"b", Expect::At(1)),
            put(b"d", Expect::Absent, &value(3)),
        ],
    );
    let keys = log.keys_since(&base.to_bytes()).unwrap();
    assert_eq!(keys.len(), 3);
    for omitted in &keys {
        let others = keys.iter().filter(|key| *key != omitted).cloned().collect();
        assert_eq!(replay(Some(others)), Err(StoreError::Damaged));
        assert_eq!(root(&copy), base);
    }
    // After a crash, a standby may apply the same file again, so that must succeed too.
    for _ in 0..2 {
        assert_eq!(replay(Some(keys.clone())), Ok(()));
        assert_eq!(copy.scan(b"", None, 10), original.scan(b"", None, 10));
    }
    let statement = |folder: &Path| {
        Snapshot::take(folder)
            .unwrap()
            .inventory()
            .statement
            .clone()
    };
    assert_eq!(statement(there.path()), statement(here.path()));

    attach_anchor(&copy);
    assert_eq!(replay(None), Err(StoreError::Closed));
}

#[test]
fn a_draft_becomes_a_store_only_with_all_changes_since_a_full_file() {
    let here = scratch();
    let original = open(here.path());
    attach_anchor(&original);
    let file = |keys: &str| {
        let changed = keys.bytes().map(|key| vec![key]).collect();
        rows(
            here.path(),
            (keys != "*").then_some(changed),
            root(&original),
        )
    };
    must(
        &original,
        [b"a", b"b", b"c"].map(|key| put(key, Expect::Absent, &value(1))),
    );
    // Each case is a sequence of files. A file is given as its row keys (one letter each, or `*`
    // for all rows), and whether the copy must accept it.
    let cases: [&[(&str, bool)]; 4] = [
        &[("abdx", true), ("abd", true)],
        &[("*", true)],
        &[("ad", false), ("abd", false)],
        &[("ab", false), ("*", true)],
    ];
    let cases = cases.map(|files| (file("*"), files));
    must(
        &original,
        [
            put(b"a", Expect::At(1), &value(2)),
            delete(b"b", Expect::At(1)),
            put(b"d", Expect::Absent, &value(3)),
        ],
    );
    for (base, files) in cases {
        let there = scratch();
        drop(Folder::create(there.path(), Kind::Dev).unwrap());
        let mut draft = StoreDraft::begin(there.path()).unwrap();
        draft.replay(base).unwrap();
        for (keys, applies) in files {
            let outcome = draft.replay(file(keys));
            assert!(
                matches!(
                    (outcome, applies),
                    (Ok(()), true) | (Err(NotReplayed::Mismatch), false)
                ),
                "{files:?}"
            );
        }
        let &(_, is_complete) = files.last().unwrap();
        assert_eq!(draft.finish().is_ok(), is_complete);
        assert_eq!(there.path().join("store.db").exists(), is_complete);
        if is_complete {
            let copy = open(there.path());
            assert_eq!(copy.scan(b"", None, 10), original.scan(b"", None, 10));
            assert_eq!(root(&copy), root(&original));
        }
    }
}
