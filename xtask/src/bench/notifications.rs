//! The cost for calls of a server whose webhook has every subscription and never answers, whether
//! its events outlast that, and the time in which a webhook that answers hears of trouble.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::rc::Rc;
use std::thread;
use std::time::{Duration, Instant};

use super::deployment::Deployment;
use super::finding::{Finding, Goal, findings};
use super::lab::{Lab, Variant};
use super::load::{CPU, Load, RATE};
use super::symmetric::{of_base, side_by_side};
use crate::Outcome;
use crate::run::output;
use crate::server::{member, number};
use crate::tools::install_for_notifications;

const CONNECTIONS: u64 = 16;
const PRINCIPALS: u64 = 10_000;
const GROWTH_KIB_MAX: f64 = 8192.0;
/// A summary waits up to a minute in memory, and another behind the single events.
const BACKLOG_TIME_MAX: Duration = Duration::from_secs(240);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    install_for_notifications()?;
    let (_receiver, address) = hang()?;
    let mut all = measure_calls(lab, &format!("http://{address}/"))?;
    all.extend(measure_flood(lab)?);
    all.extend(measure_arrivals(lab)?);
    Ok(all)
}

/// Returns a receiver whose connections the kernel completes, and nothing reads.
fn hang() -> Outcome<(TcpListener, SocketAddr)> {
    let receiver = TcpListener::bind("127.0.0.1:0").map_err(|error| error.to_string())?;
    let address = receiver.local_addr().map_err(|error| error.to_string())?;
    Ok((receiver, address))
}

fn measure_calls(lab: &mut Lab, url: &str) -> Outcome<Vec<Finding>> {
    let (_plain_site, plain) = Deployment::init(lab, "unsubscribed", None, "")?;
    let (site, subscribed) = Deployment::init(lab, "subscribed", None, &settings(url, ""))?;
    let (plain, subscribed) = (Rc::new(plain), Rc::new(subscribed));
    let load = Load::new("Encrypt", CONNECTIONS);
    let [base, measured] = side_by_side(
        lab,
        &load,
        [("unsubscribed", &plain), ("subscribed", &subscribed)],
    )?;
    site.wait_for_status("a", "webhook_delivery_failing")?;
    let what = |figure: &str| format!("Encrypt's {figure} with a hanging webhook, of that without");
    Ok(vec![
        of_base(what("rate"), &measured, &base, RATE, Goal::AtLeast(0.97))?,
        of_base(what("CPU time"), &measured, &base, CPU, Goal::Nothing)?,
    ])
}

fn measure_flood(lab: &mut Lab) -> Outcome<[Finding; 2]> {
    let (receiver, address) = hang()?;
    let every_call = settings(&format!("http://{address}/"), r#", "Encrypt""#);
    let (site, flooded) = Deployment::init(lab, "flooded", None, &every_call)?;
    let flooded = Rc::new(flooded);
    let flood = Variant::new("flood", &flooded, Load::new("Encrypt", CONNECTIONS));
    lab.run(&flood, 0)?;
    let before = flooded.resident_kib()?;
    for round in 0..lab.plan().rounds {
        lab.run(&flood, round)?;
    }
    let after = flooded.resident_kib()?;
    let growth = Finding::new(
        "KiB of growth while every Encrypt is an event for it",
        after.saturating_sub(before) as f64,
        Goal::AtMost(GROWTH_KIB_MAX),
        format!("from {before} to {after} KiB"),
    );
    site.wait_for_status("a", "webhook_delivery_failing")?;
    // The requests in its backlog were never accepted, and must not count.
    drop(receiver);
    let (calls, start) = (site.calls("Encrypt")?, Instant::now());
    let reported = receive(address, calls).map_err(|error| format!("the receiver: {error}"))?;
    let what = "of those events that it lacks once it answers";
    let basis = format!(
        "{reported} of {calls} within {} s",
        start.elapsed().as_secs()
    );
    let lost = match calls > 0.0 && (calls - reported).abs() < 0.5 {
        true => Finding::new(what, calls - reported, Goal::AtMost(0.0), basis),
        false => Finding::failed(what, Goal::AtMost(0.0), basis),
    };
    Ok([growth, lost])
}

/// Accepts messages until they report `calls` of Encrypt, or the time is up. Returns how many they do.
fn receive(address: SocketAddr, calls: f64) -> io::Result<f64> {
    let (receiver, start) = (TcpListener::bind(address)?, Instant::now());
    receiver.set_nonblocking(true)?;
    let mut counts = BTreeMap::new();
    while counts.values().sum::<f64>() < calls && start.elapsed() < BACKLOG_TIME_MAX {
        let body = match receiver.accept() {
            Ok((connection, _)) => answer(&connection)?,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                thread::sleep(POLL_INTERVAL);
                continue;
            }
            Err(error) => return Err(error),
        };
        if member(&body, "Name").is_some_and(|name| name == "Encrypt") {
            counts.extend(member(&body, "Id").zip(number(&body, "Count")));
        }
    }
    Ok(counts.values().sum())
}

/// Accepts one HTTP request, and returns its body.
fn answer(mut connection: &TcpStream) -> io::Result<String> {
    connection.set_read_timeout(Some(BACKLOG_TIME_MAX))?;
    let (mut request, mut length) = (BufReader::new(connection), 0);
    for line in request.by_ref().lines() {
        let line = line?.to_ascii_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().map_err(io::Error::other)?;
        }
    }
    let mut body = String::new();
    request.take(length).read_to_string(&mut body)?;
    connection.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")?;
    Ok(body)
}

/// Runs `conformance/nodes/notification_benchmark.py`, which starts its own clusters and receiver.
fn measure_arrivals(lab: &Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("arrivals");
    let mut command = lab.script("nodes/notification_benchmark.py", &folder)?;
    findings(&output(&mut command)?)
}

/// Runs `conformance/unattended/allow_benchmark.py`, which times `strongroom allow` and its message
/// in a large account. With `--before`, it compares the command's time with that build.
pub(crate) fn measure_allow(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("allow");
    let mut command = lab.script("unattended/allow_benchmark.py", &folder)?;
    command.arg(PRINCIPALS.to_string());
    if lab.before.is_some() {
        let earlier = std::path::absolute(lab.earlier_program()?);
        command.arg(earlier.map_err(|error| error.to_string())?);
    }
    findings(&output(&mut command)?)
}

fn settings(url: &str, further_events: &str) -> String {
    format!(
        r#"[heartbeat]
url = "{url}"
[[webhook]]
topic = "arn:aws:sns:us-east-1:111122223333:operators"
url = "{url}"
scope = "server"
conditions = true
events = ["default", {{ name = "value_read", resource = "root-password" }}{further_events}]
"#
    )
}
