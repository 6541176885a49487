use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;
use std::{env, fs, process};

use super::catalog::{Entry, FOR_RELEASE, PACKAGED, Stage};
use super::inputs::{Inputs, Tree};
use super::results::Results;
use super::{run_parts, select};
use crate::Outcome;
use crate::count::Count;
use crate::counts::Proof;
use crate::limit::SERIAL;
use crate::parts::Part;
use crate::run::output;
use crate::server::empty;

/// A temporary repository with one commit.
pub(super) struct Repository(PathBuf);

impl Repository {
    pub(super) fn new(name: &str, files: &[(&str, &str)]) -> Self {
        let repository = Self(env::temp_dir().join(format!("prove-{name}-{}", process::id())));
        empty(&repository.0).unwrap();
        for (path, text) in files {
            let path = repository.0.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        repository.run(
            "git init; git config user.name test; git config user.email test@example.com
             git add .; git commit --message first",
        );
        repository
    }

    pub(super) fn run(&self, script: &str) {
        let mut shell = Command::new("sh");
        shell.env("GIT_CONFIG_GLOBAL", "/dev/null");
        output(shell.args(["-ec", script]).current_dir(&self.0)).unwrap();
    }

    pub(super) fn tree(&self) -> Tree {
        Tree::read(&self.0).unwrap()
    }

    fn results(&self) -> Outcome<Results> {
        Results::open(self.0.join(".git/results"))
    }

    fn prove(&self, entries: Vec<Entry<'_>>, stop: Option<Instant>) -> Outcome<()> {
        run_parts(&mut self.results()?, &mut self.tree(), entries, stop)?.close("")
    }

    fn is_stale(&self, part: &str) -> bool {
        let key = self.tree().key(&Inputs::PROGRAMS);
        self.results().unwrap().is_stale(part, &key)
    }
}

impl Drop for Repository {
    fn drop(&mut self) {
        let _removed = fs::remove_dir_all(&self.0);
    }
}

fn entry<'a>(name: &str, work: impl FnOnce() -> Outcome<Proof> + 'a) -> Entry<'a> {
    Entry {
        part: Part::new(name, work),
        stage: Stage::Nightly,
        inputs: Inputs::PROGRAMS,
    }
}

fn passing(name: &str) -> Entry<'static> {
    entry(name, || Ok(Count::new(1, 0).into()))
}

fn selected(words: &[&str]) -> Vec<String> {
    let entries = select(words).unwrap().into_iter();
    entries.map(|entry| entry.part.name).collect()
}

#[test]
fn parts_groups_and_stages_are_selected_by_name() {
    assert_eq!(selected(&["fuzz", "sim"]), ["sim", "fuzz"]);
    assert_eq!(
        selected(&["evaluators", "release"]),
        ["release", "suites/evaluators"]
    );
    for (group, member) in [
        ("suites", "suites/table"),
        ("long", "suites/long/console"),
        ("packaged", "suites/packaged/quick"),
        ("nodes-long", "suites/nodes-long/test_histories.py"),
        ("mutants", "mutants/kms"),
        ("release-check", "package"),
        ("release-check", "suites/packaged/systemd"),
        ("release-check", "suites/nodes-long/test_upgrade.py"),
        (
            "release-check",
            "suites/systemd-long/test_package_upgrade.py",
        ),
        ("nightly", "growth"),
        ("nightly", "mutants/kms"),
    ] {
        assert!(
            selected(&[group]).iter().any(|name| name == member),
            "{member}"
        );
    }
    assert!(select(&["sim", "fuz"]).is_err());
}

#[test]
fn the_stages_have_every_part_once_and_their_lists_name_existing_suites() {
    let release = selected(&["release-check"]);
    assert_eq!(
        [release.clone(), selected(&["nightly"])].concat(),
        selected(&[])
    );
    assert_eq!(selected(&["packaged"]).len(), PACKAGED.len());
    for name in FOR_RELEASE {
        assert!(release.contains(&format!("suites/{name}")), "{name}");
    }
}

#[test]
fn every_suite_depends_on_test_files() {
    for entry in select(&["suites"]).unwrap() {
        let has_files = matches!(entry.inputs, Inputs::Sources(files) if !files.is_empty());
        assert!(has_files, "{}", entry.part.name);
    }
}

#[test]
fn a_part_is_stale_until_it_has_passed_with_the_current_inputs() {
    let _serial = SERIAL.lock();
    let repository = Repository::new("stale", &[("source", "")]);
    let entries = vec![
        entry("fails", || Err("no compiler".to_owned())),
        entry("skips", || {
            Ok(Count::of_skipped_suite("a", "needs root").into())
        }),
        passing("passes"),
        entry("edited", || {
            repository.run("echo > source");
            Ok(Count::new(1, 0).into())
        }),
    ];
    assert!(repository.prove(entries, None).is_err());
    assert!(repository.is_stale("passes") && repository.is_stale("edited"));
    repository.run(": > source; touch README.md; git add .; git commit --message docs");
    repository
        .prove(vec![passing("late")], Some(Instant::now()))
        .unwrap();
    assert!(!repository.is_stale("passes"));
    for part in ["edited", "fails", "skips", "late"] {
        assert!(repository.is_stale(part), "{part}");
    }
}

#[test]
fn results_that_name_a_commit_or_a_deleted_part_are_stale() {
    let _serial = SERIAL.lock();
    let repository = Repository::new("old", &[("source", "")]);
    repository.run(
        "echo a $(git rev-parse --short=12 HEAD) passed 7 > .git/results
         echo cargo-test 7b65f540aaaa+modified passed 9 >> .git/results",
    );
    assert!(repository.is_stale("a"));
    repository.prove(vec![passing("a")], None).unwrap();
    assert!(!repository.is_stale("a"));
    repository.run("echo a 1 passed > .git/results");
    assert!(repository.results().is_err());
}

#[test]
fn the_stalest_parts_come_first_even_after_an_interruption() {
    let _serial = SERIAL.lock();
    let repository = Repository::new("order", &[("source", "")]);
    let observer = entry("a", || {
        let (results, mut parts) = (repository.results()?, ["a", "b", "c", "new"]);
        parts.sort_by_key(|part| results.recency(part));
        assert_eq!(parts, ["new", "c", "b", "a"]);
        assert!(repository.is_stale("a"));
        Ok(Count::new(1, 0).into())
    });
    let entries = vec![passing("a"), passing("c"), passing("b"), observer];
    repository.prove(entries, None).unwrap();
}
