//! A store that is copied while it is in use, made again of its rows, and the folder that takes it.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_store::{
    Engine, Expect, Folder, FolderDraft, FolderError, Inventory, Kind, Row, Snapshot, StoreError,
    make_store,
};

use crate::anchor::{attach_anchor, file, root, value};
use crate::scratch::{delete, must, open, put, scratch};

/// Why a copy failed.
#[derive(Debug)]
enum Uncopied {
    Store(StoreError),
    File,
}

impl From<StoreError> for Uncopied {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl From<io::Error> for Uncopied {
    fn from(_: io::Error) -> Self {
        Self::File
    }
}

/// Makes a data folder at `to` with the store of `from` as it is now, and `meanwhile` happens after that.
fn copy(from: &Path, to: &Path, meanwhile: impl FnOnce()) -> Result<Inventory, Uncopied> {
    let snapshot = Snapshot::take(from).unwrap();
    meanwhile();
    let draft = FolderDraft::begin(to).unwrap();
    make_store(draft.content(), snapshot.inventory(), |put| {
        snapshot.read(|row| Ok::<_, Uncopied>(put(row)?))
    })?;
    draft.finish(Kind::Dev).unwrap();
    Ok(snapshot.inventory().clone())
}

#[test]
fn a_store_in_use_is_copied_as_it_was_at_one_moment() {
    let (parent, folder) = (scratch(), scratch());
    let (store, to) = (open(folder.path()), parent.path().join("copy"));
    attach_anchor(&store);
    for key in 0..500_u64 {
        must(&store, [put(&key.to_be_bytes(), Expect::Absent, &value(1))]);
    }
    must(&store, [put(&[0; 8], Expect::At(1), b"")]);
    must(&store, [delete(&7_u64.to_be_bytes(), Expect::At(1))]);
    let before = root(&store);
    let inventory = copy(folder.path(), &to, || {
        must(&store, [put(&[0; 8], Expect::At(2), &value(3))]);
        must(&store, [put(b"later", Expect::Absent, &value(1))]);
    });
    assert_eq!(inventory.unwrap().rows, 499);

    let copied = open(&to);
    // The root stands for every key, version and value.
    assert_eq!(root(&copied), before);
    assert!(copied.health().absence_proved && copied.health().writable);
    assert_eq!(copied.get(b"later"), Ok(None));
    attach_anchor(&copied);
    must(&copied, [put(b"new", Expect::Absent, &value(1))]);
    drop(copied);
    assert!(open(&to).get(b"new").unwrap().is_some());
}

/// Its log is not in its file yet, and nobody has it open.
#[test]
fn a_store_that_was_left_by_a_crash_is_copied_whole() {
    let (parent, folder) = (scratch(), scratch());
    let store = open(folder.path());
    must(&store, [put(b"k", Expect::Absent, b"v")]);
    let left = parent.path().join("left");
    fs::create_dir(&left).unwrap();
    for name in ["store.db", "store.db-wal", "store.mark", "format"] {
        fs::copy(folder.path().join(name), left.join(name)).unwrap();
    }
    let to = parent.path().join("copy");
    copy(&left, &to, || {}).unwrap();
    assert_eq!(open(&to).get(b"k").unwrap().unwrap().value, b"v");
}

#[test]
fn whoever_writes_does_not_wait_for_a_copy() {
    let folder = scratch();
    let store = open(folder.path());
    must(&store, [put(b"k", Expect::Absent, &value(1))]);
    let snapshot = Snapshot::take(folder.path()).unwrap();
    // Enough to have the log moved into the file several times.
    for version in 1..3000 {
        must(&store, [put(b"k", Expect::At(version), &value(2))]);
    }
    let seen = AtomicBool::new(false);
    let read = snapshot.read(|row: Row<'_>| {
        seen.store(row.version == 1 && row.value == value(1), Ordering::Relaxed);
        Ok::<_, StoreError>(())
    });
    assert!(read.is_ok() && seen.into_inner());
    // Nor does a store that is closed beside it lose what it could not move into its file.
    drop(store);
    let store = open(folder.path());
    assert_eq!(store.get(b"k").unwrap().unwrap().version, 3000);
    drop(snapshot);
}

#[test]
fn a_store_without_all_of_its_rows_is_not_copied() {
    for change in [
        "DELETE FROM kv WHERE key = x'6b31'",
        "UPDATE kv SET key = x'6b33' WHERE key = x'6b31'",
        "UPDATE kv SET version = 0 WHERE key = x'6b31'",
    ] {
        let (parent, folder) = (scratch(), scratch());
        let store = open(folder.path());
        must(&store, [put(b"k1", Expect::Absent, b"v")]);
        must(&store, [put(b"k2", Expect::Absent, b"v")]);
        drop(store);
        file(folder.path()).execute(change, []).unwrap();
        let to = parent.path().join("copy");
        let copied = copy(folder.path(), &to, || {});
        assert!(
            matches!(copied, Err(Uncopied::Store(StoreError::Damaged))),
            "{change}"
        );
        assert!(!to.exists(), "{change}");
    }
}

#[test]
fn a_folder_is_filled_whole_or_left_as_it_was() {
    let parent = scratch();
    let path = parent.path().join("data");
    let names = || {
        let entries = fs::read_dir(&path).unwrap();
        let mut names: Vec<_> = entries.map(|one| one.unwrap().file_name()).collect();
        names.sort();
        names
    };
    let draft = FolderDraft::begin(&path).unwrap();
    fs::write(draft.content().join("file"), "x").unwrap();
    // Nobody takes it for a data folder, nor has it meanwhile.
    assert!(matches!(
        Folder::open(&path, Kind::Server),
        Err(FolderError::NoFormat)
    ));
    assert!(matches!(FolderDraft::begin(&path), Err(FolderError::InUse)));
    drop(draft);
    assert!(!path.exists());

    // One that was there stays, and what a killed process left in it is in nobody's way.
    fs::create_dir_all(path.join("content.new/audit")).unwrap();
    drop(FolderDraft::begin(&path).unwrap());
    assert_eq!(names().len(), 0);
    let draft = FolderDraft::begin(&path).unwrap();
    fs::create_dir(draft.content().join("audit")).unwrap();
    draft.finish(Kind::Server).unwrap();
    assert_eq!(names(), ["audit", "format", "lock"]);
    Folder::open(&path, Kind::Server).unwrap();
    assert!(matches!(
        FolderDraft::begin(&path),
        Err(FolderError::NotEmpty)
    ));
}

#[test]
fn a_folder_is_checked_beside_whoever_uses_it() {
    let parent = scratch();
    let path = parent.path().join("data");
    assert!(matches!(
        Folder::check(&path, Kind::Server),
        Err(FolderError::Missing)
    ));
    let _used = Folder::create(&path, Kind::Server).unwrap();
    Folder::check(&path, Kind::Server).unwrap();
    assert!(matches!(
        Folder::check(&path, Kind::Dev),
        Err(FolderError::OtherKind { .. })
    ));
}
