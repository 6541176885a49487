//! What takes too long for every change, and is run by hand before a larger one lands: the shipped binary and its package, the
//! budget of instructions, a million decisions of two evaluators, every operation with every kind of key, the vectors of others, all
//! campaigns, the simulator, every fuzz target, and the planted faults.

use crate::Outcome;
use crate::arm64;
use crate::bench;
use crate::bugs;
use crate::campaign;
use crate::conform;
use crate::count::Count;
use crate::counts::Proof;
use crate::fuzz;
use crate::licenses;
use crate::manual;
use crate::memcheck;
use crate::package;
use crate::parts::{Part, run_all};
use crate::release;
use crate::run::{cargo, run_and_keep};
use crate::sim;
use crate::tools::{self, Tool, tool};
use crate::windows;

/// Tests that try only a sample of their cases unless `STRONGROOM_EXHAUSTIVE` is set.
const SAMPLED_TESTS: &[&str] = &[
    "log::tests::mutations::",
    "damage::a_changed_byte_of_the_file_is_noticed_or_changes_no_answer",
];

const KILL: Tool = tool(&["kill", "-l"], "procps", "kill of procps");
const CXX: Tool = tool(&["c++", "--version"], "g++", "a C++ compiler");

/// Installs what enforces the timeouts. Each part installs its own tools.
const INSTALL: Part = Part {
    name: "install",
    minutes_max: Some(10),
    run: || tools::install(&[KILL]).map(|()| Proof::default()),
};

/// The timeouts allow for a part that runs alone on two slow cores, and must first compile.
const PARTS: &[Part] = &[
    Part {
        name: "licenses",
        minutes_max: Some(20),
        run: || licenses::check().map(|()| Proof::default()),
    },
    Part {
        name: "manual",
        minutes_max: Some(30),
        run: || manual::manual().map(|()| Proof::default()),
    },
    Part {
        name: "release",
        minutes_max: Some(60),
        run: || release::release().map(|()| Proof::default()),
    },
    Part {
        name: "package",
        minutes_max: Some(150),
        run: || package::package().map(|()| Proof::default()),
    },
    Part {
        name: "arm64",
        minutes_max: Some(90),
        run: arm64::prove,
    },
    Part {
        name: "windows",
        minutes_max: Some(40),
        run: windows::prove,
    },
    Part {
        name: "memcheck",
        minutes_max: Some(90),
        run: memcheck::prove,
    },
    Part {
        name: "instructions",
        minutes_max: Some(60),
        run: || bench::check_budget().map(Proof::from),
    },
    Part {
        name: "growth",
        minutes_max: Some(90),
        run: || {
            let rows = ["growth", "--seconds", "2", "--keys", "50000"];
            bench::bench(&rows).map(|()| Proof::default())
        },
    },
    Part {
        name: "evaluators",
        minutes_max: Some(90),
        run: || {
            tools::install(&[tools::PYTHON])?;
            conform::compare_evaluators().map(Proof::from)
        },
    },
    Part {
        name: "suites",
        minutes_max: Some(200),
        run: || {
            tools::install_for_proof()?;
            conform::run_long().map(Proof::from)
        },
    },
    Part {
        name: "corruption",
        minutes_max: Some(60),
        run: run_sampled_tests_in_full,
    },
    Part {
        name: "campaigns",
        minutes_max: Some(60),
        run: campaign::run_all,
    },
    Part {
        name: "sim",
        minutes_max: Some(40),
        run: sim::run_for_proof,
    },
    Part {
        name: "hsm-sim",
        minutes_max: Some(60),
        run: sim::run_hsms_for_proof,
    },
    Part {
        name: "fuzz",
        minutes_max: Some(60),
        run: || tools::install(&[CXX]).and_then(|()| fuzz::run_all()),
    },
    Part {
        name: "bugs",
        minutes_max: Some(150),
        run: || tools::install_for_tests().and_then(|()| bugs::plant(None)),
    },
];

/// Runs the parts with these names, or all if there are none.
pub(crate) fn prove(names: &[&str]) -> Outcome<()> {
    run_all(&select(names)?, None)
}

fn select(names: &[&str]) -> Outcome<Vec<Part>> {
    let known: Vec<&str> = PARTS.iter().map(|part| part.name).collect();
    if let Some(name) = names.iter().find(|name| !known.contains(name)) {
        return Err(format!("{name}: the parts are {}", known.join(", ")));
    }
    let is_selected = |part: &&Part| names.is_empty() || names.contains(&part.name);
    let selected = PARTS.iter().filter(is_selected).copied();
    Ok([INSTALL].into_iter().chain(selected).collect())
}

fn run_sampled_tests_in_full() -> Outcome<Proof> {
    let mut command = cargo();
    // Fewer packages would select other features, and compile the dependencies again.
    command.args(["test", "--locked", "--workspace", "--tests"]);
    command.arg("--").args(SAMPLED_TESTS);
    let (printed, succeeded) = run_and_keep(command.env("STRONGROOM_EXHAUSTIVE", "1"))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

#[cfg(test)]
mod tests {
    use super::{PARTS, select};

    #[test]
    fn parts_are_selected_by_name() -> Result<(), String> {
        assert_eq!(select(&[])?.len(), PARTS.len() + 1);
        let selected = select(&["fuzz", "sim"])?;
        let names: Vec<_> = selected.iter().map(|part| part.name).collect();
        assert_eq!(names, ["install", "sim", "fuzz"]);
        assert!(select(&["sim", "fuz"]).is_err());
        Ok(())
    }
}
