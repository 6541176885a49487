//! `strongroom access` among many principals, and over a log of ten million events.

use std::process::Command;

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::empty;

const EVENTS: u64 = 10_000_000;

/// Runs `conformance/cli/access_benchmark.py`, which starts its own servers.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("access");
    empty(&folder)?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    // The support modules require a default, which this script never calls.
    command.env("AWS_ENDPOINT_URL", "http://127.0.0.1:9");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.arg("cli/access_benchmark.py").arg(&folder);
    command.arg(lab.program("strongroom-audit-fill"));
    command.args([EVENTS, lab.plan().rounds].map(|number| number.to_string()));
    let printed = output(&mut command)?;
    empty(&folder)?;
    findings(&printed)
}
