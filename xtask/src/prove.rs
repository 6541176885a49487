//! The third tier: tests that need an emulator, a special build or hours. Each part's result is
//! recorded when it ends, so a later run continues with the stale ones.

mod packaged;
mod results;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Instant;

use self::results::{Results, Verdict, checked_out};
use crate::conform::{Marks, Selection};
use crate::count::Count;
use crate::counts::Proof;
use crate::options::{Options, split_names};
use crate::parts::{Part, Report, after_minutes};
use crate::run::{cargo, run_and_keep, target};
use crate::suites::{self, Kind, SUITES, Tier};
use crate::tools::{self, Tool, tool};
use crate::{
    Outcome, arm64, bench, bugs, campaign, client, fuzz, licenses, limit, manual, memcheck, queue,
    rust_tests, sim, windows,
};

/// Tests that try only a sample of their cases unless `STRONGROOM_EXHAUSTIVE` is set.
const SAMPLED_TESTS: &[&str] = &[
    "log::tests::mutations::",
    "damage::a_changed_byte_of_the_file_is_noticed_or_changes_no_answer",
];

/// Files that could take over an hour, and pytest expressions that together select every case.
const DIVIDED: &[(&str, &[&str])] = &[(
    "restore/long/test_disk_loss.py",
    &[
        "not cluster",
        "cluster and bucket",
        "cluster and not bucket",
    ],
)];

/// The timeout of a part, after the builds that it shares with others.
const PART_MINUTES_MAX: u64 = 60;
/// The timeout of a part that also compiles, on two slow cores.
const COMPILING_PART_MINUTES_MAX: u64 = 150;

const KILL: Tool = tool(&["kill", "-l"], "procps", "kill of procps");
const CXX: Tool = tool(&["c++", "--version"], "g++", "a C++ compiler");

/// Runs the named parts, or else the stale ones. `--minutes N` runs only stale parts, and starts
/// none after that time. `--list` runs nothing.
pub(crate) fn prove(words: &[&str]) -> Outcome<()> {
    let (names, options) = split_names(words);
    let mut parts = select(names)?;
    let mut results = Results::open(target()?.join("prove-results"))?;
    let commit = checked_out()?;
    if options == ["--list"] {
        results.sort_stalest_first(&mut parts);
        for part in &parts {
            println!("{}", results.describe(&part.name, &commit));
        }
        return Ok(());
    }
    let options = Options::read(options, &["--minutes"]);
    let minutes = options
        .map_err(|_| "prove takes the names of parts, then --minutes N or --list")?
        .number("--minutes")?;
    if names.is_empty() || minutes.is_some() {
        parts.retain(|part| results.is_stale(&part.name, &commit));
        results.sort_stalest_first(&mut parts);
    }
    // It enforces the timeouts. Each part installs its own tools.
    tools::install(&[KILL])?;
    let report = run_parts(
        &mut results,
        parts,
        minutes.and_then(after_minutes),
        &commit,
    )?;
    let all = all_parts()?;
    let stale = all
        .iter()
        .filter(|part| results.is_stale(&part.name, &commit));
    report.close(&format!(
        "stale parts: {} of {}; `cargo xtask prove --list` names them",
        stale.count(),
        all.len()
    ))
}

fn run_parts(
    results: &mut Results,
    parts: Vec<Part<'_>>,
    stop: Option<Instant>,
    commit: &str,
) -> Outcome<Report> {
    let mut report = Report::default();
    for part in parts {
        if stop.is_some_and(|stop| Instant::now() >= stop) {
            break;
        }
        let (name, begun) = (part.name.clone(), Instant::now());
        // A part that ends the whole run must not come first again, or no other would ever run.
        results.record(&name, commit, Verdict::Interrupted, 0)?;
        let verdict = Verdict::of(&report.run(part, None)?);
        results.record(&name, commit, verdict, begun.elapsed().as_secs())?;
    }
    Ok(report)
}

/// A name selects a part or a group of parts, like a path. `suites/` can be left out.
fn select(names: &[&str]) -> Outcome<Vec<Part<'static>>> {
    let selects = |name: &str, part: &Part<'_>| {
        let path = Path::new(&part.name);
        path.starts_with(name) || path.starts_with(format!("suites/{name}"))
    };
    let mut parts = all_parts()?;
    if let Some(name) = names
        .iter()
        .find(|name| !parts.iter().any(|part| selects(name, part)))
    {
        return Err(format!(
            "there is no part {name}; `cargo xtask prove --list` names the parts"
        ));
    }
    parts.retain(|part| names.is_empty() || names.iter().any(|name| selects(name, part)));
    Ok(parts)
}

