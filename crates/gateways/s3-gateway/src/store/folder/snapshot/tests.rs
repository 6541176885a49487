//! The export and import of a folder.

use std::fs;
use std::os::unix::fs::symlink;

use strongroom_base::{Env, hex};
use tempfile::TempDir;

use super::record::{Cell, Record};
use super::*;
use crate::store::folder::Folder;
use crate::store::folder::content::encoded;

const FILE: &str = "objects/1/0/0";

/// Returns a folder with a small object, one in a file and a deleted one, and its ID.
fn folder() -> (TempDir, String) {
    let folder = TempDir::new_in(std::env::temp_dir().canonicalize().unwrap()).unwrap();
    let id = Folder::open(folder.path(), &Env::system())
        .unwrap()
        .id()
        .to_owned();
    let index = Connection::open(folder.path().join(Snapshot::INDEX)).unwrap();
    let segments = Segments(vec![Segment::File(
        minicbor::decode(&[0x82, 1, 0]).unwrap(),
        4,
    )]);
    index
        .execute(
            "INSERT INTO contents VALUES(1, 1, 1, ?1)",
            [encoded(&segments)],
        )
        .unwrap();
    let rows = "INSERT INTO buckets(number, name, id) VALUES(1, 'orders', 'b');
        INSERT INTO objects VALUES(1, 1, x'61', NULL, 1, 0, 1, 'e', 0, x'', x'ff'),
          (2, 1, x'62', 'v', 1, 0, 4, 'e', 1, x'', NULL), (9, 1, x'63', NULL, 1, 0, 1, 'e', 0, x'', x'00');
        DELETE FROM objects WHERE number=9; UPDATE runs SET is_swept=1";
    index.execute_batch(rows).unwrap();
    fs::create_dir_all(folder.path().join("objects/1/0")).unwrap();
    fs::write(folder.path().join(FILE), "data").unwrap();
    (folder, id)
}

fn rows(folder: &Path, id: &str) -> Vec<Vec<u8>> {
    let mut rows = Vec::new();
    let add = |row: &[u8]| -> io::Result<()> {
        rows.push(row.to_vec());
        Ok(())
    };
    Export::begin(folder, id)
        .unwrap()
        .for_each_row(add)
        .unwrap();
    rows
}

fn contents(folder: &Path, id: &str) -> io::Result<Vec<(String, String)>> {
    let mut found = Vec::new();
    Export::begin(folder, id)?.for_each_file(|path, file, _| {
        found.push((path.to_owned(), io::read_to_string(file)?));
        Ok(())
    })?;
    Ok(found)
}

#[test]
fn an_imported_index_has_the_rows_counters_and_id_of_its_export() {
    let (folder, id) = folder();
    let (exported, restored) = (rows(folder.path(), &id), folder.path().join("restored"));
    let counter = Record::Row(vec![Cell::Text(b"objects".to_vec()), Cell::Integer(9)]);
    assert!(exported.contains(&encoded(&counter)));
    fs::create_dir_all(restored.join("objects")).unwrap();
    let mut import = Import::begin(&restored).unwrap();
    exported.iter().for_each(|row| import.add(row).unwrap());
    let unknown = Record::Table("runs\"; DROP TABLE \"objects".into(), Vec::new());
    assert!(import.add(&encoded(&unknown)).is_err());
    import.finish().unwrap();
    assert_eq!(rows(&restored, &id), exported);
    assert_eq!(Folder::open(&restored, &Env::system()).unwrap().id(), id);
}

#[test]
fn an_export_refuses_another_folder_links_and_truncated_files() {
    for linked in ["index.db", "objects", "objects/1", "objects/1/0", FILE] {
        let (folder, id) = folder();
        let (path, moved) = (folder.path().join(linked), folder.path().join("moved"));
        fs::rename(&path, &moved).unwrap();
        symlink(moved, path).unwrap();
        assert!(contents(folder.path(), &id).is_err(), "{linked}");
    }
    let (folder, id) = folder();
    let expected = [(FILE.to_owned(), "data".to_owned())];
    assert_eq!(contents(folder.path(), &id).unwrap(), expected);
    assert!(contents(folder.path(), "other").is_err());
    fs::write(folder.path().join(FILE), "cut").unwrap();
    let error = contents(folder.path(), &id).unwrap_err().to_string();
    assert!(error.contains("orders/b"), "{error}");
}

#[test]
fn record_bytes_do_not_change() {
    let table = Record::Table("t".into(), vec!["c".into()]);
    assert_eq!(hex::encode(&encoded(&table)), "8200826174816163");
    let cells = [
        Cell::Null,
        Cell::Integer(-1),
        Cell::Text(vec![0x61]),
        Cell::Blob(vec![0xff]),
    ];
    let row = encoded(&Record::Row(cells.into()));
    assert_eq!(
        hex::encode(&row),
        "8201818482008082018120820281416182038141ff"
    );
}
