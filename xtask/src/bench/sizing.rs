//! The memory, disk space, start time and etcd space of a server with many keys.

mod cgroup;
mod seeding;

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use super::deployment::{Etcd, get};
use super::finding::{Finding, Goal, median, shown};
use super::lab::{Lab, Subject};
use super::load::{Load, RATE};
use super::nodes::peak_kib;
use crate::Outcome;
use crate::run::output;
use crate::server::{Server, empty};
use cgroup::Cgroup;
use seeding::seeded;

/// The folder of the copy that is measured. The seeded folder stays unchanged.
const COPY: &str = "sizing";
const GROWTH: Goal = Goal::AtMost(11.0);
const LIMIT_MIB: u64 = 512;
/// A quarter of the limit stays free for bursts, the kernel and the page cache.
const LIMITED_PEAK: Goal = Goal::AtMost(0.75 * LIMIT_MIB as f64);
const LIMITED_KEYS_MAX: u64 = 100_000;
/// The limited server works for this many times `--seconds`, so that it also stores its metrics.
const LIMITED_RUNS: u64 = 30;
const MIB: f64 = 1024.0 * 1024.0;

/// A running copy of a seeded server.
struct Sample {
    name: String,
    server: Subject,
    store_mib: f64,
    /// The seconds from each crash to the first Encrypt.
    starts: Vec<f64>,
}

/// Compares a server with `--keys` keys to one with a tenth of them.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    crate::tools::install_for_nodes()?;
    let many = lab.plan().keys;
    let few = many.div_ceil(10);
    let (mut small, mut large) = (Sample::start(lab, few)?, Sample::start(lab, many)?);
    for _ in 0..lab.plan().rounds {
        (small, large) = (small.crash(lab)?, large.crash(lab)?);
    }
    println!("starts: {:.2?} s and {:.2?} s", small.starts, large.starts);
    let pairs = small.figures(lab)?.into_iter().zip(large.figures(lab)?);
    let findings = pairs.map(|((name, small, goal), (_, large, _))| {
        let basis = format!("{} of {}", shown(large), shown(small));
        Finding::new(
            format!("{name}: {many} keys / {few}"),
            large / small,
            goal,
            basis,
        )
    });
    Ok(findings.collect())
}

/// Lists and uses every key on a server in a cgroup. Fails if a call fails or a process is killed.
pub(crate) fn measure_limited(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let keys = lab.plan().keys.min(LIMITED_KEYS_MAX);
    let (folder, program) = (lab.folder().join(COPY), lab.program("strongroom-load"));
    let (cgroup, server) = start_limited(lab, keys)?;
    let member = *server
        .processes
        .first()
        .ok_or("the server has no process")?;
    let seconds = LIMITED_RUNS * lab.plan().seconds;
    let (run, peak) = cgroup.peak_during(member, || {
        Load::new("GetResources", 1)
            .with("--walk", "GetResources")
            .run(&program, &server, 0)?;
        encrypt().with("--calls", keys).prepare(&program, &server)?;
        encrypt()
            .with("--prepared", keys)
            .run(&program, &server, seconds)
    })?;
    lab.keep("limited", 0, run.line());
    let resident = peak_kib(&server.processes)? / 1024.0;
    drop(server);
    empty(&folder)?;
    Ok(vec![Finding::new(
        format!("peak unreclaimable MiB with {keys} keys in use, limited to {LIMIT_MIB}"),
        peak as f64 / MIB,
        LIMITED_PEAK,
        format!(
            "{} Encrypts per second for {seconds} s; {resident:.0} MiB with mapped files",
            shown(run.number(RATE)?)
        ),
    )])
}

