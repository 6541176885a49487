//! One account's highest rates, compared with those of the build in the folder `--before`.

use std::path::Path;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, in_turn, start_program};
use super::load::{Load, RATE};
use super::nodes::copying::{STANDARD_ERRORS, statistics};
use crate::Outcome;

const OPERATIONS: [&str; 3] = ["Encrypt", "Sign-ECC_NIST_P256", "Sign-RSA_2048"];
const CONNECTIONS: u64 = 64;
/// Short turns expose both builds to the same noise.
const TURNS_PER_SECOND: u32 = 5;
const WARM_UP_SECONDS: f64 = 0.05;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab
        .before
        .clone()
        .ok_or("name the folder of an earlier build with --before")?;
    let mut findings = Vec::new();
    for operation in OPERATIONS {
        let mut logarithms = Vec::new();
        for round in 0..lab.plan().rounds {
            logarithms.extend(compare(lab, &folder, operation, round)?);
        }
        let (mean, _, error) = statistics(&logarithms);
        let [low, high] =
            [-STANDARD_ERRORS, STANDARD_ERRORS].map(|errors| shown((mean + errors * error).exp()));
        let turns = logarithms.len();
        findings.push(Finding::new(
            format!("{operation}: rate / before"),
            mean.exp(),
            Goal::AtLeast(0.98),
            format!("geometric mean of {turns} turns; 95% confidence interval {low} to {high}"),
        ));
    }
    Ok(findings)
}

/// Returns the logarithm of each turn's ratio. It starts new servers, because the memory layout of a
/// process affects its speed.
fn compare(lab: &mut Lab, earlier: &Path, operation: &str, round: u64) -> Outcome<Vec<f64>> {
    let generator = lab.program("strongroom-load");
    let mut sides = Vec::new();
    for (name, program, sign) in [
        ("before", earlier.join("strongroom"), -1.0),
        ("after", lab.program("strongroom"), 1.0),
    ] {
        let folder = lab.folder().join(name);
        let server = start_program(&program, &folder)?;
        let load = Load::new(operation, CONNECTIONS)
            .with("--keys-file", folder.join("keys").display())
            .with("--warm-up", WARM_UP_SECONDS);
        load.clone()
            .with("--calls", CONNECTIONS)
            .prepare(&generator, &server)?;
        sides.push((name, server, load, sign));
    }
    let mut logarithms = Vec::new();
    for turn in 0..lab.plan().seconds * u64::from(TURNS_PER_SECOND) {
        let mut logarithm = 0.0;
        let order = in_turn(sides.len(), round + turn).filter_map(|index| sides.get(index));
        for (name, server, load, sign) in order {
            let run = load.run(&generator, server, 1.0 / f64::from(TURNS_PER_SECOND))?;
            lab.keep(name, round, run.line());
            logarithm += sign * run.number(RATE)?.ln();
        }
        logarithms.push(logarithm);
    }
    Ok(logarithms)
}
