//! Tests that closing a store cancels its survey.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use strongroom_base::Secret;

use super::{Finding, Survey};
use crate::anchor::{KeyedRoot, Root};
use crate::sqlite::open::open;
use crate::sqlite::store_path;

#[test]
fn a_store_that_closes_waits_for_no_survey() {
    const MANY_ROWS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) \
         INSERT INTO kv SELECT CAST('key ' || i AS BLOB), 1, zeroblob(60) FROM n";
    let folder = tempfile::tempdir().unwrap();
    let connection = open(folder.path()).unwrap().connection;
    connection.execute(MANY_ROWS, []).unwrap();
    let expected = KeyedRoot::at(&Secret::new([1; 32]), Root::default());
    for (ends, finding) in [(true, Finding::Unfinished), (false, Finding::Different)] {
        let ends = Arc::new(AtomicBool::new(ends));
        let survey = Survey::begin(&store_path(folder.path()), &expected, &ends).unwrap();
        assert_eq!(survey.finish(&ends), finding);
    }
}
