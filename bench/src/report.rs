//! What a run says: one JSON object. Times are microseconds; rates are per second.

use serde::Serialize;

use crate::process::Used;
use crate::tally::Tally;

/// A run.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// The first group, whose figures the object has itself.
    #[serde(flatten)]
    pub main: Figures,
    /// CPU of the load itself for an answer.
    pub own_cpu_us_per_request: f64,
    /// CPU of the server's processes for an answer of any group.
    pub server_cpu_us_per_request: f64,
    /// CPU of the server's processes for a second.
    pub server_cpu_us_per_second: f64,
    /// The server's memory at the end, in KiB.
    pub server_resident_kib: u64,
    /// What of it lies in no file.
    pub server_anonymous_kib: u64,
    /// The other groups.
    pub beside: Vec<Figures>,
}

/// The figures of a group.
#[derive(Clone, Debug, Serialize)]
pub struct Figures {
    /// What was asked.
    pub operation: String,
    /// How many connections asked.
    pub connections: usize,
    /// How long, in seconds.
    pub seconds: f64,
    /// Good answers.
    pub good: u64,
    /// Good answers a second.
    pub good_per_second: f64,
    /// Latencies of good answers, from when the request was due.
    pub p50_us: f64,
    /// 90 of 100 are not longer.
    pub p90_us: f64,
    /// 95 of 100.
    pub p95_us: f64,
    /// 99 of 100.
    pub p99_us: f64,
    /// 999 of 1000.
    pub p999_us: f64,
    /// The longest.
    pub max_us: f64,
    /// Requests that were due and never sent.
    pub unsent: u64,
    /// Answers that were not good, and failures of connections.
    pub errors_total: u64,
    /// They, by kind.
    pub errors: Vec<Error>,
    /// The errors that are a `ThrottlingException`.
    pub throttled: u64,
}

/// Errors of a kind.
#[derive(Clone, Debug, Serialize)]
pub struct Error {
    /// The status and the error's name, or what failed.
    pub kind: String,
    /// How many there were.
    pub count: u64,
    /// The first.
    pub first: String,
}

/// The CPU time and memory of a run.
#[derive(Clone, Copy, Debug)]
pub struct Costs {
    /// Of the load, between the window's ends.
    pub own_cpu_micros: u64,
    /// Of the server, between the window's ends.
    pub server_cpu_micros: u64,
    /// Of the server, at the window's end.
    pub server: Used,
}

impl Report {
    /// A report of groups, the first of which is the one that matters. `None` without any.
    pub fn new(groups: Vec<Figures>, costs: Costs) -> Option<Self> {
        let answers = groups.iter().map(|figures| figures.good).sum();
        let seconds = groups.first()?.seconds;
        let mut groups = groups.into_iter();
        Some(Self {
            main: groups.next()?,
            own_cpu_us_per_request: ratio(costs.own_cpu_micros, answers),
            server_cpu_us_per_request: ratio(costs.server_cpu_micros, answers),
            server_cpu_us_per_second: float(costs.server_cpu_micros) / seconds,
            server_resident_kib: costs.server.resident_kib,
            server_anonymous_kib: costs.server.anonymous_kib,
            beside: groups.collect(),
        })
    }
}

impl Figures {
    /// The figures of what a group counted in `seconds`.
    pub fn new(operation: &str, connections: usize, seconds: f64, tally: &Tally) -> Self {
        let micros = |per_mille| float(tally.latencies.quantile(per_mille)) / 1000.0;
        let errors = tally.errors.kinds().map(|(kind, count, first)| Error {
            kind: kind.to_owned(),
            count,
            first: first.to_owned(),
        });
        Self {
            operation: operation.to_owned(),
            connections,
            seconds,
            good: tally.good,
            good_per_second: float(tally.good) / seconds,
            p50_us: micros(500),
            p90_us: micros(900),
            p95_us: micros(950),
            p99_us: micros(990),
            p999_us: micros(999),
            max_us: float(tally.latencies.longest()) / 1000.0,
            unsent: tally.unsent,
            errors_total: tally.errors.total(),
            errors: errors.collect(),
            throttled: tally
                .errors
                .kinds()
                .filter(|(kind, ..)| kind.ends_with("ThrottlingException"))
                .map(|(_, count, _)| count)
                .sum(),
        }
    }

    /// Whether every request was sent and answered well.
    pub fn is_good(&self) -> bool {
        self.errors_total == 0 && self.unsent == 0 && self.good > 0
    }
}

/// `part` of `whole`; 0 of nothing.
fn ratio(part: u64, whole: u64) -> f64 {
    if whole == 0 {
        return 0.0;
    }
    float(part) / float(whole)
}

fn float(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Costs, Figures, Report};
    use crate::process::Used;
    use crate::tally::Tally;

    #[test]
    fn figures_are_of_the_window() {
        let mut tally = Tally::default();
        for micros in [100, 200, 300, 400] {
            tally.latencies.record(Duration::from_micros(micros));
        }
        tally.good = 4;
        let figures = Figures::new("Encrypt", 1, 2.0, &tally);
        assert!(figures.is_good());
        assert!((figures.good_per_second - 2.0).abs() < 1e-9);
        assert!((figures.p50_us - 200.0).abs() < 2.0);
        let costs = Costs {
            own_cpu_micros: 40,
            server_cpu_micros: 80,
            server: Used::default(),
        };
        let other = Figures {
            good: 4,
            ..figures.clone()
        };
        let report = Report::new(vec![figures, other], costs).unwrap();
        assert!((report.server_cpu_us_per_request - 10.0).abs() < 1e-9);
        assert!((report.server_cpu_us_per_second - 40.0).abs() < 1e-9);
        let json = serde_json::to_string(&report).unwrap();
        assert!(json.contains(r#""good_per_second":2.0"#), "{json}");
    }

    #[test]
    fn a_run_without_good_answers_is_no_success() {
        let empty = Tally::default();
        assert!(!Figures::new("Encrypt", 1, 1.0, &empty).is_good());
        let mut tally = Tally { good: 1, ..empty };
        tally.errors.note("400 X", "x");
        assert!(!Figures::new("Encrypt", 1, 1.0, &tally).is_good());
    }
}
