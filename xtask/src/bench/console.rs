//! The time that the web console takes to list and search keys, and to open its pages about access,
//! in Chromium, in a large account and in a small one on the same server.

use std::process::Command;

use super::finding::{Finding, Goal, shown};
use super::inventory::finding;
use super::lab::Lab;
use super::load::{Run, middle};
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::empty;
use crate::tools::install_browser;

const NAME: &str = "console";
const KEYS_MAX: u64 = 10_000;
const SECRETS: u64 = 10_000;
/// A first screen takes milliseconds, so each round opens it several times.
const OPENINGS_PER_ROUND: u64 = 5;
const SECONDS_MAX: f64 = 1.0;
/// The members of each line that the script prints, with their descriptions.
const FIGURES: [(&str, &str); 3] = [
    ("first_page", "from sign-in to the complete first page"),
    ("whole_alias", "to find a key by its alias"),
    ("part_of_alias", "to search all aliases for a substring"),
];

/// Runs `conformance/console/benchmark.py`, which prints a line for each account in each round.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (keys, rounds) = (lab.plan().keys.min(KEYS_MAX), lab.plan().rounds);
    let printed = run_script(lab, "console/benchmark.py", keys, rounds)?;
    let lines: Vec<&str> = printed.lines().collect();
    let (mut small, mut large) = (Vec::new(), Vec::new());
    for (round, pair) in (0..).zip(lines.chunks(2)) {
        let [of_small, of_large] = pair else {
            return Err("a round lacks the result of one account".to_owned());
        };
        lab.keep("small account", round, of_small);
        lab.keep("large account", round, of_large);
        small.push(Run::new(of_small));
        large.push(Run::new(of_large));
    }
    let findings = FIGURES.iter().map(|(member, description)| {
        let (seconds, baseline) = (middle(&large, member)?, middle(&small, member)?);
        let (ratio, few) = (shown(seconds / baseline), middle(&small, "keys")?);
        Ok(Finding::new(
            format!("console with {keys} keys: seconds {description}"),
            seconds,
            Goal::AtMost(SECONDS_MAX),
            format!("{ratio} times the {} s with {few} keys", shown(baseline)),
        ))
    });
    findings.collect()
}

/// Runs `conformance/console/access_benchmark.py`, which prints a finding for each page.
pub(crate) fn measure_access(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let rounds = lab.plan().rounds * OPENINGS_PER_ROUND;
    let printed = run_script(lab, "console/access_benchmark.py", SECRETS, rounds)?;
    printed
        .lines()
        .map(|line| finding(line).ok_or_else(|| format!("not a finding: {line}")))
        .collect()
}

fn run_script(lab: &Lab, script: &str, size: u64, rounds: u64) -> Outcome<String> {
    install_browser()?;
    let folder = lab.folder().join(NAME);
    empty(&folder)?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    // The support modules require it, but the scripts call only servers of their own.
    command.env("AWS_ENDPOINT_URL", "");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.arg(script).arg(&folder);
    output(command.args([size.to_string(), rounds.to_string()]))
}
