//! How several threads read one table.

use rusqlite::params;

use super::{EVERY_ROW, parts, read_table};
use crate::sqlite::open::open;
use crate::sqlite::store_path;

#[test]
fn the_ranges_of_a_parallel_scan_cover_every_row_once() {
    for (highest, count, wanted) in [
        (0, 4, vec![EVERY_ROW]),
        (-5, 2, vec![EVERY_ROW]),
        (9, 0, vec![EVERY_ROW]),
        (9, 1, vec![EVERY_ROW]),
        (9, 2, vec![(i64::MIN, 3), (4, i64::MAX)]),
        (9, 3, vec![(i64::MIN, 2), (3, 5), (6, i64::MAX)]),
    ] {
        assert_eq!(parts(highest, count), wanted, "{highest} {count}");
    }
}

#[test]
fn a_parallel_scan_finds_the_same_rows_as_a_single_reader() {
    // Two batches, and part of a third.
    const ROWS: u16 = 2_500;
    let folder = tempfile::tempdir().unwrap();
    let path = store_path(folder.path());
    let connection = open(folder.path()).unwrap().connection;
    connection.execute_batch("BEGIN").unwrap();
    for key in 0..ROWS {
        let row = params![key.to_be_bytes(), key, key.to_be_bytes().repeat(20)];
        let insert = "INSERT INTO kv(key, version, value) VALUES(?1, ?2, ?3)";
        connection.execute(insert, row).unwrap();
    }
    connection.execute_batch("COMMIT").unwrap();
    let found = |readers| {
        let (keys, listed) = read_table(&path, &connection, 0, readers);
        assert_eq!(listed, (u64::from(ROWS), true), "{readers}");
        let mut identities: Vec<_> = keys.identities().map(|row| format!("{row:?}")).collect();
        identities.sort();
        identities
    };
    let one = found(1);
    assert_eq!(one.len(), usize::from(ROWS));
    for readers in [2, 3, 7, 200] {
        assert_eq!(found(readers), one, "{readers}");
    }
}