/// Starts a copy of the seeded server in a cgroup, which must outlive it.
fn start_limited(lab: &Lab, keys: u64) -> Outcome<(Cgroup, Subject)> {
    let folder = lab.folder().join(COPY);
    seeding::copy(&lab.folder().join(seeded(lab, keys)?), &folder)?;
    let cgroup = Cgroup::create(LIMIT_MIB << 20)?;
    let mut command = cgroup.command(&lab.program("strongroom"));
    command.arg("dev");
    let server = Server::resume(command, &folder, "127.0.0.1:0")?;
    let metrics = get(server.metrics.trim_start_matches("http://"), "")?;
    if !metrics.contains(&format!(
        "strongroom_memory_limit_bytes {}\n",
        LIMIT_MIB << 20
    )) {
        return Err("the server has not found the limit of its cgroup".to_owned());
    }
    let server = Subject::of(server);
    lab.wait_for_survey(COPY)?;
    Ok((cgroup, server))
}

impl Sample {
    fn start(lab: &Lab, keys: u64) -> Outcome<Self> {
        let name = format!("{COPY}-{keys}");
        let folder = lab.folder().join(&name);
        seeding::copy(&lab.folder().join(seeded(lab, keys)?), &folder)?;
        let store_mib = disk_mib(&folder.join("data/store.db"))?;
        let server = lab.resume(&name, "127.0.0.1:0")?;
        lab.wait_for_survey(&name)?;
        Ok(Self {
            name,
            server,
            store_mib,
            starts: Vec::new(),
        })
    }

    fn crash(mut self, lab: &Lab) -> Outcome<Self> {
        let program = lab.program("strongroom-load");
        // A change outdates the manifest that an orderly stop leaves for the next start.
        Load::new("CreateKey", 1)
            .with("--calls", 1)
            .prepare(&program, &self.server)?;
        // This sends SIGKILL.
        drop(self.server);
        let start = Instant::now();
        self.server = lab.resume(&self.name, "127.0.0.1:0")?;
        encrypt()
            .with("--calls", 1)
            .prepare(&program, &self.server)?;
        self.starts.push(start.elapsed().as_secs_f64());
        lab.wait_for_survey(&self.name)?;
        Ok(self)
    }

    fn figures(self, lab: &Lab) -> Outcome<Vec<(&'static str, f64, Goal)>> {
        let folder = lab.folder().join(&self.name);
        let start = median(self.starts).ok_or("nothing was started")?;
        let peak = peak_kib(&self.server.processes)? / 1024.0;
        self.server.stop()?;
        let etcd = etcd_mib(lab, &folder)?;
        empty(&folder)?;
        Ok(vec![
            ("peak MiB of memory after a crash", peak, GROWTH),
            ("seconds from a crash to the first Encrypt", start, GROWTH),
            ("MiB of store.db", self.store_mib, Goal::Nothing),
            ("MiB in etcd", etcd, Goal::Nothing),
        ])
    }
}

/// Encrypts with one key after another, each named by its alias.
fn encrypt() -> Load {
    Load::new("Encrypt", 16)
        .with(
            "--body",
            r#"{"KeyId":"alias/tenant-${number}","Plaintext":"${text}"}"#,
        )
        .with("--expect", "CiphertextBlob")
}

/// Copies the store in `folder` to an empty etcd, and returns the space that it takes there.
fn etcd_mib(lab: &Lab, folder: &Path) -> Outcome<f64> {
    let etcd = Etcd::with_members(&folder.join("etcd"), 1)?;
    let mut command = Command::new(lab.program("strongroom-seed"));
    command.arg("upload").arg(folder.join("data"));
    output(command.arg(format!("etcd://{}/sizing", etcd.addresses.join(","))))?;
    Ok(etcd.metric("etcd_mvcc_db_total_size_in_use_in_bytes")? / MIB)
}

fn disk_mib(path: &Path) -> Outcome<f64> {
    let printed = output(Command::new("du").arg("-sk").arg(path))?;
    let kib = printed
        .split_whitespace()
        .next()
        .and_then(|kib| kib.parse::<f64>().ok());
    Ok(kib.ok_or_else(|| format!("du printed {printed:?}"))? / 1024.0)
}
