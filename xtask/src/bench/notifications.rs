//! The cost for calls of a server whose webhook has every subscription and never answers, and the
//! time in which a webhook that answers hears of trouble.

use std::net::TcpListener;
use std::rc::Rc;

use super::deployment::Deployment;
use super::finding::{Finding, Goal, findings};
use super::lab::{Lab, Variant};
use super::load::{CPU, Load, RATE};
use super::symmetric::{of_base, side_by_side};
use crate::Outcome;
use crate::run::output;
use crate::tools::install_for_notifications;

const CONNECTIONS: u64 = 16;
const GROWTH_KIB_MAX: f64 = 8192.0;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    install_for_notifications()?;
    // The kernel completes its connections, and nothing reads them.
    let receiver = TcpListener::bind("127.0.0.1:0").map_err(|error| error.to_string())?;
    let address = receiver.local_addr().map_err(|error| error.to_string())?;
    let url = format!("http://{address}/");
    let mut all = measure_calls(lab, &url)?;
    all.push(measure_flood(lab, &url)?);
    all.extend(measure_arrivals(lab)?);
    Ok(all)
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

fn measure_flood(lab: &mut Lab, url: &str) -> Outcome<Finding> {
    let every_call = settings(url, r#", "Encrypt""#);
    let (_site, flooded) = Deployment::init(lab, "flooded", None, &every_call)?;
    let flooded = Rc::new(flooded);
    let flood = Variant::new("flood", &flooded, Load::new("Encrypt", CONNECTIONS));
    lab.run(&flood, 0)?;
    let before = flooded.resident_kib()?;
    for round in 0..lab.plan().rounds {
        lab.run(&flood, round)?;
    }
    let after = flooded.resident_kib()?;
    Ok(Finding::new(
        "KiB of growth while every Encrypt is an event for it",
        after.saturating_sub(before) as f64,
        Goal::AtMost(GROWTH_KIB_MAX),
        format!("from {before} to {after} KiB"),
    ))
}

/// Runs `conformance/nodes/notification_benchmark.py`, which starts its own clusters and receiver.
fn measure_arrivals(lab: &Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("arrivals");
    let mut command = lab.script("nodes/notification_benchmark.py", &folder)?;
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
