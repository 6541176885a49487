//! The key inventory of a large account as an auditor uses it: pages, exports, and the latency of
//! Encrypt beside them. The server has a memory limit.

use std::process::Command;

use super::finding::{Finding, Goal};
use super::lab::Lab;
use super::sizing::start_limited;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::{member, number};

/// Runs `conformance/console/inventory_benchmark.py`, which prints one finding on each line.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let plan = *lab.plan();
    let (_cgroup, server) = start_limited(lab, plan.keys)?;
    let service = server
        .processes
        .first()
        .ok_or("the server has no process")?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.args(["console/inventory_benchmark.py", &server.endpoint]);
    command.args(
        [u64::from(*service), plan.keys, plan.rounds, plan.seconds]
            .map(|number| number.to_string()),
    );
    let printed = output(&mut command)?;
    server.stop()?;
    findings(&printed)
}

/// Reads the output of a script that prints one finding on each line.
pub(super) fn findings(printed: &str) -> Outcome<Vec<Finding>> {
    printed
        .lines()
        .map(|line| finding(line).ok_or_else(|| format!("not a finding: {line}")))
        .collect()
}

pub(super) fn finding(line: &str) -> Option<Finding> {
    let goal = number(line, "at_most").map_or(Goal::Nothing, Goal::AtMost);
    Some(Finding::new(
        member(line, "what")?,
        number(line, "figure")?,
        goal,
        member(line, "basis")?,
    ))
}
