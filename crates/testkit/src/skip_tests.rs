//! The tests of `skip.rs`, kept apart so that the crates that include it do not repeat them.

use std::fs;

use crate::skip::append;

#[test]
fn each_skip_adds_a_line_that_names_the_test() {
    let folder = tempfile::tempdir().unwrap();
    let report = folder.path().join("skipped");
    append(&report, "needs root");
    append(&report, "needs gcore");
    let text = fs::read_to_string(&report).unwrap();
    let lines: Vec<_> = text
        .lines()
        .map(|line| line.split_once(' ').unwrap().1)
        .collect();
    assert_eq!(
        lines,
        [
            "skip_tests::each_skip_adds_a_line_that_names_the_test: needs root",
            "skip_tests::each_skip_adds_a_line_that_names_the_test: needs gcore",
        ]
    );
}
