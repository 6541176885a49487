//! What takes too long for every change, and is run by hand before a larger one lands: the shipped binary and its package, the
//! budget of instructions, a million decisions of two evaluators, every operation with every kind of key, the vectors of others, all
//! campaigns, the simulator, every fuzz target, and the planted faults.

use crate::Outcome;
use crate::bench;
use crate::bugs;
use crate::campaign;
use crate::conform;
use crate::count::Count;
use crate::counts::Proof;
use crate::fuzz;
use crate::package;
use crate::parts::{Part, run_all};
use crate::release;
use crate::run::{cargo, run_and_keep};
use crate::sim;
use crate::tools;

/// After this time nothing goes on.
const MINUTES_MAX: u64 = 210;

/// Tests that try only a sample of their cases unless `STRONGROOM_EXHAUSTIVE` is set.
const SAMPLED_TESTS: &[&str] = &[
    "log::tests::mutations::",
    "damage::a_changed_byte_of_the_file_is_noticed_or_changes_no_answer",
];

const PARTS: &[Part] = &[
    Part {
        name: "packages",
        minutes_max: Some(10),
        run: || tools::install_for_proof().map(|()| Proof::default()),
    },
    Part {
        name: "release",
        minutes_max: Some(40),
        run: || release::release().map(|()| Proof::default()),
    },
    Part {
        name: "package",
        minutes_max: Some(60),
        run: || package::package().map(|()| Proof::default()),
    },
    Part {
        name: "budget of instructions",
        minutes_max: Some(10),
        run: || bench::check_budget().map(Proof::from),
    },
    Part {
        name: "growth",
        minutes_max: Some(40),
        run: || {
            let rows = ["growth", "--seconds", "2", "--keys", "50000"];
            bench::bench(&rows).map(|()| Proof::default())
        },
    },
    Part {
        name: "decisions of two evaluators",
        minutes_max: Some(30),
        run: || conform::compare_evaluators().map(Proof::from),
    },
    Part {
        name: "all operations, and vectors of others",
        minutes_max: Some(60),
        run: || conform::run_long().map(Proof::from),
    },
    Part {
        name: "exhaustive corruption tests",
        minutes_max: Some(20),
        run: run_sampled_tests_in_full,
    },
    Part {
        name: "campaigns",
        minutes_max: Some(30),
        run: campaign::run_all,
    },
    Part {
        name: "simulator",
        minutes_max: Some(10),
        run: sim::run_for_proof,
    },
    Part {
        name: "HSM simulator",
        minutes_max: Some(20),
        run: sim::run_hsms_for_proof,
    },
    Part {
        name: "fuzz targets",
        minutes_max: Some(40),
        run: fuzz::run_all,
    },
    Part {
        name: "planted faults",
        minutes_max: Some(90),
        run: || bugs::plant(None),
    },
];

/// Runs all of it.
pub(crate) fn prove() -> Outcome<()> {
    run_all(PARTS, Some(MINUTES_MAX))
}

fn run_sampled_tests_in_full() -> Outcome<Proof> {
    let mut command = cargo();
    command.args(["test", "--locked", "--tests"]);
    command.args(["--package", "strongroom-audit"]);
    command.args(["--package", "strongroom-store"]);
    command.arg("--").args(SAMPLED_TESTS);
    let (printed, succeeded) = run_and_keep(command.env("STRONGROOM_EXHAUSTIVE", "1"))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}
