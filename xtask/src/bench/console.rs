//! The time that the web console takes to open its pages about access, in Chromium, in a large
//! account and in a small one on the same server.

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;
use crate::tools::install_browser;

const NAME: &str = "console";
const SECRETS: u64 = 10_000;
/// A first screen takes milliseconds, so each round opens it several times.
const OPENINGS_PER_ROUND: u64 = 5;

/// Runs `conformance/console/access_benchmark.py`, which prints a finding for each page.
pub(crate) fn measure_access(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let rounds = lab.plan().rounds * OPENINGS_PER_ROUND;
    install_browser()?;
    let folder = lab.folder().join(NAME);
    let mut command = lab.script("console/access_benchmark.py", &folder)?;
    command.args([SECRETS.to_string(), rounds.to_string()]);
    findings(&output(&mut command)?)
}
