//! Tests of a storage engine with its anchor, the protection against rollback. A *statement* is an
//! authenticated record of the store's *root*, which is a digest of all rows.
//!
//! Each transaction obtains one statement, nothing changes without a statement, and an outdated or
//! altered row is never returned as the current row.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use rusqlite::{Connection, params};
use strongroom_base::Secret;
use strongroom_store::{
    Anchor, Commit, Engine, Expect, Memory, Outcome, Root, STATEMENT_BYTES_MAX, SqliteOptions,
    Statement, StoreError, Write,
};

use crate::scratch::{commit, delete, must, open, put, scratch, try_open};

pub(crate) const KEY: [u8; 32] = [3; 32];
/// The sequence of the first statement in every test.
const FIRST: u64 = 10;

/// An anchor that records the calls it receives.
#[derive(Default)]
pub(crate) struct RecordingAnchor(Mutex<Notes>);

#[derive(Default)]
struct Notes {
    /// The arguments of each successful `advance`: the last committed sequence number, and the new
    /// root.
    asked: Vec<(u64, Root)>,
    published: Vec<u64>,
    refusal: Option<StoreError>,
    is_broken: bool,
}

fn statement(sequence: u64) -> Statement {
    let bytes = format!("statement {sequence}").into_bytes();
    Statement { sequence, bytes }
}

impl Anchor for RecordingAnchor {
    fn advance(&self, base: u64, root: &Root) -> Result<Statement, StoreError> {
        let mut notes = self.0.lock().unwrap();
        if let Some(refusal) = notes.refusal {
            return Err(refusal);
        }
        notes.asked.push((base, *root));
        Ok(statement(FIRST + notes.asked.len() as u64))
    }

    fn publish(&self, statement: &Statement) -> io::Result<()> {
        let mut notes = self.0.lock().unwrap();
        if notes.is_broken {
            return Err(io::ErrorKind::StorageFull.into());
        }
        notes.published.push(statement.sequence);
        Ok(())
    }
}

pub(crate) fn root(engine: &dyn Engine) -> Root {
    engine.measure(&Secret::new(KEY)).unwrap().root
}

fn saved_statement(engine: &dyn Engine) -> Option<String> {
    let statement = engine.measure(&Secret::new(KEY)).unwrap().statement?;
    Some(String::from_utf8(statement).unwrap())
}

pub(crate) fn attach_anchor(engine: &dyn Engine) -> Arc<RecordingAnchor> {
    root(engine);
    try_attach_anchor(engine, statement(FIRST)).unwrap()
}

/// Attaches the store to an anchor with the statement that the store already has. A damaged store cannot save any other
/// statement.
pub(crate) fn attach_with_saved_statement(
    engine: &dyn Engine,
) -> Result<Arc<RecordingAnchor>, StoreError> {
    let measured = engine.measure(&Secret::new(KEY)).unwrap();
    let (sequence, bytes) = (FIRST, measured.statement.unwrap());
    try_attach_anchor(engine, Statement { sequence, bytes })
}

fn try_attach_anchor(
    engine: &dyn Engine,
    statement: Statement,
) -> Result<Arc<RecordingAnchor>, StoreError> {
    let anchor = Arc::new(RecordingAnchor::default());
    let attached = engine.attach_anchor(Arc::clone(&anchor) as Arc<dyn Anchor>, statement);
    attached.wait().map(|_| anchor)
}

/// The root of a store with these rows, put there one by one.
fn root_of(rows: &[Write]) -> Root {
    let engine = Memory::new();
    for row in rows {
        must(&engine, [row.clone()]);
    }
    root(&engine)
}

/// Runs `check` on an empty memory engine and on an empty SQLite engine.
fn each(check: impl Fn(&dyn Engine)) {
    check(&Memory::new());
    check(&open(scratch().path()));
}

#[test]
fn the_root_depends_only_on_the_current_rows() {
    each(|engine| {
        assert_eq!(root(engine), Root::default());
        let anchor = attach_anchor(engine);
        must(engine, [put(b"a", Expect::Absent, b"1")]);
        must(
            engine,
            [
                put(b"b", Expect::Absent, b"1"),
                put(b"c", Expect::Absent, b"1"),
            ],
        );
        must(
            engine,
            [put(b"a", Expect::At(1), b"2"), delete(b"b", Expect::At(1))],
        );
        let rows = [
            put(b"c", Expect::Absent, b"1"),
            put(b"a", Expect::Absent, b"0"),
            put(b"a", Expect::At(1), b"2"),
        ];
        assert_eq!(root(engine), root_of(&rows));
        assert_eq!(engine.measure(&Secret::new(KEY)).unwrap().rows, 2);
        must(
            engine,
            [delete(b"a", Expect::At(2)), delete(b"c", Expect::At(1))],
        );
        assert_eq!(root(engine), Root::default());
        assert_eq!(anchor.0.lock().unwrap().asked[0].1, root_of(&rows_of_a()));
    });
}

