//! Files that are replaced, created and removed as a whole.

use std::fs;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_store::{remove_file, replace_file, replace_file_with};

use crate::scratch::scratch;

/// Checks that `folder` holds one private file, and no draft.
fn check(folder: &Path, content: &str) {
    let file = folder.join("file");
    assert_eq!(fs::read_to_string(&file).unwrap(), content);
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
    assert_eq!(fs::read_dir(folder).unwrap().count(), 1);
}

#[test]
fn a_failed_write_leaves_the_old_file_and_no_draft() {
    let folder = scratch();
    replace_file(folder.path(), "file", b"old").unwrap();
    let failed = replace_file_with(folder.path(), "file", |file| {
        file.write_all(b"half")?;
        Err(ErrorKind::StorageFull.into())
    });
    assert_eq!(failed.unwrap_err().kind(), ErrorKind::StorageFull);
    check(folder.path(), "old");
}

#[test]
fn creating_keeps_an_existing_file_and_replacing_does_not() {
    let folder = scratch();
    let [first, second, third] = ["first", "second", "third"].map(|content| {
        let mut draft = Draft::beside(&folder.path().join("file"), PRIVATE_MODE).unwrap();
        draft.write_all(content.as_bytes()).unwrap();
        draft
    });
    first.create().unwrap();
    second.replace().unwrap();
    assert_eq!(third.create().unwrap_err().kind(), ErrorKind::AlreadyExists);
    check(folder.path(), "second");
}

#[test]
fn links_are_replaced_and_not_followed() {
    let (folder, other) = (scratch(), scratch());
    replace_file(other.path(), "file", b"other").unwrap();
    for name in ["file", "file.new"] {
        symlink(other.path().join("file"), folder.path().join(name)).unwrap();
    }
    replace_file(folder.path(), "file", b"new").unwrap();
    check(folder.path(), "new");
    check(other.path(), "other");
}

#[test]
fn removal_accepts_a_missing_file_and_refuses_a_path() {
    let folder = scratch();
    replace_file(folder.path(), "file", b"old").unwrap();
    let refused = remove_file(folder.path(), "./file").unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::InvalidInput);
    remove_file(&folder.path().join("missing"), "file").unwrap();
    check(folder.path(), "old");
    for _ in 0..2 {
        remove_file(folder.path(), "file").unwrap();
        assert!(!folder.path().join("file").exists());
    }
}
