//! Runs independent jobs concurrently and adds up their results. A job that fails stops no other.

use std::num::NonZero;
use std::process::Command;
use std::thread;

use crate::Outcome;
use crate::counts::Proof;
use crate::lanes;
use crate::parts;
use crate::run::exists;

/// The niceness of a key process's cryptographic threads (`crates/hsm/src/process.rs`).
const KEY_THREAD_NICENESS: &str = "10";

/// Named work that prints its totals and duration when it ends.
pub(crate) struct Job<'a> {
    pub(crate) name: &'static str,
    work: Box<dyn FnOnce() -> Outcome<Proof> + Send + 'a>,
}

impl Job<'_> {
    fn run(self) -> Proof {
        println!("--- {}", self.name);
        let (proof, summary) = parts::timed(self.name, self.work);
        println!("--- {summary}");
        proof
    }
}

pub(crate) fn job<'a>(
    name: &'static str,
    work: impl FnOnce() -> Outcome<Proof> + Send + 'a,
) -> Job<'a> {
    let work = Box::new(work);
    Job { name, work }
}

/// Creates a job that runs no tests.
pub(crate) fn step(name: &'static str, work: fn() -> Outcome<()>) -> Job<'static> {
    job(name, move || work().map(|()| Proof::default()))
}

/// One more than there are processors, because tests spend part of their time waiting.
pub(crate) fn concurrency() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get) + 1
}

/// Runs all `jobs` at once.
pub(crate) fn run_together(jobs: Vec<Job<'_>>) -> Outcome<Proof> {
    run(jobs.len(), jobs)
}

/// Runs test jobs in their order, which should be longest first, [`concurrency`] at a time.
pub(crate) fn run_tests(jobs: Vec<Job<'_>>) -> Outcome<Proof> {
    lower_priority();
    run(concurrency(), jobs)
}

/// Lowers the priority of this process for good. Otherwise the clients would keep all processors
/// busy and starve the cryptographic threads of the servers, which lower their own priority.
pub(crate) fn lower_priority() {
    let process = std::process::id().to_string();
    if !exists(Command::new("renice").args([KEY_THREAD_NICENESS, "-p", &process])) {
        eprintln!("renice failed, so tests that generate keys may be slow");
    }
}

/// Runs `jobs` in their order, `concurrency` at a time.
pub(crate) fn run(concurrency: usize, jobs: Vec<Job<'_>>) -> Outcome<Proof> {
    let mut total = Proof::default();
    for proof in lanes::run_in_lanes(concurrency, jobs, |_, job| job.run())? {
        total.add(proof);
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use super::{job, run};
    use crate::count::Count;

    #[test]
    fn a_failed_job_is_counted_and_stops_no_other() {
        for concurrency in [1, 3] {
            let jobs = vec![
                job("broken", || Err("no compiler".to_owned())),
                job("first", || Ok(Count::new(3, 0).into())),
                job("second", || Ok(Count::new(4, 1).into())),
            ];
            let tests = run(concurrency, jobs).unwrap().tests;
            assert_eq!((tests.passed, tests.failed), (7, 2));
            assert_eq!(tests.failures, ["broken: no compiler"]);
        }
    }
}
