//! The tests of `skip.rs`, kept apart so that the crates that include it do not repeat them.

use crate::skip::{is_installed, line};

#[test]
fn a_skip_names_the_test() {
    let expected = "SKIPPED skip_tests::a_skip_names_the_test: needs root\n";
    assert_eq!(line("needs root"), expected);
}

#[test]
fn programs_are_searched_in_the_path() {
    assert!(is_installed("sh"));
    assert!(!is_installed("strongroom-no-such-program"));
}
