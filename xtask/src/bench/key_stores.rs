//! Custom key stores: Encrypt under a key in an HSM, other keys while an XKS proxy hangs, and the
//! latency of Strongroom's own proxy.

use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, Subject, Variant, free_address};
use super::load::{Load, RATE, Run};
use super::symmetric::of_base;
use super::tls::certify;
use super::xks_proxy;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::root;
use crate::server::{empty, member};

const NAME: &str = "key-stores";
const SCRIPT: &str = "conformance/key_stores/bench_setup.py";
const CONNECTIONS: u64 = 16;
/// The callers that wait for the proxy that hangs.
const HANGING_CONNECTIONS: u64 = 64;
/// Longer than any run. The load is killed when the run beside it ends.
const HANGING_SECONDS: u64 = 3600;
const P99: &str = "p99_us";

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut findings = measure_kms(lab)?;
    findings.extend(xks_proxy::measure(lab)?);
    Ok(findings)
}

fn measure_kms(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let files = lab.folder().join("key-stores-files");
    empty(&files)?;
    certify(&files)?;
    let address = free_address()?;
    let endpoint = format!("https://127.0.0.1={address}");
    let ca = files.join("certificate.pem").display().to_string();
    let server = Rc::new(lab.start(NAME, &["--xks-endpoint", &endpoint, "--xks-ca", &ca])?);
    let (_proxy, keys) = set_up(lab, &server, &files, &address)?;
    let load = |name, connections| -> Outcome<Load> {
        let key = member(&keys, name).ok_or_else(|| format!("{SCRIPT} created no key"))?;
        Ok(Load::new("Encrypt", connections).with("--key", key))
    };
    let ordinary = Variant::new("ordinary key", &server, load("ordinary", CONNECTIONS)?);
    let in_cluster = Variant::new("HSM key", &server, load("in_cluster", CONNECTIONS)?);
    let beside = Variant::new("beside a hanging proxy", &server, ordinary.load.clone());
    let hanging = load("hanging", HANGING_CONNECTIONS)?.with("--seconds", HANGING_SECONDS);

    let (mut ordinary_runs, mut cluster_runs, mut beside_runs) =
        (Vec::new(), Vec::new(), Vec::new());
    for round in 0..lab.plan().rounds {
        cluster_runs.push(lab.run(&in_cluster, round)?);
        ordinary_runs.push(lab.run(&ordinary, round)?);
        let mut command = hanging.command(&lab.program("strongroom-load"), &server);
        let mut callers = Other::start(&mut command, &files.join("hanging.log"))?;
        beside_runs.push(lab.run(&beside, round)?);
        if !callers.is_running() {
            return Err(format!(
                "the load on the hanging proxy ended; see {}",
                files.display()
            ));
        }
    }
    findings(&ordinary_runs, &cluster_runs, &beside_runs)
}

fn findings(ordinary: &[Run], in_cluster: &[Run], beside: &[Run]) -> Outcome<Vec<Finding>> {
    let rate = "Encrypt a second under an HSM key / an ordinary key".to_owned();
    let latency =
        format!("Encrypt p99 while {HANGING_CONNECTIONS} callers wait for a proxy / alone");
    Ok(vec![
        of_base(rate, in_cluster, ordinary, RATE, Goal::AtLeast(0.5))?,
        of_base(latency, beside, ordinary, P99, Goal::AtMost(2.0))?,
    ])
}

/// Creates the stores. Returns the proxy, and a JSON object with the keys.
fn set_up(lab: &Lab, server: &Subject, files: &Path, address: &str) -> Outcome<(Other, String)> {
    let (_, port) = address.rsplit_once(':').unwrap_or_default();
    let mut command = Command::new(python_programs()?.join("python"));
    command
        .arg(root().join(SCRIPT))
        .arg(&server.endpoint)
        .arg(lab.folder().join(NAME))
        .arg(files)
        .arg(port)
        .env("PYTHONPATH", root().join("conformance/support"))
        .env("STRONGROOM", lab.program("strongroom"))
        .env("NO_PROXY", "127.0.0.1")
        .stdin(Stdio::null());
    Other::start_and_read_line(&mut command)
}