fn rows_of_a() -> [Write; 1] {
    [put(b"a", Expect::Absent, b"1")]
}

#[test]
fn each_statement_is_based_on_the_previous_one() {
    each(|engine| {
        let anchor = attach_anchor(engine);
        assert_eq!(saved_statement(engine), Some("statement 10".to_owned()));
        must(engine, rows_of_a());
        let conflict = commit(engine, rows_of_a());
        assert!(matches!(conflict, Ok(Outcome::Conflict { .. })));
        must(engine, []);
        must(engine, [put(b"a", Expect::At(1), b"2")]);
        engine.renew_statement().wait().unwrap();
        let notes = anchor.0.lock().unwrap();
        let bases: Vec<_> = notes.asked.iter().map(|(base, _)| *base).collect();
        assert_eq!(bases, [10, 11, 12]);
        assert_eq!(notes.published, [10, 11, 12, 13]);
        assert_eq!(notes.asked[1].1, notes.asked[2].1);
        drop(notes);
        assert_eq!(saved_statement(engine), Some("statement 13".to_owned()));
    });
}

#[test]
fn a_commit_without_a_statement_changes_nothing() {
    each(|engine| {
        must(engine, rows_of_a());
        let before = root(engine);
        // `root` has called `measure`. From then on, the engine refuses commits until an anchor is
        // attached.
        assert_eq!(
            commit(engine, [put(b"a", Expect::At(1), b"2")]),
            Err(StoreError::Unanchored)
        );
        let anchor = attach_anchor(engine);
        for refusal in [StoreError::Unanchored, StoreError::Busy] {
            anchor.0.lock().unwrap().refusal = Some(refusal);
            let writes = [put(b"b", Expect::Absent, b"1"), delete(b"a", Expect::At(1))];
            assert_eq!(commit(engine, writes), Err(refusal));
            assert_eq!(engine.renew_statement().wait(), Err(refusal));
            assert_eq!(engine.get(b"b"), Ok(None));
            assert_eq!(engine.get(b"a").unwrap().unwrap().version, 1);
            assert_eq!(engine.scan(b"", None, 9).unwrap().entries.len(), 1);
        }
        assert_eq!(root(engine), before);
        anchor.0.lock().unwrap().refusal = None;
        must(engine, [put(b"a", Expect::At(1), b"2")]);
        let notes = anchor.0.lock().unwrap();
        assert_eq!(notes.asked.last().unwrap().0, FIRST);
    });
}

#[test]
fn an_engine_that_was_never_measured_cannot_be_anchored() {
    each(|engine| {
        let attach = || try_attach_anchor(engine, statement(FIRST)).map(drop);
        assert_eq!(attach(), Err(StoreError::Unanchored));
        // `saved_statement` calls `measure`, after which an anchor can be attached.
        assert_eq!(saved_statement(engine), None);
        assert_eq!(attach(), Ok(()));
    });
}

fn fail(reason: &str) -> ! {
    panic!("{reason}")
}

#[test]
fn a_statement_that_cannot_be_published_ends_the_process() {
    let folder = scratch();
    let options = SqliteOptions {
        fatal: fail,
        ..SqliteOptions::default()
    };
    let check = |engine: &dyn Engine| {
        let anchor = attach_anchor(engine);
        anchor.0.lock().unwrap().is_broken = true;
        assert_eq!(commit(engine, rows_of_a()), Err(StoreError::Closed));
        assert_eq!(commit(engine, rows_of_a()), Err(StoreError::Closed));
    };
    check(&Memory::new());
    check(&try_open(folder.path(), options).unwrap());
    // A commit that was not acknowledged may still have happened: the store is one statement ahead of the anchor.
    assert_eq!(
        saved_statement(&open(folder.path())),
        Some("statement 11".to_owned())
    );
}

#[test]
fn waiting_commits_share_a_statement() {
    let folder = scratch();
    let store = open(folder.path());
    let anchor = attach_anchor(&store);
    let pending: Vec<_> = (0..500_u64)
        .map(|number| {
            let writes = vec![put(&number.to_be_bytes(), Expect::Absent, b"v")];
            let reads = Vec::new();
            store.commit(Commit { reads, writes })
        })
        .collect();
    for commit in pending {
        assert!(matches!(commit.wait(), Ok(Outcome::Committed { .. })));
    }
    let statements = anchor.0.lock().unwrap().asked.len();
    println!("500 commits, {statements} statements");
    assert!(statements < 250, "{statements}");
    let running = root(&store);
    drop(store);
    assert_eq!(root(&open(folder.path())), running);
}

