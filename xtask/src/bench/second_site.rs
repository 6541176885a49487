//! A serving standby, compared with the single server whose journal it follows.

use std::fs::OpenOptions;
use std::io::Write;
use std::rc::Rc;
use std::thread;

use super::before::CONNECTIONS;
use super::deployment::Deployment;
use super::finding::{Finding, Goal, shown};
use super::journal::BACKUP_TABLE;
use super::lab::{Lab, Subject, Variant};
use super::load::{Load, RATE, Run};
use super::nodes::peak_kib;
use super::symmetric::of_base;
use crate::Outcome;
use crate::run::output;

const STANDBY_TABLE: &str = "[standby]\nserve = true\nmain_site = \"a\"\n";
const CHANGES_PER_SECOND: u32 = 100;
/// The changes begin before a measurement, and outlast it.
const MARGIN_SECONDS: u64 = 2;

/// Compares the rates of Decrypt, without and beside changes, and the peak memory.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let keys = lab.plan().keys;
    let (site, main) = Deployment::init(lab, "second-site", None, BACKUP_TABLE)?;
    // The standby follows the last tenth, so that its memory includes that work.
    site.fill(lab, &main, keys - keys / 10)?;
    let (main, standby) = (Rc::new(main), Rc::new(start_standby(&site)?));
    let key = site.fill(lab, &main, keys)?;
    let load = Load::new("Decrypt", CONNECTIONS).with("--key", &key);
    let variants = [
        Variant::new("single", &main, load.clone()),
        Variant::new("standby", &standby, load),
    ];
    let [alone, following] = lab.in_turns(&variants)?.try_into().map_err(|_| "no runs")?;
    let what = "the standby's Decrypt, of a single server's";
    let quiet = of_base(what.into(), &following, &alone, RATE, Goal::AtLeast(0.95))?;

    let (mut alone, mut following) = (Vec::new(), Vec::new());
    for round in 0..lab.plan().rounds {
        for (variant, runs) in variants.iter().zip([&mut alone, &mut following]) {
            runs.push(beside_changes(lab, &main, variant, round)?);
        }
    }
    let what = format!("the same beside {CHANGES_PER_SECOND} CreateKey a second");
    let busy = of_base(what, &following, &alone, RATE, Goal::AtLeast(0.95))?;

    let (own, base) = (peak_kib(&standby.processes)?, peak_kib(&main.processes)?);
    let basis = format!(
        "{} MiB of {}, {keys} keys",
        shown(own / 1024.0),
        shown(base / 1024.0)
    );
    let what = "the standby's peak memory, of a single server's".to_owned();
    let memory = Finding::new(what, own / base, Goal::AtMost(1.2), basis);
    Ok(vec![quiet, busy, memory])
}

fn start_standby(site: &Deployment) -> Outcome<Subject> {
    let addresses = site.configure("standby")?;
    let file = OpenOptions::new()
        .append(true)
        .open(site.folder().join("standby.toml"));
    file.and_then(|mut file| file.write_all(STANDBY_TABLE.as_bytes()))
        .map_err(|error| format!("the standby's configuration: {error}"))?;
    output(&mut site.command("standby", &["restore", "--standby"]))?;
    site.wait_until_ready(site.spawn("standby")?, &addresses)
}

/// Both servers do the same work in either variant, except for the measured calls.
fn beside_changes(lab: &mut Lab, main: &Subject, variant: &Variant, round: u64) -> Outcome<Run> {
    let (generator, seconds) = (
        lab.program("strongroom-load"),
        lab.plan().seconds + MARGIN_SECONDS,
    );
    let changes = Load::new("CreateKey", 8)
        .with("--rate", CHANGES_PER_SECOND)
        .with("--warm-up", 0);
    thread::scope(|scope| {
        let changing = scope.spawn(|| changes.run(&generator, main, seconds));
        let run = lab.run(variant, round)?;
        let changed = changing.join().map_err(|_| "the changes panicked")??;
        lab.keep("changes", round, changed.line());
        Ok(run)
    })
}
