//! The lints and tests that every change must pass. `.ci/run` runs them; `prove` has the slow ones.

use std::path::PathBuf;
use std::{env, fs};

use crate::Outcome;
use crate::campaign;
use crate::conform;
use crate::console;
use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::parts::{Part, run_all};
use crate::python;
use crate::queue::{self, Job, job};
use crate::run::{cargo, exists, run, run_and_keep, target};
use crate::silence::{self, RUST_TEST_MAX};
use crate::tidy;
use crate::tools;

const PARTS: &[Part] = &[
    Part {
        name: "build and lints",
        minutes_max: None,
        run: prepare,
    },
    Part {
        name: "tests that measure time",
        minutes_max: None,
        run: || run_rust_tests(MEASURING_TIME),
    },
    Part {
        name: "tests",
        minutes_max: None,
        run: run_tests,
    },
];

/// Rust tests that call `scratch_alone`, whose lock does not keep client suites from running.
const MEASURING_TIME: &[&str] = &[
    "audit_verify::a_strict_server_answers_and_its_log_is_signed_to_the_last_record",
    "kill::the_key_process_is_killed_and_comes_back",
    "kill::the_service_is_killed_and_nothing_acknowledged_is_lost",
    "starting::clients_that_keep_connections_do_not_keep_the_server",
];

/// Names the file to which `testkit::skip` appends the Rust tests that cannot run.
const SKIPPED_VARIABLE: &str = "STRONGROOM_SKIPPED_TESTS";

/// Makes AWS-LC seed from the kernel alone.
const NO_JITTER_VARIABLE: &str = "AWS_LC_SYS_NO_JITTER_ENTROPY";

/// A named step that runs no tests.
type Step = (&'static str, fn() -> Outcome<()>);

/// Runs all of it, for as long as it takes unless `--minutes N` sets a limit.
pub(crate) fn test(words: &[&str]) -> Outcome<()> {
    let options = Options::read(words, &["--minutes"])?;
    let minutes = options.number("--minutes")?;
    tools::restart_for_tests(&build_settings()?)?;
    run_all(PARTS, minutes)
}

/// Tests start thousands of processes, and seeding each from CPU jitter takes up to a third of a
/// suite's time. A build without it gets its own folder, or it would replace that of `cargo run`.
/// A caller who sets the variable has made that choice for all builds, and keeps one folder.
fn build_settings() -> Outcome<Vec<(&'static str, PathBuf)>> {
    if env::var_os(NO_JITTER_VARIABLE).is_some() {
        return Ok(Vec::new());
    }
    Ok(vec![
        (NO_JITTER_VARIABLE, "1".into()),
        ("CARGO_TARGET_DIR", target()?.join("test")),
        // Keeping the incremental state takes a seventh of the first build.
        ("CARGO_INCREMENTAL", "0".into()),
    ])
}

/// Installs packages and checks Python code while the compiler works.
fn prepare() -> Outcome<Proof> {
    queue::run_together(vec![
        in_order(&[
            ("format, clippy, tidy", lint_rust),
            ("Rust build", build_tests),
        ]),
        in_order(&[
            ("Python packages", || conform::python_programs().map(drop)),
            (
                "Python lints",
                || python::lint(&conform::python_programs()?),
            ),
            ("Node packages", conform::install_node_packages),
            ("console lints", console::lint),
        ]),
    ])
}

/// Returns a job that runs all `steps`, even after one of them has failed.
fn in_order(steps: &[Step]) -> Job<'_> {
    Box::new(move || {
        let mut total = Proof::default();
        for (name, step) in steps {
            total.add(job(name, || step().map(|()| Proof::default()))());
        }
        total
    })
}

fn lint_rust() -> Outcome<()> {
    run(cargo().args(["fmt", "--all", "--check"]))?;
    let clippy = ["clippy", "--workspace", "--all-targets", "--locked"];
    run(cargo().args(clippy).args(["--", "-D", "warnings"]))?;
    tidy::tidy()
}

fn build_tests() -> Outcome<()> {
    run(cargo().args(["test", "--workspace", "--locked", "--no-run"]))
}

/// Runs the Rust tests, client suites and campaigns from one queue. Campaigns run for a fixed time,
/// so they come last, when they get the largest share of the processors.
fn run_tests() -> Outcome<Proof> {
    let elsewhere = campaign::tests().chain(MEASURING_TIME.iter().copied());
    let filter: Vec<_> = elsewhere.flat_map(|name| ["--skip", name]).collect();
    let mut jobs = vec![job("Rust tests", move || run_rust_tests(&filter))];
    jobs.extend(conform::jobs_for_a_change()?);
    jobs.extend(campaign::jobs_for_a_change());
    queue::run_tests(jobs)
}

/// Runs the tests of the workspace that `filter` selects, and lists those that were skipped.
fn run_rust_tests(filter: &[&str]) -> Outcome<Proof> {
    let mut command = cargo();
    if exists(cargo().args(["nextest", "--version"])) {
        command.args(["nextest", "run"]);
        command.args(["--test-threads", &queue::concurrency().to_string()]);
    } else {
        // Like nextest, leave out rustdoc, and keep tests from sharing a process at the same time.
        command.args(["test", "--tests"]);
        command.env("RUST_TEST_THREADS", "1");
    }
    command.args(["--workspace", "--locked", "--no-fail-fast", "--"]);
    command.args(filter);
    let report = target()?.join("skipped-tests");
    let file_error = |error: std::io::Error| format!("{}: {error}", report.display());
    fs::write(&report, "").map_err(file_error)?;
    command.env(SKIPPED_VARIABLE, &report);
    let (output, succeeded) = silence::at_most(RUST_TEST_MAX, || run_and_keep(&mut command))?;
    let skipped = fs::read_to_string(&report).map_err(file_error)?;
    for line in skipped.lines() {
        println!("SKIPPED {line}");
    }
    let count = Count::of_suite(&output, succeeded);
    Ok(count.with_skipped(&skipped).into())
}
