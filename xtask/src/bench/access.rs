//! `strongroom access` among many principals and over a log of ten million events, and reads by a
//! user with a hundred permissions. With `--before`, it compares `access` and `report` with that build.

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;
use crate::server::empty;

const EVENTS: u64 = 10_000_000;

/// Runs `conformance/cli/access_benchmark.py`, which starts its own servers.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("access");
    let mut command = lab.script("cli/access_benchmark.py", &folder)?;
    command.arg(lab.program("strongroom-audit-fill"));
    command.args([EVENTS, lab.plan().rounds].map(|number| number.to_string()));
    command.arg(lab.program("strongroom-load"));
    command.args(
        lab.before
            .as_ref()
            .map(|folder| std::path::absolute(folder.join("strongroom")))
            .transpose()
            .map_err(|error| error.to_string())?,
    );
    let printed = output(&mut command)?;
    empty(&folder)?;
    findings(&printed)
}