#[test]
fn a_store_knows_its_root_and_statement_when_it_opens_again() {
    let folder = scratch();
    let store = open(folder.path());
    let _anchor = attach_anchor(&store);
    must(&store, rows_of_a());
    must(&store, [put(b"b", Expect::Absent, b"1")]);
    let before = root(&store);
    drop(store);
    let store = open(folder.path());
    assert_eq!(root(&store), before);
    assert_eq!(saved_statement(&store), Some("statement 12".to_owned()));
}

/// Returns a value as long as an encrypted record, filled with the byte `head`. The store
/// identifies a row's value by its first bytes, so values must differ there.
pub(crate) fn value(head: u8) -> Vec<u8> {
    vec![head; 60]
}

pub(crate) fn file(folder: &Path) -> Connection {
    Connection::open(folder.join("store.db")).unwrap()
}

#[test]
fn a_row_that_is_put_back_under_a_running_store_is_damaged() {
    let changes: &[(&str, &[&str])] = &[
        (
            "UPDATE kv SET version = 1, value = ?1 WHERE key = x'61'",
            &["a"],
        ),
        ("UPDATE kv SET version = 1 WHERE key = x'61'", &["a"]),
        ("UPDATE kv SET value = ?1 WHERE key = x'61'", &["a"]),
        ("DELETE FROM kv WHERE key = x'61'", &["a"]),
        ("INSERT INTO kv VALUES(x'64', 1, ?1)", &["d"]),
    ];
    for (change, harmed) in changes {
        let folder = scratch();
        let store = open(folder.path());
        let anchor = attach_anchor(&store);
        for key in [b"a", b"b", b"c"] {
            must(&store, [put(key, Expect::Absent, &value(1))]);
            must(&store, [put(key, Expect::At(1), &value(2))]);
        }
        let count = anchor.0.lock().unwrap().asked.len();
        let connection = file(folder.path());
        let mut statement = connection.prepare(change).unwrap();
        match statement.parameter_count() {
            0 => statement.execute([]),
            _ => statement.execute(params![value(1)]),
        }
        .unwrap();
        for key in ["a", "b", "c", "d"] {
            let found = store.get(key.as_bytes());
            let is_harmed = harmed.contains(&key);
            assert_eq!(
                found == Err(StoreError::Damaged),
                is_harmed,
                "{change} {key}"
            );
            for expect in [Expect::At(1), Expect::At(2), Expect::Absent] {
                let outcome = commit(&store, [put(key.as_bytes(), expect, &value(3))]);
                let refused = outcome == Err(StoreError::Damaged);
                assert_eq!(refused, is_harmed, "{change} {key}");
            }
        }
        let deleted = change.starts_with("DELETE");
        let scanned = store.scan(b"", None, 9);
        assert_eq!(scanned == Err(StoreError::Damaged), !deleted, "{change}");
        if change.starts_with("UPDATE") {
            let each = store.scan_each(b"", None, 9).unwrap().entries;
            let readable: Vec<_> = each.iter().map(|(_, entry)| entry.is_some()).collect();
            assert_eq!(readable, [false, true, true, true], "{change}");
        }
        assert!(anchor.0.lock().unwrap().asked.len() > count);
    }
}

/// Any change to the rows in the file changes the store's root.
#[test]
fn a_store_that_was_changed_while_closed_has_another_root() {
    let changes = [
        "UPDATE kv SET version = 1 WHERE key = x'61'",
        "UPDATE kv SET value = zeroblob(60) WHERE key = x'61'",
        "DELETE FROM kv WHERE key = x'61'",
        "INSERT INTO kv VALUES(x'64', 1, zeroblob(60))",
        "UPDATE kv SET key = x'64' WHERE key = x'61'",
    ];
    for change in changes {
        let folder = scratch();
        let store = open(folder.path());
        must(&store, [put(b"a", Expect::Absent, &value(1))]);
        must(&store, [put(b"a", Expect::At(1), &value(2))]);
        let before = root(&store);
        drop(store);
        file(folder.path()).execute(change, []).unwrap();
        assert_ne!(root(&open(folder.path())), before, "{change}");
    }
}

