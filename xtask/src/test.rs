//! What every change must pass: `.ci/run` runs it, in the order in which failures are cheapest. What takes longer is in `prove`.

use std::num::NonZero;
use std::thread;

use crate::Outcome;
use crate::campaign;
use crate::conform;
use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::parts::{Part, run_all};
use crate::python;
use crate::run::{cargo, exists, run, run_and_keep};
use crate::silence::{self, RUST_TEST_MAX};
use crate::tidy;
use crate::tools;

const PARTS: &[Part] = &[
    Part {
        name: "packages",
        minutes_max: None,
        run: || tools::install_for_tests().map(|()| Proof::default()),
    },
    Part {
        name: "format, lints, tidy",
        minutes_max: None,
        run: || lint().map(|()| Proof::default()),
    },
    Part {
        name: "tests",
        minutes_max: None,
        run: || run_tests().map(Proof::from),
    },
    Part {
        name: "clients",
        minutes_max: None,
        run: || conform::run_beside_each_other().map(Proof::from),
    },
    Part {
        name: "campaigns",
        minutes_max: None,
        run: campaign::run_for_a_change,
    },
];

/// Runs all of it, for as long as it takes unless `--minutes N` sets a limit.
pub(crate) fn test(words: &[&str]) -> Outcome<()> {
    let options = Options::read(words, &["--minutes"])?;
    run_all(PARTS, options.number("--minutes")?)
}

fn lint() -> Outcome<()> {
    let python = thread::scope(|scope| {
        // It waits for the network while the compiler works.
        let python = scope.spawn(conform::python_programs);
        run(cargo().args(["fmt", "--all", "--check"]))?;
        run(cargo().args([
            "clippy",
            "--workspace",
            "--all-targets",
            "--locked",
            "--",
            "-D",
            "warnings",
        ]))?;
        python
            .join()
            .map_err(|_| "the installation of Python's packages ended")?
    })?;
    python::lint(&python)?;
    tidy::tidy()
}

/// The tests of the workspace but the campaigns, which run later and for longer. One that fails is run once more, so that
/// nothing but a fault that stays fails a change; one that passes then is named at the end nevertheless.
fn run_tests() -> Outcome<Count> {
    // Compiling has no limit.
    run(cargo().args(["test", "--workspace", "--locked", "--no-run"]))?;
    let mut command = cargo();
    if exists(cargo().args(["nextest", "--version"])) {
        let campaigns: Vec<_> = campaign::tests()
            .map(|name| format!("test(={name})"))
            .collect();
        command.args(["nextest", "run", "--workspace", "--locked"]);
        command.args(["--no-fail-fast", "--retries", "1"]);
        // One more than there are processors: many tests wait for a while.
        let processors = thread::available_parallelism().map_or(1, NonZero::get);
        command.args(["--test-threads", &(processors + 1).to_string()]);
        command.args(["-E", &format!("not ({})", campaigns.join(" | "))]);
    } else {
        command.args(["test", "--workspace", "--locked", "--no-fail-fast", "--"]);
        command.args(campaign::tests().flat_map(|name| ["--skip", name]));
    }
    let (output, succeeded) = silence::at_most(RUST_TEST_MAX, || run_and_keep(&mut command))?;
    Ok(Count::of_suite(&output, succeeded))
}
