//! Successful calls and memory when calls arrive four times as fast as the server can answer them.

use std::rc::Rc;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Variant};
use super::load::{Load, RATE, middle};
use super::symmetric::of_base;
use crate::Outcome;

const OVERLOAD: f64 = 4.0;
/// Enough callers to reach the server's capacity.
const SATURATING_CONNECTIONS: u64 = 64;
/// Nearly all that a server accepts. Once each has a call waiting, further calls wait in the client.
const OVERLOADING_CONNECTIONS: u64 = 4000;
/// Operations, with the seconds of overload before counting starts. Signatures queue for long enough
/// to be throttled.
const OPERATIONS: [(&str, u64); 2] = [("Encrypt", 3), ("Sign-RSA_4096", 14)];
const MEMORY: &str = "server_resident_kib";

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut findings = Vec::new();
    for (operation, warm_up) in OPERATIONS {
        findings.extend(compare(lab, operation, warm_up)?);
    }
    Ok(findings)
}

fn compare(lab: &mut Lab, operation: &str, warm_up: u64) -> Outcome<[Finding; 3]> {
    let server = Rc::new(lab.start("overload", &[])?);
    let keys = lab.folder().join("overload/keys");
    let load = Load::new(operation, SATURATING_CONNECTIONS).with("--keys-file", keys.display());
    let (mut saturated, mut crowded, mut overloaded) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..lab.plan().rounds {
        // This call waits behind any abandoned work, which would understate the capacity.
        load.clone()
            .with("--calls", 1)
            .prepare(&lab.program("strongroom-load"), &server)?;
        let capacity = lab.run(&Variant::new("capacity", &server, load.clone()), round)?;
        let rate = capacity.number(RATE)?;
        let offering = |multiple: f64, warm_up| {
            load.clone()
                .with_connections(OVERLOADING_CONNECTIONS)
                .with("--rate", multiple * rate)
                .with("--warm-up", warm_up)
                .overloading()
        };
        let (full, excess) = (offering(1.0, 1), offering(OVERLOAD, warm_up));
        saturated.push(capacity);
        crowded.push(lab.run(&Variant::new("same connections", &server, full), round)?);
        overloaded.push(lab.run(&Variant::new("overload", &server, excess), round)?);
    }
    let what = format!("{operation}: successes at {OVERLOAD} times the capacity / at capacity");
    // This separates the cost of the excess calls from that of many connections.
    let same = format!("{what} on the same connections");
    let same = of_base(same, &overloaded, &crowded, RATE, Goal::AtLeast(0.9))?;
    let mut successes = of_base(what, &overloaded, &saturated, RATE, Goal::AtLeast(0.9))?;
    successes.basis += &format!(
        "; per round, {} throttled and {} without a free connection",
        middle(&overloaded, "throttled")?,
        middle(&overloaded, "unsent")?
    );
    let (early, late) = overloaded.split_at(overloaded.len() / 2);
    let (early, late) = (middle(early, MEMORY)?, middle(late, MEMORY)?);
    let memory = Finding::new(
        format!("{operation}: memory under overload, later rounds / earlier rounds"),
        late / early,
        Goal::AtMost(1.1),
        format!("{} of {} MiB", shown(late / 1024.0), shown(early / 1024.0)),
    );
    Ok([successes, same, memory])
}
