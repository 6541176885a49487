//! Runs independent jobs concurrently and adds up their results. A job that fails stops no other.

use std::num::NonZero;
use std::process::Command;
use std::{fs, thread};

use crate::Outcome;
use crate::counts::Proof;
use crate::lanes;
use crate::parts;
use crate::run::exists;

/// The niceness of a key process's cryptographic threads (`crates/keys/key-process/src/process.rs`).
const KEY_THREAD_NICENESS: &str = "10";
const NICENESS_MAX: &str = "19";
/// Further lanes for the client suites, several of which wait for most of their time.
const WAITING_LANES: usize = 2;

/// Named work that prints its totals and duration when it ends.
pub(crate) struct Job<'a> {
    /// Selects it, together with the other shards of its suite.
    pub(crate) name: &'static str,
    title: String,
    work: Box<dyn FnOnce() -> Outcome<Proof> + Send + 'a>,
}

impl Job<'_> {
    /// Sets the name in its output.
    pub(crate) fn titled(self, title: String) -> Self {
        Self { title, ..self }
    }

    fn run(self) -> Proof {
        println!("--- {}", self.title);
        let (proof, summary) = parts::timed(&self.title, self.work);
        println!("--- {summary}");
        proof
    }
}

pub(crate) fn job<'a>(
    name: &'static str,
    work: impl FnOnce() -> Outcome<Proof> + Send + 'a,
) -> Job<'a> {
    let (title, work) = (name.to_owned(), Box::new(work));
    Job { name, title, work }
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

/// Runs test jobs in their order, which should be longest first.
pub(crate) fn run_tests(jobs: Vec<Job<'_>>) -> Outcome<Proof> {
    lower_priority();
    run(concurrency() + WAITING_LANES, jobs)
}

/// Runs `jobs` mostly in the processor time that tests leave idle.
pub(crate) fn run_in_background(concurrency: usize, jobs: Vec<Job<'_>>) -> Outcome<Proof> {
    renice(NICENESS_MAX);
    run(concurrency, jobs)
}

/// Lowers the priority of tests. Otherwise the clients would keep all processors busy and starve
/// the cryptographic threads of the servers, which lower their own priority.
pub(crate) fn lower_priority() {
    renice(KEY_THREAD_NICENESS);
}

/// Sets the niceness of the calling thread, and of the threads and processes that it starts later.
fn renice(niceness: &str) {
    // The link is PID/task/TID.
    let link = fs::read_link("/proc/thread-self").unwrap_or_default();
    let thread = link.file_name().unwrap_or_default();
    if !exists(Command::new("renice").args([niceness, "-p"]).arg(thread)) {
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
    use std::process::Command;

    use super::{NICENESS_MAX, job, run, run_in_background, run_together};
    use crate::count::Count;
    use crate::limit::SERIAL;
    use crate::run::output;

    fn niceness() -> String {
        output(&mut Command::new("nice")).unwrap().trim().to_owned()
    }

    #[test]
    fn background_jobs_lower_only_their_own_priority() {
        let _serial = SERIAL.lock();
        let (before, mut inside) = (niceness(), String::new());
        let lint = job("lint", || {
            inside = niceness();
            Ok(Count::default().into())
        });
        run_together(vec![job("lints", || run_in_background(1, vec![lint]))]).unwrap();
        assert_eq!((inside.as_str(), niceness()), (NICENESS_MAX, before));
    }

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
