//! Compares two clusters of three nodes, of which one copies its audit logs. They take many short
//! turns, so that changes in the machine's speed affect both. Two starts of the same cluster can
//! differ too, so many pairs are compared.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use super::CONNECTIONS;
use crate::Outcome;
use crate::bench::deployment::{Deployment, Etcd};
use crate::bench::finding::{Finding, Goal, shown};
use crate::bench::lab::{Lab, Subject};
use crate::bench::load::{Load, Run};
use crate::run::output;

const PAIRS_MIN: u64 = 20;
const ROUNDS: u64 = 8;
/// A turn is as long as the pause between two batches of a copy.
const TURN_SECONDS: f64 = 0.5;
/// Student's t for a confidence of 95% after [`PAIRS_MIN`] pairs.
pub(crate) const STANDARD_ERRORS: f64 = 2.1;
const COPY_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const FOLLOWERS: [&str; 2] = ["b", "c"];

struct Cluster {
    deployment: Deployment,
    leader: Subject,
    followers: Vec<Subject>,
}

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    crate::tools::install_for_nodes()?;
    let etcd = Etcd::start(&lab.folder().join("etcd"))?;
    let pairs = lab.plan().rounds.max(PAIRS_MIN);
    let logarithms = (0..pairs)
        .map(|pair| compare(lab, &etcd, pair))
        .collect::<Outcome<Vec<_>>>()?;
    let (mean, deviation, error) = statistics(&logarithms);
    let [low, high] =
        [-STANDARD_ERRORS, STANDARD_ERRORS].map(|errors| (mean + errors * error).exp());
    Ok(vec![
        Finding::new(
            "CPU of three nodes per Encrypt with copies, of that without",
            mean.exp(),
            Goal::Nothing,
            format!(
                "geometric mean of {pairs} pairs; standard deviation {}",
                shown(deviation)
            ),
        ),
        Finding::new(
            "the upper end of its 95% confidence interval",
            high,
            Goal::AtMost(1.05),
            format!("{} to {}; more --rounds narrow it", shown(low), shown(high)),
        ),
    ])
}

/// Starts a pair of clusters, and returns the mean logarithm of their ratio.
fn compare(lab: &mut Lab, etcd: &Etcd, pair: u64) -> Outcome<f64> {
    let start = |copies: bool| {
        Cluster::start(
            lab,
            &format!("copies-{pair}-{}", u8::from(copies)),
            etcd,
            &format!("copy_audit_log = {copies}"),
        )
    };
    let (copied, uncopied) = if pair.is_multiple_of(2) {
        (start(true)?, start(false)?)
    } else {
        let uncopied = start(false)?;
        (start(true)?, uncopied)
    };
    copied.wait_for_copies()?;

    let mut logarithms = Vec::new();
    for round in pair * ROUNDS..(pair + 1) * ROUNDS {
        // Both are charged for the whole round, so both have the same idle time.
        let (start, base_start) = (copied.cpu_ticks()?, uncopied.cpu_ticks()?);
        let (calls, base_calls) = if round.is_multiple_of(2) {
            (copied.encrypt(lab)?, uncopied.encrypt(lab)?)
        } else {
            let base_calls = uncopied.encrypt(lab)?;
            (copied.encrypt(lab)?, base_calls)
        };
        copied.wait_for_copies()?;
        let (ticks, base_ticks) = (
            copied.cpu_ticks()? - start,
            uncopied.cpu_ticks()? - base_start,
        );
        for (name, ticks, calls) in [
            ("copied", ticks, calls),
            ("uncopied", base_ticks, base_calls),
        ] {
            lab.keep(
                name,
                round,
                &format!("{{\"cpu_ticks\":{ticks},\"good\":{calls}}}"),
            );
        }
        logarithms.push((ticks / calls).ln() - (base_ticks / base_calls).ln());
    }

    Ok(statistics(&logarithms).0)
}

impl Cluster {
    /// Starts three nodes, and warms them up.
    fn start(lab: &Lab, name: &str, etcd: &Etcd, setting: &str) -> Outcome<Self> {
        let (deployment, leader) = Deployment::init(lab, name, Some(etcd), setting)?;
        let followers = FOLLOWERS
            .iter()
            .map(|name| deployment.join(name))
            .collect::<Outcome<_>>()?;
        let cluster = Self {
            deployment,
            leader,
            followers,
        };
        cluster.encrypt(lab)?;
        Ok(cluster)
    }

    /// Loads the leader for one turn, and returns the number of calls.
    fn encrypt(&self, lab: &Lab) -> Outcome<f64> {
        let mut command = Load::new("Encrypt", CONNECTIONS)
            .with(
                "--keys-file",
                self.deployment.folder().join("ids").display(),
            )
            .with("--warm-up", 0)
            .with("--seconds", TURN_SECONDS)
            .command(&lab.program("strongroom-load"), &self.leader);
        Run::new(&output(&mut command)?).number("good")
    }

    fn cpu_ticks(&self) -> Outcome<f64> {
        let nodes = self.followers.iter().chain([&self.leader]);
        nodes
            .flat_map(|node| &node.processes)
            .map(|process| cpu_ticks(*process))
            .sum()
    }

    fn wait_for_copies(&self) -> Outcome<()> {
        let (folder, start) = (self.deployment.folder(), Instant::now());
        let written = segment_bytes(&folder.join("a/audit"));
        let has_copy = |node: &str| {
            let copies = fs::read_dir(folder.join(node).join("audit/copies"));
            copies
                .into_iter()
                .flatten()
                .flatten()
                .any(|copy| segment_bytes(&copy.path()) >= written)
        };
        while let Some(node) = FOLLOWERS.into_iter().find(|node| !has_copy(node)) {
            if start.elapsed() > COPY_TIMEOUT {
                return Err(format!(
                    "node {node} lacks some of the {written} bytes of the log"
                ));
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

/// Returns `utime` plus `stime` of proc_pid_stat(5), which include threads that have ended.
fn cpu_ticks(process: u32) -> Outcome<f64> {
    let path = format!("/proc/{process}/stat");
    let stat = fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
    let (_, fields) = stat
        .rsplit_once(')')
        .ok_or_else(|| format!("{path}: no command name"))?;
    let times = fields.split_whitespace().skip(11).take(2);
    times
        .map(|time| {
            time.parse::<f64>()
                .map_err(|error| format!("{path}: {error}"))
        })
        .sum()
}

fn segment_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let segments =
        entries.filter(|entry| entry.path().extension().is_some_and(|kind| kind == "log"));
    segments
        .filter_map(|entry| Some(entry.metadata().ok()?.len()))
        .sum()
}

/// Returns the mean of a sample, its standard deviation, and the standard error of the mean.
pub(crate) fn statistics(values: &[f64]) -> (f64, f64, f64) {
    let count = f64::from(u32::try_from(values.len()).unwrap_or(u32::MAX));
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    let deviation = (squares / (count - 1.0)).sqrt();
    (mean, deviation, deviation / count.sqrt())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_spread_is_that_of_a_sample() {
        assert_eq!(super::statistics(&[2.0, 2.0, 2.0, 6.0]), (3.0, 2.0, 1.0));
    }
}