fn all_parts() -> Outcome<Vec<Part<'static>>> {
    let no_tests = |()| Proof::default();
    let mut parts = suite_parts()?;
    parts.extend([
        with_debug_build("corruption", run_sampled_tests_in_full),
        with_debug_build("campaigns", campaign::run_all),
        with_debug_build("sim", sim::run_for_proof),
        compiling("disasters", || {
            sim::run_disasters_for_proof(100_000, 19_500, 8)
        }),
        compiling("disasters-deep", || {
            sim::run_disasters_for_proof(200_000, 500, 40)
        }),
        with_debug_build("hsm-sim", sim::run_hsms_for_proof),
        with_debug_build("memcheck", memcheck::prove),
        with_debug_build("cargo-test", run_plain_cargo_test),
        compiling("licenses", move || licenses::check().map(no_tests)),
        compiling("manual", move || manual::manual().map(no_tests)),
        compiling("release", move || packaged::check_image().map(no_tests)),
        compiling("package", move || packaged::build().map(drop).map(no_tests)),
        compiling("arm64", arm64::prove),
        compiling("client", client::prove),
        compiling("windows", windows::prove),
        compiling("instructions", || bench::check_budget().map(Proof::from)),
        compiling("growth", move || packaged::measure_growth().map(no_tests)),
        compiling("fuzz", || {
            tools::install(&[CXX]).and_then(|()| fuzz::run_all())
        }),
    ]);
    for area in bugs::areas()? {
        parts.push(compiling(&format!("bugs/{area}"), move || {
            tools::install(&suites::programs_of_ci())?;
            // The copy of the tree takes its compiled dependencies from this build.
            rust_tests::build()?;
            bugs::plant(Some(&area))
        }));
    }
    Ok(parts)
}

/// The long tests of the other tiers run against the debug build, which has more assertions.
/// Their other tests, and this tier's own suites, run against the package.
fn suite_parts() -> Outcome<Vec<Part<'static>>> {
    let (files, mut parts) = (suites::test_files()?, Vec::new());
    for suite in SUITES {
        let name = suite.name;
        let shipped = |path: &str| Selection {
            path: path.to_owned(),
            build: packaged::programs,
            ..Selection::new(suite, Marks::Any)
        };
        if suite.tier != Tier::Prove {
            parts.push(suite_part(
                &format!("packaged/{name}"),
                Selection {
                    marks: Marks::NotLong,
                    ..shipped(suite.path)
                },
            ));
            if suite.has_long_tests(&files)? {
                parts.push(suite_part(
                    &format!("long/{name}"),
                    Selection::new(suite, Marks::Long),
                ));
            }
        } else if suite.kind == Kind::ByFile {
            for file in files.iter().filter(|file| suite.contains(file)) {
                parts.extend(file_parts(
                    &file.replacen(suite.path, name, 1),
                    shipped(file),
                ));
            }
        } else {
            parts.push(suite_part(name, shipped(suite.path)));
        }
    }
    Ok(parts)
}

fn file_parts(name: &str, file: Selection) -> Vec<Part<'static>> {
    let Some((_, divisions)) = DIVIDED.iter().find(|(path, _)| *path == file.path) else {
        return vec![suite_part(name, file)];
    };
    let part = |&keywords: &&'static str| {
        let name = format!("{name}/{}", keywords.replace(' ', "-"));
        suite_part(
            &name,
            Selection {
                keywords,
                ..file.clone()
            },
        )
    };
    divisions.iter().map(part).collect()
}

fn suite_part(name: &str, selection: Selection) -> Part<'static> {
    Part::new(&format!("suites/{name}"), move || {
        // Slow suites also use the fixtures of other suites, and thus their programs.
        if let Err(reason) = tools::install(&suites::programs_of_ci()) {
            println!("WARNING: a test fails if it {reason}");
        }
        tools::install(&selection.suite.programs())?;
        let prepared = selection.prepare()?;
        queue::lower_priority();
        within(PART_MINUTES_MAX, || prepared.run(run_and_keep))
    })
}

fn with_debug_build(name: &str, work: fn() -> Outcome<Proof>) -> Part<'static> {
    Part::new(name, move || {
        rust_tests::build()?;
        within(PART_MINUTES_MAX, work)
    })
}

fn compiling(name: &str, work: impl FnOnce() -> Outcome<Proof> + 'static) -> Part<'static> {
    Part::new(name, || within(COMPILING_PART_MINUTES_MAX, work))
}

fn within(minutes: u64, work: impl FnOnce() -> Outcome<Proof>) -> Outcome<Proof> {
    limit::until(
        after_minutes(minutes).ok_or("the timeout is out of range")?,
        work,
    )
}

/// Unlike `test`, this runs the examples in comments, and lets tests share a process.
fn run_plain_cargo_test() -> Outcome<Proof> {
    let arguments = ["test", "--workspace", "--locked", "--no-fail-fast"];
    let (printed, succeeded) = run_and_keep(cargo().args(arguments))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

fn run_sampled_tests_in_full() -> Outcome<Proof> {
    let mut command = cargo();
    // Fewer packages would select other features, and compile the dependencies again.
    command.args(["test", "--locked", "--workspace", "--tests"]);
    command.arg("--").args(SAMPLED_TESTS);
    let (printed, succeeded) = run_and_keep(command.env("STRONGROOM_EXHAUSTIVE", "1"))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}
