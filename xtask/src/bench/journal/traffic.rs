//! The bytes that a journal writes, and the time to read it from a bucket or continue it after a crash.

use std::env;
use std::process::Command;

use crate::Outcome;
use crate::bench::finding::{Finding, Goal, shown};
use crate::bench::lab::Lab;
use crate::bench::load::{Run, middle};
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::empty;
use crate::tools::install_seaweedfs;

const BUSY_KEYS_MAX: u64 = 1000;
const MINUTES: u64 = 60;
/// A server writes at least one file a minute.
const FILES_PER_DAY: u64 = 24 * 60;

/// Runs an idle server beside one that only decrypts, for an hour.
pub(crate) fn measure_size(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let keys = lab.plan().keys.min(BUSY_KEYS_MAX);
    let mut command = script(lab, "size", [keys, MINUTES])?;
    let (ratio, basis) = compare(lab, &mut command, ["busy", "idle"], "bytes")?;
    let what = format!("journal in an hour: {keys} keys that only decrypt / idle");
    Ok(vec![Finding::new(what, ratio, Goal::AtMost(10.0), basis)])
}

/// Restores a day's files from a real store.
pub(crate) fn measure_latency(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut command = script(lab, "latency", [FILES_PER_DAY, lab.plan().rounds])?;
    let mut path = install_seaweedfs()?.into_os_string();
    path.push(":");
    path.push(env::var_os("PATH").unwrap_or_default());
    let (ratio, basis) = compare(lab, command.env("PATH", path), ["far", "near"], "seconds")?;
    let what = format!("restore of {FILES_PER_DAY} files: time with 20 ms of latency / without");
    Ok(vec![Finding::new(what, ratio, Goal::AtMost(2.0), basis)])
}

/// Times the first calls after a power failure, beside an earlier build.
pub(crate) fn compare_crashes(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let earlier = lab
        .before
        .as_ref()
        .ok_or("name the folder of an earlier build with --before")?;
    let earlier =
        std::path::absolute(earlier.join("strongroom")).map_err(|error| error.to_string())?;
    let mut command = script(
        lab,
        "crash",
        [lab.plan().keys.min(BUSY_KEYS_MAX), lab.plan().rounds],
    )?;
    let runs = rounds(lab, command.env("STRONGROOM_BEFORE", earlier), "crash")?;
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

fn rounds(lab: &mut Lab, command: &mut Command, name: &str) -> Outcome<Vec<Run>> {
    let mut runs = Vec::new();
    for (round, line) in (0..).zip(output(command)?.lines()) {
        lab.keep(name, round, line);
        runs.push(Run::new(line));
    }
    Ok(runs)
}

fn script(lab: &Lab, name: &str, numbers: [u64; 2]) -> Outcome<Command> {
    let folder = lab.folder().join(name);
    empty(&folder)?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    // The support modules require it, but the script calls only servers of its own.
    command.env("AWS_ENDPOINT_URL", "");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.args(["restore/benchmark.py", name]).arg(folder);
    command.args(numbers.map(|number| number.to_string()));
    Ok(command)
}

/// Returns the ratio of two figures that `command` prints, and a text with both.
fn compare(
    lab: &mut Lab,
    command: &mut Command,
    [figure, base]: [&str; 2],
    unit: &str,
) -> Outcome<(f64, String)> {
    let runs = rounds(lab, command, figure)?;
    let (figure, base) = (middle(&runs, figure)?, middle(&runs, base)?);
    Ok((
        figure / base,
        format!("{} and {} {unit}", shown(figure), shown(base)),
    ))
}
