//! The parts of a long run: each tells its seconds when it ends, and fails alone. The last line counts all tests.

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
pub(crate) struct Part<'a> {
    pub(crate) name: String,
    work: Box<dyn FnOnce() -> Outcome<Proof> + 'a>,
}

impl<'a> Part<'a> {
    pub(crate) fn new(name: &str, work: impl FnOnce() -> Outcome<Proof> + 'a) -> Self {
        Self {
            name: name.to_owned(),
            work: Box::new(work),
        }
    }
}

/// The results of the parts that have run.
#[derive(Default)]
pub(crate) struct Report {
    summary: Vec<String>,
    all: Proof,
}

impl Report {
    /// Runs `part`, whose commands are ended at `stop`, and returns its own count.
    pub(crate) fn run(&mut self, part: Part<'_>, stop: Option<Instant>) -> Outcome<Count> {
        println!("=== {}", part.name);
        let before = cpu_seconds()?;
        let (proof, line) = timed(&part.name, || match stop {
            Some(stop) if Instant::now() >= stop => Err("left out, there was no time".to_owned()),
            Some(stop) => limit::until(stop, part.work),
            None => (part.work)(),
        });
        let line = format!("{line}, {} s of CPU", cpu_seconds()? - before);
        println!("=== {line}");
        self.summary.push(line);
        self.all.add(proof.clone());
        Ok(proof.tests)
    }

    /// Prints the parts once more, the skipped tests, `note`, the failures, and the total on the
    /// last line.
    pub(crate) fn close(self, note: &str) -> Outcome<()> {
        let Proof { mut tests, counts } = self.all;
        if env::var_os(ALL_SUITES_VARIABLE).is_some() {
            tests.fail_skipped_suites();
        }
        println!("\n{}", self.summary.join("\n"));
        println!("total CPU time: {} s", cpu_seconds()?);
        if !counts.is_empty() {
            println!("{counts}");
        }
        for test in &tests.skipped_tests {
            println!("skipped {test}");
        }
        for suite in &tests.skipped_suites {
            println!("skipped suite {suite}");
        }
        if !note.is_empty() {
            println!("{note}");
        }
        if !tests.failures.is_empty() {
            println!("failures:\n  {}", tests.failures.join("\n  "));
        }
        println!("{tests}");
        match tests.failed {
            0 => Ok(()),
            _ => Err("some tests failed".to_owned()),
        }
    }
}

/// Runs all `parts`, whatever becomes of the others, for at most `minutes` in all if given.
///
/// # Errors
/// When something failed, or a part was left out because there was no time.
pub(crate) fn run_all(parts: Vec<Part<'_>>, minutes: Option<u64>, note: &str) -> Outcome<()> {
    let stop = minutes.and_then(after_minutes);
    let mut report = Report::default();
    for part in parts {
        report.run(part, stop)?;
    }
    report.close(note)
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

/// Prints `reason`, and returns one failed test that the summary lists after `prefix`.
fn failure(prefix: &str, reason: &str) -> Proof {
    eprintln!("{reason}");
    Count {
        failures: vec![format!("{prefix}{reason}")],
        ..Count::new(0, 1)
    }
    .into()
}

pub(crate) fn after_minutes(minutes: u64) -> Option<Instant> {
    Instant::now().checked_add(Duration::from_secs(minutes.saturating_mul(60)))
}

#[cfg(test)]
mod tests {
    use super::{Part, Report, run_all};
    use crate::count::Count;
    use std::time::{Duration, Instant};

    fn passes() -> Part<'static> {
        Part::new("passes", || Ok(Count::new(3, 0).into()))
    }

    fn breaks() -> Part<'static> {
        Part::new("breaks", || Err("no compiler".to_owned()))
    }

    #[test]
    fn a_part_that_breaks_or_finds_no_time_is_a_failure_with_its_name() {
        let _serial = crate::limit::SERIAL.lock();
        let later = Instant::now() + Duration::from_secs(60);
        for (part, stop, passed, failures) in [
            (passes(), later, 3, vec![]),
            (breaks(), later, 0, vec!["breaks: no compiler"]),
            (
                passes(),
                Instant::now(),
                0,
                vec!["passes: left out, there was no time"],
            ),
        ] {
            let tests = Report::default().run(part, Some(stop)).unwrap();
            assert_eq!(
                (tests.passed, tests.failures),
                (passed, failures.iter().map(ToString::to_string).collect())
            );
        }
    }

    #[test]
    fn a_run_fails_with_any_of_its_parts() {
        let _serial = crate::limit::SERIAL.lock();
        assert!(run_all(vec![passes(), passes()], None, "").is_ok());
        assert!(run_all(vec![breaks(), passes()], Some(1), "").is_err());
        assert!(run_all(vec![passes()], Some(0), "").is_err());
    }
}
