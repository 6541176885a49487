//! The time to continue a journal after a crash.

use std::process::Command;

use super::finding::{Finding, Goal, shown};
use super::lab::Lab;
use super::load::{Run, middle};
use crate::Outcome;
use crate::run::output;

const KEYS_MAX: u64 = 1000;

/// Times the first calls after a power failure, beside an earlier build.
pub(crate) fn compare_crashes(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let earlier = lab
        .before
        .as_ref()
        .ok_or("name the folder of an earlier build with --before")?;
    let earlier =
        std::path::absolute(earlier.join("strongroom")).map_err(|error| error.to_string())?;
    let mut command = script(lab)?;
    let printed = output(command.env("STRONGROOM_BEFORE", earlier))?;
    let mut runs = Vec::new();
    for (round, line) in (0..).zip(printed.lines()) {
        lab.keep("crash", round, line);
        runs.push(Run::new(line));
    }
    let times = |call: &str| -> Outcome<_> {
        let (after, before) = (
            middle(&runs, &format!("{call}_after"))?,
            middle(&runs, &format!("{call}_before"))?,
        );
        Ok((
            after,
            before,
            format!("{} and {} seconds", shown(after), shown(before)),
        ))
    };
    let (after, before, basis) = times("decrypt")?;
    let what = "first Decrypt after a crash: time / that of the earlier build".to_owned();
    let decrypt = Finding::new(what, after / before, Goal::AtMost(1.0), basis);
    let (after, before, basis) = times("create")?;
    let what = "first CreateKey after a crash: seconds after the earlier build".to_owned();
    Ok(vec![
        decrypt,
        Finding::new(what, after - before, Goal::AtMost(5.0), basis),
    ])
}

fn script(lab: &Lab) -> Outcome<Command> {
    let folder = lab.folder().join("crash");
    let mut command = lab.script("restore/benchmark.py", &folder)?;
    let numbers = [lab.plan().keys.min(KEYS_MAX), lab.plan().rounds];
    command.args(numbers.map(|number| number.to_string()));
    Ok(command)
}
