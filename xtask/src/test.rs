//! The first tier: the Rust tests, the quick start and one main path of each service. It reuses the
//! build of `cargo run`, so it must not change Cargo's target folder, profile or variables.

use crate::conform::{self, Marks, Selection};
use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::parts::{Part, run_all};
use crate::queue::{self, step};
use crate::run::run_and_keep;
use crate::rust_tests::{self, Class};
use crate::suites::{self, Suite, Tier};
use crate::{Outcome, ci, tools};

/// Runs the tier, for as long as it takes unless `--minutes N` sets a limit.
pub(crate) fn test(words: &[&str]) -> Outcome<()> {
    let minutes = Options::read(words, &["--minutes"])?.number("--minutes")?;
    provide_programs()?;
    let mut parts = vec![
        Part::new("build", prepare),
        Part::new("Rust tests that measure time", || {
            rust_tests::run(Class::Timed, 1)
        }),
        Part::new("Rust tests", run_rust_tests),
    ];
    parts.extend(suites::of_tier(Tier::Test).map(|suite| {
        Part::new(suite.name, move || {
            Selection::new(suite, Marks::NotLong).run(run_and_keep)
        })
    }));
    let note = format!("`cargo xtask ci` adds:\n{}", ci::help());
    run_all(parts, minutes, &note)
}

/// Restarts xtask with the programs of this tier.
pub(crate) fn provide_programs() -> Outcome<()> {
    tools::restart_with("test-packages", || {
        let mut programs = [tools::BASIC, tools::FOR_RUST_TESTS].concat();
        programs.extend(suites::of_tier(Tier::Test).flat_map(Suite::programs));
        programs
    })?;
    tools::require(tools::BASIC)
}

/// Installs the clients while the compiler works.
fn prepare() -> Outcome<Proof> {
    queue::run_together(vec![
        step("Rust build", || rust_tests::build().map(drop)),
        step("AWS clients", || conform::stock_clients().map(drop)),
    ])
}

fn run_rust_tests() -> Outcome<Proof> {
    queue::lower_priority();
    // Many of them wait for a timeout.
    let mut proof = rust_tests::run(Class::Ordinary, queue::concurrency() + 1)?;
    // Tests skip themselves without their program, which must not go unnoticed in CI.
    if let Err(reason) = tools::require(tools::FOR_RUST_TESTS) {
        proof.add(Count::of_skipped_suite("Rust tests with other programs", &reason).into());
    }
    Ok(proof)
}
