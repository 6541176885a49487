//! The backup journal in a folder: its cost for calls, and the time to restore or promote.

pub(crate) mod traffic;

use std::fs;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::thread;
use std::time::{Duration, Instant};

use super::deployment::Deployment;
use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject};
use super::load::{CPU, Load, RATE, Run};
use super::nodes::peak_kib;
use super::symmetric::{of_base, side_by_side};
use crate::Outcome;
use crate::run::output;

const CONNECTIONS: u64 = 16;
/// The large store has this many times the keys of the small one.
const GROWTH: u64 = 10;
/// Linear growth, with half as much again for deeper indexes and noise.
const LINEAR: Goal = Goal::AtMost(15.0);
const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Compares a server with a required journal to one with only scheduled backups.
pub(crate) fn measure_calls(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let start = |mode| {
        let name = format!("journal-{mode}");
        let (_, server) = Deployment::init(lab, &name, None, &backup_table(mode))?;
        Ok::<_, String>(Rc::new(server))
    };
    let (off, required) = (start("off")?, start("required")?);
    let pair = [("off", &off), ("required", &required)];
    let encrypts = side_by_side(lab, &Load::new("Encrypt", CONNECTIONS), pair)?;
    let creations = side_by_side(lab, &Load::new("CreateKey", CONNECTIONS), pair)?;
    Ok(vec![
        compare("Encrypt's rate", &encrypts, RATE, Goal::AtLeast(0.98))?,
        compare("Encrypt's CPU", &encrypts, CPU, Goal::AtMost(1.02))?,
        compare("CreateKey's rate", &creations, RATE, Goal::AtLeast(0.5))?,
    ])
}

/// Promotes a standby that has followed the creation of the last tenth of its keys.
pub(crate) fn measure_promotion(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let keys = lab.plan().keys;
    let (site, main) = Deployment::init(lab, "promotion", None, &backup_table("required"))?;
    site.fill(lab, &main, keys - keys / 10)?;
    let addresses = site.configure("standby")?;
    output(&mut site.command("standby", &["restore", "--standby"]))?;
    let standby = site.spawn("standby")?;
    site.wait_for_status("standby", "\"state\": \"standby\"")?;
    let last = site.fill(lab, &main, keys)?;
    drop(main);

    let start = Instant::now();
    output(&mut site.command("standby", &["promote", "--yes"]))?;
    let standby = site.wait_until_ready(standby, &addresses)?;
    encrypt(lab, &standby, &last)?;
    let serving = start.elapsed().as_secs_f64();
    site.fill(lab, &standby, keys + 1)?;
    let creating = start.elapsed().as_secs_f64();
    let finding = |(call, seconds)| {
        let what = format!("seconds from `promote` to the first {call}");
        Finding::new(what, seconds, Goal::AtMost(10.0), format!("{keys} keys"))
    };
    Ok([("Encrypt", serving), ("CreateKey", creating)]
        .map(finding)
        .into())
}

/// Restores a store at two sizes. All its keys are in the journal, and none in a backup.
pub(crate) fn measure_restores(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (few, many) = (lab.plan().keys, lab.plan().keys.saturating_mul(GROWTH));
    let (site, main) = Deployment::init(lab, "restore", None, &backup_table("required"))?;
    let small = restore(lab, &site, &main, few)?;
    let large = restore(lab, &site, &main, many)?;
    drop(main);
    fs::remove_dir_all(site.folder()).map_err(|error| format!("the stores: {error}"))?;
    let figures = [
        ("restore_seconds", "seconds of `restore`"),
        ("serving_seconds", "seconds until the first Encrypt"),
        ("restore_mib", "peak MiB of `restore`"),
        ("server_mib", "peak MiB of the restored server"),
    ];
    let (small, large) = ([small], [large]);
    let findings = figures.iter().map(|(name, what)| {
        let what = format!("{what} at {many} keys, of that at {few}");
        of_base(what, &large, &small, name, LINEAR)
    });
    findings.collect()
}

