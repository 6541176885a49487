//! The parts of a long run: each may have a limit, tells its seconds when it ends, and fails alone. The last line counts all tests.

use std::time::{Duration, Instant};
use std::{env, fs};

use crate::Outcome;
use crate::count::Count;
use crate::counts::Proof;
use crate::limit;

/// If this variable is set, a skipped suite fails the run.
const ALL_SUITES_VARIABLE: &str = "STRONGROOM_REQUIRE_ALL_SUITES";
/// The unit of the times in `/proc`, which does not depend on the kernel's configuration.
const TICKS_PER_SECOND: u64 = 100;

/// A part of a run.
#[derive(Clone, Copy)]
pub(crate) struct Part {
    /// What it is called in the output.
    pub(crate) name: &'static str,
    /// How long it may take, if it has a limit of its own. Its commands are ended then.
    pub(crate) minutes_max: Option<u64>,
    /// Does it.
    pub(crate) run: fn() -> Outcome<Proof>,
}

/// Runs all `parts`, whatever becomes of the others, for at most `minutes` in all if given.
///
/// # Errors
/// When something failed, or a part was left out because there was no time.
pub(crate) fn run_all(parts: &[Part], minutes: Option<u64>) -> Outcome<()> {
    let stop = minutes.and_then(after_minutes);
    let (mut all, mut summary) = (Proof::default(), Vec::new());
    for part in parts {
        println!("=== {}", part.name);
        let before = cpu_seconds()?;
        let (proof, line) = run(part, stop);
        let line = format!("{line}, {} s of CPU", cpu_seconds()? - before);
        println!("=== {line}");
        summary.push(line);
        all.add(proof);
    }
    if env::var_os(ALL_SUITES_VARIABLE).is_some() {
        all.tests.fail_skipped_suites();
    }
    summary.push(format!("total CPU time: {} s", cpu_seconds()?));
    close(&summary, &all)
}

/// Returns the user and system time of this process and of the descendants that were waited for.
fn cpu_seconds() -> Outcome<u64> {
    let path = "/proc/self/stat";
    let status = fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))?;
    // proc(5): fields 14 to 17. The second, the name, may contain any character.
    let fields = status.rsplit(") ").next().unwrap_or_default().split(' ');
    let ticks: Result<u64, _> = fields.skip(11).take(4).map(str::parse::<u64>).sum();
    Ok(ticks.map_err(|error| format!("{path}: {error}"))? / TICKS_PER_SECOND)
}

/// Runs `work`, and returns its result with a line that gives its totals and duration. An error
/// counts as one failed test.
pub(crate) fn timed(name: &str, work: impl FnOnce() -> Outcome<Proof>) -> (Proof, String) {
    let begun = Instant::now();
    let proof = work().unwrap_or_else(|reason| failure(&format!("{name}: "), &reason));
    let seconds = begun.elapsed().as_secs();
    let line = format!("{name}: {}, {seconds} s", proof.tests);
    (proof, line)
}

fn run(part: &Part, stop: Option<Instant>) -> (Proof, String) {
    timed(part.name, || {
        if stop.is_some_and(|stop| Instant::now() >= stop) {
            return Err("left out, there was no time".to_owned());
        }
        let own_stop = part.minutes_max.and_then(after_minutes);
        match own_stop.into_iter().chain(stop).min() {
            Some(stop) => limit::until(stop, part.run),
            None => (part.run)(),
        }
    })
}

/// Prints `reason`, and returns one failed test that the summary lists after `prefix`.
pub(crate) fn failure(prefix: &str, reason: &str) -> Proof {
    eprintln!("{reason}");
    Count {
        failures: vec![format!("{prefix}{reason}")],
        ..Count::new(0, 1)
    }
    .into()
}

/// Prints the parts once more, what failed, and the total on the last line.
fn close(summary: &[String], all: &Proof) -> Outcome<()> {
    let Proof { tests, counts } = all;
    println!("\n{}", summary.join("\n"));
    if !counts.is_empty() {
        println!("{counts}");
    }
    for suite in &tests.skipped_suites {
        println!("skipped suite {suite}");
    }
    for failure in &tests.failures {
        println!("  {failure}");
    }
    println!("{tests}");
    match tests.failed {
        0 => Ok(()),
        _ => Err("some tests failed".to_owned()),
    }
}

fn after_minutes(minutes: u64) -> Option<Instant> {
    Instant::now().checked_add(Duration::from_secs(minutes.saturating_mul(60)))
}

#[cfg(test)]
mod tests {
    use super::{Part, run, run_all};
    use crate::count::Count;
    use std::time::{Duration, Instant};

    const PASSES: Part = Part {
        name: "passes",
        minutes_max: None,
        run: || Ok(Count::new(3, 0).into()),
    };
    const BREAKS: Part = Part {
        name: "breaks",
        minutes_max: Some(1),
        run: || Err("no compiler".to_owned()),
    };

    #[test]
    fn a_part_that_breaks_or_finds_no_time_is_a_failure_with_its_name() {
        let _serial = crate::limit::SERIAL.lock();
        let later = Instant::now() + Duration::from_secs(60);
        for (part, stop, passed, failures) in [
            (PASSES, later, 3, vec![]),
            (BREAKS, later, 0, vec!["breaks: no compiler"]),
            (
                PASSES,
                Instant::now(),
                0,
                vec!["passes: left out, there was no time"],
            ),
        ] {
            let tests = run(&part, Some(stop)).0.tests;
            assert_eq!(
                (tests.passed, tests.failures),
                (passed, failures.iter().map(ToString::to_string).collect())
            );
        }
    }

    #[test]
    fn a_run_fails_with_any_of_its_parts() {
        let _serial = crate::limit::SERIAL.lock();
        assert!(run_all(&[PASSES, PASSES], None).is_ok());
        assert!(run_all(&[BREAKS, PASSES], Some(1)).is_err());
        assert!(run_all(&[PASSES], Some(0)).is_err());
    }
}
