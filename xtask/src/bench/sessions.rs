//! Encrypt with a role session, compared with the build in the folder `--before`: on a new server,
//! and after many other sources of sessions have ended.

use super::before::{CONNECTIONS, TURN_SECONDS, WARM_UP_SECONDS, compare_builds};
use super::finding::{Finding, Goal};
use super::lab::{Lab, start_program};
use super::load::Load;
use crate::Outcome;
use crate::run::output;

const ENDED_SOURCES: u64 = 10_000;
const RATE_KEPT_MIN: f64 = 0.97;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let findings = [0, ENDED_SOURCES].into_iter().map(|ended| {
        let what = format!("Encrypt with a role session after {ended} ended sources");
        let finding = compare_builds(lab, &what, &|lab, name, program| {
            let (generator, folder) = (lab.program("strongroom-load"), lab.folder().join(name));
            let server = start_program(program, &folder)?;
            // The earlier build may be unable to end a source.
            let count = if name == "after" { ended } else { 0 };
            let mut script =
                lab.script("cli/session_benchmark.py", &lab.folder().join("session"))?;
            let printed = output(script.args([server.endpoint.clone(), count.to_string()]))?;
            let options = ["--key", "--access-key", "--secret-key", "--session-token"];
            let mut load = Load::new("Encrypt", CONNECTIONS).with("--warm-up", WARM_UP_SECONDS);
            let mut values = printed.lines();
            for option in options {
                load = load.with(
                    option,
                    values.next().ok_or(format!("no value for {option}"))?,
                );
            }
            Ok(Box::new(move || {
                load.run(&generator, &server, TURN_SECONDS)
            }))
        })?;
        let goal = Goal::AtLeast(RATE_KEPT_MIN);
        Ok(Finding { goal, ..finding })
    });
    findings.collect()
}
