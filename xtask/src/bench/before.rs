//! One account's highest rates, compared with those of the build in the folder `--before`.

use std::path::Path;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject, in_turn, start_program};
use super::load::{Load, RATE, Run, middle};
use super::{parameters, secrets};
use crate::Outcome;

const OPERATIONS: [&str; 5] = [
    "Encrypt",
    "Decrypt",
    "CreateKey",
    "Sign-ECC_NIST_P256",
    "Sign-RSA_2048",
];
pub(super) const CONNECTIONS: u64 = 64;
/// The secrets or parameters of each server.
const VALUES: u64 = 50;
/// Short turns expose both builds to the same noise.
const TURNS_PER_SECOND: u32 = 5;
pub(super) const TURN_SECONDS: f64 = 1.0 / TURNS_PER_SECOND as f64;
pub(super) const WARM_UP_SECONDS: f64 = 0.05;
/// Student's t for a confidence of 95% with at least 20 turns.
const STANDARD_ERRORS: f64 = 2.1;
/// The figure of a run that gives the rate of a second load, if there is one.
pub(super) const BESIDE_RATE: &str = "beside_per_second";

/// Runs one turn on the server that it owns.
type Turn = Box<dyn Fn() -> Outcome<Run>>;
/// Takes the name of a side and its program, and starts a new server.
type Start<'s> = &'s dyn Fn(&Lab, &str, &Path) -> Outcome<Turn>;
/// Takes the load generator, a new server and its folder, and returns the load to measure.
type Prepare<'p> = &'p dyn Fn(&Path, &Subject, &Path) -> Outcome<Load>;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let findings = OPERATIONS.into_iter().map(|operation| {
        measure_one(lab, operation, &|generator, server, folder| {
            let mut load = Load::new(operation, CONNECTIONS);
            if operation != "CreateKey" {
                load = load.with("--keys-file", folder.join("keys").display());
            }
            let first_calls = load.clone().with("--calls", CONNECTIONS);
            first_calls.prepare(generator, server)?;
            Ok(load)
        })
    });
    findings.collect()
}

/// Compares the reads of the rows `secrets` and `parameters`.
pub(crate) fn measure_secrets(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let cases = [
        (
            "GetSecretValue",
            secrets::creations("load"),
            secrets::reads(),
        ),
        (
            "GetParameter",
            parameters::creations("/rare"),
            parameters::reads(),
        ),
        (
            "GetParametersByPath",
            parameters::creations("/rare"),
            parameters::pages("/rare").with_connections(secrets::CONNECTIONS),
        ),
    ];
    let findings = cases.into_iter().map(|(operation, creations, reads)| {
        measure_one(lab, operation, &|generator, server, _| {
            for load in [&creations, &reads] {
                load.clone()
                    .with("--calls", VALUES)
                    .prepare(generator, server)?;
            }
            Ok(reads.clone().with("--prepared", VALUES))
        })
    });
    findings.collect()
}

fn measure_one(lab: &mut Lab, operation: &str, prepare: Prepare<'_>) -> Outcome<Finding> {
    compare_builds(lab, operation, &|lab, name, program| {
        let (generator, folder) = (lab.program("strongroom-load"), lab.folder().join(name));
        let server = start_program(program, &folder)?;
        let load = prepare(&generator, &server, &folder)?.with("--warm-up", WARM_UP_SECONDS);
        Ok(Box::new(move || {
            load.run(&generator, &server, TURN_SECONDS)
        }))
    })
}

/// Compares the rate of this build with that of `--before`, in alternating turns.
pub(super) fn compare_builds(lab: &mut Lab, what: &str, start: Start<'_>) -> Outcome<Finding> {
    let program = lab.earlier_program()?;
    let (mut before, mut after) = (Vec::new(), Vec::new());
    for round in 0..lab.plan().rounds {
        // New servers, because the memory layout of a process affects its speed.
        let earlier = start(lab, "before", &program)?;
        let current = start(lab, "after", &lab.program("strongroom"))?;
        let mut sides = [
            ("before", earlier, &mut before),
            ("after", current, &mut after),
        ];
        for turn in 0..lab.plan().seconds * u64::from(TURNS_PER_SECOND) {
            for index in in_turn(sides.len(), round + turn) {
                let (name, run_turn, runs) = sides.get_mut(index).ok_or("no such build")?;
                let run = run_turn()?;
                lab.keep(name, round, run.line());
                runs.push(run);
            }
        }
    }
    let pairs = after.iter().zip(&before);
    let logarithms =
        pairs.map(|(after, before)| Ok((after.number(RATE)? / before.number(RATE)?).ln()));
    let (mean, error) = statistics(&logarithms.collect::<Outcome<Vec<_>>>()?);
    let [low, high] =
        [-STANDARD_ERRORS, STANDARD_ERRORS].map(|errors| shown((mean + errors * error).exp()));
    let turns = after.len();
    let mut basis =
        format!("geometric mean of {turns} turns; 95% confidence interval {low} to {high}");
    if let [Ok(after), Ok(before)] = [&after, &before].map(|runs| middle(runs, BESIDE_RATE)) {
        let (after, before) = (shown(after), shown(before));
        basis += &format!("; the other client made {after} calls a second, before {before}");
    }
    let what = format!("{what}: rate / before");
    Ok(Finding::new(what, mean.exp(), Goal::AtLeast(0.98), basis))
}

/// Returns the mean of a sample, and its standard error.
fn statistics(values: &[f64]) -> (f64, f64) {
    let count = f64::from(u32::try_from(values.len()).unwrap_or(u32::MAX));
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    (mean, (squares / (count - 1.0) / count).sqrt())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_spread_is_that_of_a_sample() {
        assert_eq!(super::statistics(&[2.0, 2.0, 2.0, 6.0]), (3.0, 1.0));
    }
}
