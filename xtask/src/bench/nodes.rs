//! Three nodes on etcd beside a single production server: the cost of an Encrypt, the latency of a
//! change, and the time and memory that a new node needs.

use std::fs;
use std::rc::Rc;
use std::thread;
use std::time::{Duration, Instant};

use super::deployment::{Deployment, Etcd};
use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject, Variant};
use super::load::{CPU, Load, middle};
use super::symmetric::of_base;
use crate::Outcome;
use crate::run::run;

const CONNECTIONS: u64 = 16;
/// How long the calls to etcd are counted while no client calls.
const IDLE_TIME: Duration = Duration::from_secs(10);

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    crate::tools::install_for_nodes()?;
    let etcd = Etcd::start(&lab.folder().join("etcd"))?;
    let (_, single) = Deployment::init(lab, "single", None, "")?;
    let (nodes, leader) = Deployment::init(lab, "nodes", Some(&etcd), "")?;
    let (follower, _third) = (nodes.join("b")?, nodes.join("c")?);
    let [single, leader, follower] = [single, leader, follower].map(Rc::new);

    let mut findings = compare(lab, [&single, &leader, &follower])?;
    findings.push(calls_to_etcd(lab, &etcd, &follower)?);
    let most = lab.plan().keys;
    for keys in [most.div_ceil(10), most] {
        findings.extend(join(lab, &nodes, &leader, keys)?);
    }
    Ok(findings)
}

fn compare(lab: &mut Lab, servers: [&Rc<Subject>; 3]) -> Outcome<Vec<Finding>> {
    let variants = |load: Load| {
        let named = ["single", "leader", "follower"].into_iter().zip(servers);
        let variants = named.map(|(name, server)| Variant::new(name, server, load.clone()));
        variants.collect::<Vec<_>>()
    };
    let encrypts = lab.in_turns(&variants(Load::new("Encrypt", CONNECTIONS)))?;
    let changes = lab.in_turns(&variants(Load::new("CreateKey", 1)))?;
    let ([single, encrypts @ ..], [single_changes, changes @ ..]) = (&*encrypts, &*changes) else {
        return Err("nothing was run".to_owned());
    };
    let mut findings = Vec::new();
    for ((role, encrypts), changes) in ["leader", "follower"].iter().zip(encrypts).zip(changes) {
        let what = format!("Encrypt's CPU on the {role}, of a single server's");
        findings.push(of_base(what, encrypts, single, CPU, Goal::AtMost(1.1))?);
        for percentile in ["p50", "p99"] {
            let name = format!("{percentile}_us");
            let millis = |runs| middle(runs, &name).map(|micros| micros / 1000.0);
            let what = format!("CreateKey at the {role}: {percentile} in ms");
            let basis = format!("single server: {}", shown(millis(single_changes)?));
            findings.push(Finding::new(what, millis(changes)?, Goal::Nothing, basis));
        }
    }
    Ok(findings)
}

/// Nodes renew their leases at a fixed rate, whatever clients do. Encrypt must add nothing to it.
fn calls_to_etcd(lab: &mut Lab, etcd: &Etcd, node: &Rc<Subject>) -> Outcome<Finding> {
    let ids = lab.folder().join("nodes/counted");
    let load = Load::new("Encrypt", CONNECTIONS).with("--keys-file", ids.display());
    run(load
        .command(&lab.program("strongroom-load"), node)
        .arg("--only-keys"))?;
    let load = Variant::new("counted", node, load);
    let idle = etcd.calls_per_second(|| {
        thread::sleep(IDLE_TIME);
        Ok(())
    })?;
    let mut encrypts = 0.0;
    let loaded = etcd.calls_per_second(|| {
        for run in lab.in_turns(&[load])?.concat() {
            encrypts += run.number("good")?;
        }
        Ok(())
    })?;
    let what = "calls to etcd per second during Encrypts, of those when idle";
    let basis = format!("{} of {}; {encrypts} Encrypts", shown(loaded), shown(idle));
    Ok(Finding::new(what, loaded / idle, Goal::AtMost(1.1), basis))
}

/// Fills the store to `keys` keys. Then a new node joins, must use the last key, and is removed.
fn join(lab: &mut Lab, nodes: &Deployment, leader: &Subject, keys: u64) -> Outcome<[Finding; 2]> {
    let program = lab.program("strongroom-load");
    let last = nodes.fill(lab, leader, keys)?;

    let name = format!("at-{keys}");
    let start = Instant::now();
    let node = nodes.join(&name)?;
    let seconds = start.elapsed().as_secs_f64();
    let encrypt = Load::new("Encrypt", 1).with("--key", last);
    encrypt.with("--calls", 1).prepare(&program, &node)?;
    let mib = peak_kib(&node.processes)? / 1024.0;
    drop(node);
    nodes.remove(&name)?;

    lab.keep(
        &name,
        0,
        &format!("{{\"seconds\":{seconds},\"mib\":{mib}}}"),
    );
    let finding = |unit, figure, basis| {
        let what = format!("{unit} to join at {keys} keys");
        Finding::new(what, figure, Goal::Nothing, basis)
    };
    Ok([
        finding("seconds", seconds, "from `node invite` until ready"),
        finding("MiB", mib, "VmHWM of the service and the key process"),
    ])
}

pub(super) fn peak_kib(processes: &[u32]) -> Outcome<f64> {
    let peaks = processes.iter().map(|process| {
        let path = format!("/proc/{process}/status");
        let status = fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
        kib.ok_or_else(|| format!("{path}: no VmHWM"))
    });
    peaks.sum()
}