/// Restores one journal of `--keys` keys with this build and with that in the folder `--before`.
pub(crate) fn compare_restores(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let earlier = lab
        .before
        .clone()
        .ok_or("name the folder of an earlier build with --before")?;
    let keys = lab.plan().keys;
    let earlier =
        std::path::absolute(earlier.join("strongroom")).map_err(|error| error.to_string())?;
    // The earlier build writes the journal, because it may not read this one's stored version.
    let (site, main) = Deployment::init_with(
        earlier.clone(),
        lab,
        "restore-before",
        None,
        &backup_table("required"),
    )?;
    site.fill(lab, &main, keys)?;
    drop(main);
    site.configure("copy")?;
    let programs = [("before", earlier), ("after", lab.program("strongroom"))];
    let mut sides = [Vec::new(), Vec::new()];
    for round in 0..lab.plan().rounds {
        for ((name, program), runs) in programs.iter().zip(&mut sides) {
            let program = fs::canonicalize(program)
                .map_err(|error| format!("{}: {error}", program.display()))?;
            let mut command = Command::new(program);
            command.current_dir(site.folder());
            command.args(["restore", "--until", "end", "--config=copy.toml"]);
            let start = Instant::now();
            let (_, mib) = output_and_peak_mib(command)?;
            let seconds = start.elapsed().as_secs_f64();
            fs::remove_dir_all(site.folder().join("copy"))
                .map_err(|error| format!("the copy: {error}"))?;
            let line = format!("{{\"seconds\":{seconds},\"MiB\":{mib}}}");
            lab.keep(name, round, &line);
            runs.push(Run::new(&line));
        }
    }
    fs::remove_dir_all(site.folder()).map_err(|error| format!("the store: {error}"))?;
    let [before, after] = &sides;
    let finding = |(name, limit)| {
        let what = format!("`restore` of {keys} keys: {name} / before");
        of_base(what, after, before, name, Goal::AtMost(limit))
    };
    [("seconds", 1.0 / 3.0), ("MiB", 1.0)]
        .into_iter()
        .map(finding)
        .collect()
}

fn backup_table(mode: &str) -> String {
    format!("[backup]\nfolder = \"backups\"\njournal = \"{mode}\"\n")
}

/// Returns the median ratio of the rounds, with its quartiles.
fn compare(what: &str, [off, on]: &[Vec<Run>; 2], name: &str, goal: Goal) -> Outcome<Finding> {
    let what = format!("{what} with the journal, of that without");
    let mut finding = of_base(what, on, off, name, goal)?;
    let ratios = on
        .iter()
        .zip(off)
        .map(|(on, off)| Ok(on.number(name)? / off.number(name)?));
    let mut ratios = ratios.collect::<Outcome<Vec<f64>>>()?;
    ratios.sort_by(f64::total_cmp);
    let quarter = ratios.len() / 4;
    if let Some((low, high)) = ratios.get(quarter).zip(ratios.iter().nth_back(quarter)) {
        finding.basis += &format!("; quartiles {} and {}", shown(*low), shown(*high));
    }
    Ok(finding)
}

/// Fills the store to `keys` keys, and restores a copy, which must serve the last one.
fn restore(lab: &mut Lab, site: &Deployment, main: &Subject, keys: u64) -> Outcome<Run> {
    let last = site.fill(lab, main, keys)?;
    let name = format!("at-{keys}");
    let addresses = site.configure(&name)?;

    let start = Instant::now();
    let (printed, restore_mib) =
        output_and_peak_mib(site.command(&name, &["restore", "--until", "end"]))?;
    let restore_seconds = start.elapsed().as_secs_f64();
    let time = printed.split_whitespace().last().unwrap_or_default();
    let copy = site.spawn(&name)?;
    site.wait_for_status(&name, "anchor_mismatch")?;
    output(&mut site.command(&name, &["anchor", "accept", "--backup", time]))?;
    let copy = site.wait_until_ready(copy, &addresses)?;
    encrypt(lab, &copy, &last)?;
    let serving_seconds = start.elapsed().as_secs_f64();

    let server_mib = peak_kib(&copy.processes)? / 1024.0;
    let line = format!(
        "{{\"restore_seconds\":{restore_seconds},\"serving_seconds\":{serving_seconds},\
         \"restore_mib\":{restore_mib},\"server_mib\":{server_mib}}}"
    );
    println!("{keys} keys: {line}");
    lab.keep(&name, 0, &line);
    Ok(Run::new(&line))
}

fn encrypt(lab: &Lab, server: &Subject, key: &str) -> Outcome<()> {
    let load = Load::new("Encrypt", 1)
        .with("--key", key)
        .with("--calls", 1);
    load.prepare(&lab.program("strongroom-load"), server)
}

/// Runs a command whose output fits in a pipe.
fn output_and_peak_mib(mut command: Command) -> Outcome<(String, f64)> {
    let fault = |error| format!("strongroom restore: {error}");
    let child = command.stdout(Stdio::piped()).spawn().map_err(fault)?;
    let mut peak = 0.0;
    // A process that has exited reports no memory.
    while let Ok(kib) = peak_kib(&[child.id()]) {
        peak = kib;
        thread::sleep(MEMORY_POLL_INTERVAL);
    }
    let done = child.wait_with_output().map_err(fault)?;
    if !done.status.success() {
        return Err(format!("strongroom restore: {}", done.status));
    }
    Ok((String::from_utf8_lossy(&done.stdout).into(), peak / 1024.0))
}
