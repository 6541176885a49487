//! The disk space of an audit record, and searches of a long log.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal, findings, shown};
use super::lab::{Lab, Variant};
use super::load::Load;
use crate::Outcome;
use crate::run::output;
use crate::server::empty;

const RECORD_BYTES_MAX: f64 = 300.0;
const RECORDS: u64 = 10_000_000;

/// What a record takes in the log, checkpoints and headers included.
pub(crate) fn bytes(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let server = Rc::new(lab.start("audit-bytes", &[])?);
    lab.run(&Variant::new("load", &server, Load::new("Encrypt", 16)), 0)?;
    drop(server);
    let data = lab.folder().join("audit-bytes").join("data");
    let mut command = Command::new(lab.program("strongroom"));
    let verdict = output(command.args(["audit", "verify", "--data"]).arg(&data))?;
    let line = verdict
        .lines()
        .find_map(|line| line.strip_prefix("records"));
    let records = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
    let records = records.filter(|records| *records > 0.0);
    let records = records.ok_or_else(|| format!("no records in {verdict}"))?;
    let bytes = log_bytes(&data.join("audit"))?;
    let basis = format!("{} bytes, {} records", shown(bytes), shown(records));
    let goal = Goal::AtMost(RECORD_BYTES_MAX);
    Ok(vec![Finding::new(
        "bytes of log for an Encrypt",
        bytes / records,
        goal,
        basis,
    )])
}

/// Runs `conformance/cli/audit_benchmark.py`, which starts its own servers.
pub(crate) fn history(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("audit-history");
    let mut command = lab.script("cli/audit_benchmark.py", &folder)?;
    command.args(["strongroom-audit-fill", "strongroom-load"].map(|name| lab.program(name)));
    command.args([RECORDS, lab.plan().rounds].map(|number| number.to_string()));
    let printed = output(&mut command)?;
    empty(&folder)?;
    findings(&printed)
}

fn log_bytes(folder: &Path) -> Outcome<f64> {
    let fault = |error| format!("{}: {error}", folder.display());
    let mut bytes: u64 = 0;
    for entry in fs::read_dir(folder).map_err(fault)? {
        let entry = entry.map_err(fault)?;
        let path = entry.path();
        if path.extension().is_some_and(|suffix| suffix == "log") {
            bytes = bytes.saturating_add(entry.metadata().map_err(fault)?.len());
        }
    }
    Ok(bytes as f64)
}
