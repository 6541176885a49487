//! Several HSMs of a cluster beside one: what programs get from them together, and how long they wait when one is killed.

use std::process::Command;

use super::finding::{Finding, Goal, shown};
use super::lab::Lab;
use super::load::{Run, middle, ratio_of};
use super::pkcs11::TIMES;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};

/// Makes the clusters as their owners do, and has programs use them.
const SCRIPT: &str = "conformance/cloudhsm/figures.py";

/// Figures of both clusters in turns.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let rounds = lab.plan().rounds;
    let mut command = Command::new(python_programs()?.join("python"));
    command.arg(root().join(SCRIPT)).arg(rounds.to_string());
    command
        .env("PYTHONPATH", root().join("conformance").join("support"))
        .env("STRONGROOM", lab.program("strongroom"))
        .env("STRONGROOM_PKCS11_TIMES", lab.program(TIMES))
        .envs([
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_DEFAULT_REGION", "us-east-1"),
            ("NO_PROXY", "127.0.0.1"),
        ]);
    let runs: Vec<Run> = output(&mut command)?.lines().map(Run::new).collect();
    for (round, run) in (0..).zip(&runs) {
        lab.keep("clusters", round, run.line());
    }
    let (one, two) = ("one_per_second", "two_per_second");
    let compared = |name: &str, base: &str| -> Outcome<(f64, String)> {
        let basis = format!(
            "{} of {} encryptions a second",
            shown(middle(&runs, name)?),
            shown(middle(&runs, base)?)
        );
        Ok((ratio_of((&runs, name), (&runs, base))?, basis))
    };
    let (spread, spread_basis) = compared(two, one)?;
    let (killed, killed_basis) = compared("killed_per_second", two)?;
    Ok(vec![
        Finding::new(
            "4 programs at 2 HSMs, of the same at one",
            spread,
            Goal::Nothing,
            spread_basis,
        ),
        Finding::new(
            "the same while one of them is killed, of both",
            killed,
            Goal::Nothing,
            killed_basis,
        ),
        Finding::new(
            "longest operation in ms when an HSM is killed",
            middle(&runs, "killed_longest_ms")?,
            Goal::AtMost(1000.0),
            format!("else {}", shown(middle(&runs, "longest_ms")?)),
        ),
    ])
}
