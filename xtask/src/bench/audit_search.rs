//! The search for the one denied call in a log of a million records, and of ten million.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use super::finding::{Finding, Goal, shown};
use super::lab::Lab;
use super::load::{Run, middle};
use crate::Outcome;
use crate::run::output;
use crate::server::empty;

const NAME: &str = "audit-search";
const PROGRAM: &str = "strongroom-audit-search";
const ANY_PORT: &str = "127.0.0.1:0";
/// The segments that the benchmark writes are larger, and those of the idle server are smaller.
const FILLED_BYTES_MIN: u64 = 1 << 20;
const INDEX_POLLS_MAX: u32 = 1200;
const INDEX_POLL_PAUSE: Duration = Duration::from_millis(100);

/// A cold search is the first after a start. The files are in the page cache either way.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    lab.start(NAME, &[])?.stop()?;
    let small = grow_and_search(lab, "one million", &["1000000", "--denial"])?;
    let large = grow_and_search(lab, "ten million", &["9000000"])?;
    empty(&lab.folder().join(NAME))?;
    let mut findings = Vec::new();
    for kind in ["cold", "warm"] {
        let (few, many) = (middle(&small, kind)?, middle(&large, kind)?);
        findings.push(Finding::new(
            format!("{kind} search: seconds to find the denied call among a million"),
            few,
            Goal::AtMost(1.0),
            "all pages of SearchEvents",
        ));
        findings.push(Finding::new(
            format!("{kind} search: time among ten million, of one million"),
            many / few,
            Goal::AtMost(2.0),
            format!("{} of {} ms", shown(many * 1e3), shown(few * 1e3)),
        ));
    }
    Ok(findings)
}

fn grow_and_search(lab: &mut Lab, variant: &str, amount: &[&str]) -> Outcome<Vec<Run>> {
    let log = lab.folder().join(NAME).join("data").join("audit");
    let program = lab.program(PROGRAM);
    output(Command::new(&program).arg("fill").arg(&log).args(amount))?;
    let server = lab.resume(NAME, ANY_PORT)?;
    wait_for_index(&log)?;
    server.stop()?;
    let mut runs = Vec::new();
    for round in 0..lab.plan().rounds {
        let server = lab.resume(NAME, ANY_PORT)?;
        let line = output(Command::new(&program).arg("search").arg(&server.endpoint))?;
        server.stop()?;
        lab.keep(variant, round, line.trim());
        runs.push(Run::new(line.trim()));
    }
    Ok(runs)
}

fn wait_for_index(log: &Path) -> Outcome<()> {
    let fault = |error| format!("{}: {error}", log.display());
    let mut summaries = Vec::new();
    for entry in fs::read_dir(log).map_err(fault)? {
        let entry = entry.map_err(fault)?;
        let is_segment = entry.path().extension().is_some_and(|it| it == "log");
        if is_segment && entry.metadata().map_err(fault)?.len() >= FILLED_BYTES_MIN {
            let summary = log.join("index").join(entry.file_name());
            summaries.push(summary.with_extension("summary"));
        }
    }
    for _ in 0..INDEX_POLLS_MAX {
        if summaries.iter().all(|summary| summary.exists()) {
            return Ok(());
        }
        thread::sleep(INDEX_POLL_PAUSE);
    }
    Err("the audit log was not indexed in two minutes".to_owned())
}