/// A row that the index lacks would be missing from scans. The store must notice that, even if the stored count and
/// digest of keys are forged to match the index.
#[test]
fn a_row_that_the_index_leaves_out_is_not_absent() {
    let folder = scratch();
    let store = open(folder.path());
    must(&store, [put(b"key 1", Expect::Absent, &value(1))]);
    let one = file(folder.path());
    let totals: (i64, Vec<u8>) = one
        .query_row("SELECT count, digest FROM meta", [], |row| {
            Ok((row.get(0)?, row.get(1)?))
        })
        .unwrap();
    must(&store, [put(b"key 2", Expect::Absent, &value(2))]);
    drop(store);
    one.execute(
        "UPDATE meta SET count = ?1, digest = ?2",
        params![totals.0, totals.1],
    )
    .unwrap();
    one.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)")
        .unwrap();
    drop(one);
    // The index's one leaf loses its second cell (https://www.sqlite.org/fileformat2.html, §1.6).
    let path = folder.path().join("store.db");
    let mut bytes = fs::read(&path).unwrap();
    let leaf = bytes
        .chunks(4096)
        .position(|page| page[0] == 10 && page.windows(5).any(|at| at == b"key 2"))
        .unwrap();
    assert_eq!(bytes[leaf * 4096 + 4], 2);
    bytes[leaf * 4096 + 4] = 1;
    fs::write(&path, bytes).unwrap();
    let store = open(folder.path());
    assert!(!store.health().absence_proved);
    assert_eq!(store.scan(b"key", None, 9), Err(StoreError::Damaged));
    assert_eq!(store.get(b"key 2"), Err(StoreError::Damaged));
    assert_eq!(store.get(b"key 1").unwrap().unwrap().value, value(1));
}

/// Only a forged statement can be this long. It must not fill memory. Nor may it be passed to the key process, which
/// would refuse it for its length and so keep an operator from accepting the store.
#[test]
fn an_oversized_statement_is_treated_as_missing() {
    for (bytes, expected) in [
        (STATEMENT_BYTES_MAX, true),
        (STATEMENT_BYTES_MAX + 1, false),
    ] {
        let folder = scratch();
        drop(open(folder.path()));
        let query = format!("UPDATE meta SET statement = zeroblob({bytes})");
        file(folder.path()).execute(&query, []).unwrap();
        let store = open(folder.path());
        assert_eq!(saved_statement(&store).is_some(), expected, "{bytes}");
    }
}

/// Applies `change` to the leaf page of the index that contains `text`. The table and the index must each fit in one
/// page. For the page's layout, see https://www.sqlite.org/fileformat2.html, §1.6.
pub(crate) fn change_index(folder: &Path, text: &[u8], change: impl Fn(&mut [u8])) {
    let path = folder.join("store.db");
    let mut bytes = fs::read(&path).unwrap();
    let leaf = bytes
        .chunks_mut(4096)
        .find(|page| page[0] == 10 && page.windows(text.len()).any(|at| at == text));
    change(leaf.unwrap());
    fs::write(&path, bytes).unwrap();
}

/// The index has every key exactly once, but out of order, so a search misses one key. A scan of that key's prefix
/// would silently omit it.
#[test]
fn an_index_out_of_order_proves_no_absence() {
    let folder = scratch();
    let store = open(folder.path());
    let keys = [&b"p 1"[..], b"p 2", b"q 1", b"q 2"];
    for key in keys {
        must(&store, [put(key, Expect::Absent, &value(1))]);
    }
    let before = root(&store);
    drop(store);
    change_index(folder.path(), b"q 1", |page| {
        // The pointers to the cells follow a header of eight bytes.
        page[8..14].rotate_right(2);
    });
    let store = open(folder.path());
    assert_eq!(root(&store), before);
    assert!(!store.health().absence_proved);
    assert_eq!(store.scan(b"q", None, 9), Err(StoreError::Damaged));
}

/// If the table cannot be read to its end, it cannot show which rows the index lacks. The store must then not conclude
/// that the index is complete.
#[test]
fn a_table_that_ends_in_damage_proves_no_absence() {
    let folder = scratch();
    let store = open(folder.path());
    for key in [&b"key 1"[..], b"key 2"] {
        must(&store, [put(key, Expect::Absent, &value(1))]);
    }
    drop(store);
    let one = file(folder.path());
    let root: i64 = one
        .query_row(
            "SELECT rootpage FROM sqlite_schema WHERE name = 'kv'",
            [],
            |row| row.get(0),
        )
        .unwrap();
    drop(one);
    change_index(folder.path(), b"key 2", |page| page[4] = 1);
    let path = folder.path().join("store.db");
    let mut bytes = fs::read(&path).unwrap();
    // Add a third cell to the table's page, with a pointer that leads outside the page.
    let at = usize::try_from(root - 1).unwrap() * 4096;
    let page = &mut bytes[at..at + 4096];
    assert_eq!((page[0], page[4]), (13, 2));
    page[4] = 3;
    page[12..14].copy_from_slice(&[0xff, 0xff]);
    fs::write(&path, bytes).unwrap();
    let store = open(folder.path());
    assert!(!store.health().absence_proved);
    assert_eq!(store.scan(b"key", None, 9), Err(StoreError::Damaged));
}
