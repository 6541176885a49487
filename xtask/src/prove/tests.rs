use std::path::PathBuf;
use std::time::Instant;
use std::{env, fs, process};

use super::results::Results;
use super::{run_parts, select};
use crate::count::Count;
use crate::parts::Part;

fn names(parts: &[Part<'_>]) -> Vec<String> {
    parts.iter().map(|part| part.name.clone()).collect()
}

fn passing(name: &str) -> Part<'static> {
    Part::new(name, || Ok(Count::new(1, 0).into()))
}

fn file(name: &str) -> PathBuf {
    env::temp_dir().join(format!("prove-{name}-{}", process::id()))
}

#[test]
fn parts_and_groups_are_selected_by_name() {
    let selected = |words: &[&str]| names(&select(words).unwrap());
    assert_eq!(selected(&["fuzz", "sim"]), ["sim", "fuzz"]);
    assert_eq!(
        selected(&["package", "evaluators"]),
        ["suites/evaluators", "package"]
    );
    for (group, member) in [
        ("suites", "suites/table"),
        ("long", "suites/long/console"),
        ("packaged", "suites/packaged/quick"),
        ("nodes-long", "suites/nodes-long/test_histories.py"),
        ("bugs", "bugs/kms"),
    ] {
        assert!(
            selected(&[group]).iter().any(|name| name == member),
            "{group}"
        );
    }
    assert!(select(&["sim", "fuz"]).is_err());
}

#[test]
fn a_part_is_stale_until_it_has_passed_at_the_unmodified_commit() {
    let path = file("stale");
    let open = || Results::open(path.clone()).unwrap();
    let parts = vec![
        Part::new("fails", || Err("no compiler".to_owned())),
        Part::new("skips", || {
            Ok(Count::of_skipped_suite("a", "needs root").into())
        }),
        passing("passes"),
    ];
    assert!(
        run_parts(&mut open(), parts, None, "1")
            .unwrap()
            .close("")
            .is_err()
    );
    run_parts(&mut open(), vec![passing("edited")], None, "1+modified").unwrap();
    run_parts(
        &mut open(),
        vec![passing("late")],
        Some(Instant::now()),
        "1",
    )
    .unwrap();
    for (part, commit, is_stale) in [
        ("passes", "1", false),
        ("passes", "2", true),
        ("passes", "1+modified", true),
        ("edited", "1", true),
        ("edited", "1+modified", true),
        ("fails", "1", true),
        ("skips", "1", true),
        ("late", "1", true),
    ] {
        assert_eq!(open().is_stale(part, commit), is_stale, "{part} {commit}");
    }
    fs::remove_file(path).unwrap();
}

#[test]
fn the_stalest_parts_come_first_even_after_an_interruption() {
    let path = file("order");
    let open = || Results::open(path.clone()).unwrap();
    let observer = Part::new("a", || {
        let mut parts = ["a", "b", "c", "new"].map(passing);
        open().sort_stalest_first(&mut parts);
        assert_eq!(names(&parts), ["new", "c", "b", "a"]);
        assert!(open().is_stale("a", "1"));
        Ok(Count::new(1, 0).into())
    });
    let parts = vec![passing("a"), passing("c"), passing("b"), observer];
    run_parts(&mut open(), parts, None, "1").unwrap();
    fs::write(&path, "a 1 passed").unwrap();
    assert!(Results::open(path.clone()).is_err());
    fs::remove_file(path).unwrap();
}
