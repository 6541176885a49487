//! One account's highest rates, compared with those of the build in the folder `--before`.

use std::path::Path;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject, in_turn, start_program};
use super::load::{Load, RATE};
use super::{parameters, secrets};
use crate::Outcome;

const OPERATIONS: [&str; 3] = ["Encrypt", "Sign-ECC_NIST_P256", "Sign-RSA_2048"];
const CONNECTIONS: u64 = 64;
/// The secrets or parameters of each server.
const VALUES: u64 = 50;
/// Short turns expose both builds to the same noise.
const TURNS_PER_SECOND: u32 = 5;
const WARM_UP_SECONDS: f64 = 0.05;
/// Student's t for a confidence of 95% with at least 20 turns.
const STANDARD_ERRORS: f64 = 2.1;

/// Takes the load generator, a new server and its folder, and returns the load to measure.
type Prepare<'p> = &'p dyn Fn(&Path, &Subject, &Path) -> Outcome<Load>;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let findings = OPERATIONS.into_iter().map(|operation| {
        measure_one(lab, operation, &|generator, server, folder| {
            let load = Load::new(operation, CONNECTIONS)
                .with("--keys-file", folder.join("keys").display());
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
    let folder = lab
        .before
        .clone()
        .ok_or("name the folder of an earlier build with --before")?;
    let mut logarithms = Vec::new();
    for round in 0..lab.plan().rounds {
        logarithms.extend(compare(lab, &folder, prepare, round)?);
    }
    let (mean, error) = statistics(&logarithms);
    let [low, high] =
        [-STANDARD_ERRORS, STANDARD_ERRORS].map(|errors| shown((mean + errors * error).exp()));
    let turns = logarithms.len();
    Ok(Finding::new(
        format!("{operation}: rate / before"),
        mean.exp(),
        Goal::AtLeast(0.98),
        format!("geometric mean of {turns} turns; 95% confidence interval {low} to {high}"),
    ))
}

/// Returns the logarithm of each turn's ratio. It starts new servers, because the memory layout of a
/// process affects its speed.
fn compare(lab: &mut Lab, earlier: &Path, prepare: Prepare<'_>, round: u64) -> Outcome<Vec<f64>> {
    let generator = lab.program("strongroom-load");
    let mut sides = Vec::new();
    for (name, program, sign) in [
        ("before", earlier.join("strongroom"), -1.0),
        ("after", lab.program("strongroom"), 1.0),
    ] {
        let folder = lab.folder().join(name);
        let server = start_program(&program, &folder)?;
        let load = prepare(&generator, &server, &folder)?.with("--warm-up", WARM_UP_SECONDS);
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
