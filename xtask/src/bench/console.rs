//! The time that the web console takes to show the first rows of its pages, in Chromium.

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;
use crate::tools::install_browser;

const NAME: &str = "console";
const RESOURCES: u64 = 10_000;
/// A first screen takes milliseconds, so each round of a comparison opens it several times.
const OPENINGS_PER_ROUND: u64 = 5;

/// Compares the pages about access in a large account and in a small one on the same server.
pub(crate) fn measure_access(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    run(lab, "access", lab.plan().rounds * OPENINGS_PER_ROUND)
}

/// Times the pages in an account with [`RESOURCES`] keys, secrets and users.
pub(crate) fn measure_pages(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    run(lab, "pages", lab.plan().rounds)
}

/// Runs `conformance/console/access_benchmark.py`, which prints a finding for each page.
fn run(lab: &Lab, measurement: &str, openings: u64) -> Outcome<Vec<Finding>> {
    install_browser()?;
    let folder = lab.folder().join(NAME);
    let mut command = lab.script("console/access_benchmark.py", &folder)?;
    command.args([measurement, &RESOURCES.to_string(), &openings.to_string()]);
    findings(&output(&mut command)?)
}
