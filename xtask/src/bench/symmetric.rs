//! What every request costs: symmetric operations held against the bound, which answers the same bytes without a thought.

use std::rc::Rc;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject, Variant};
use super::load::{CPU, Load, RATE, Run, middle, ratio, spread};
use crate::Outcome;

const OPERATIONS: [&str; 3] = ["Encrypt", "Decrypt", "GenerateDataKey"];
const CONNECTIONS: [u64; 2] = [16, 64];
const OPEN_LOOP_CONNECTIONS: u64 = 64;

/// Rate and CPU of symmetric operations, of the bound's.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let server = lab.server()?;
    let mut findings = Vec::new();
    for connections in CONNECTIONS {
        findings.extend(against_hello(lab, &server, connections)?);
    }
    Ok(findings)
}

fn against_hello(lab: &mut Lab, server: &Rc<Subject>, connections: u64) -> Outcome<Vec<Finding>> {
    let (rate, cpu) = (Goal::AtLeast(0.65), Goal::AtMost(1.8));
    let hello = lab.hello()?;
    let bound = Variant::new("hello", &hello, Load::new("Encrypt", connections));
    let ours = OPERATIONS
        .into_iter()
        .map(|operation| Variant::new(operation, server, Load::new(operation, connections)));
    let variants: Vec<Variant> = std::iter::once(bound).chain(ours).collect();
    let series = lab.in_turns(&variants)?;
    let (bound, ours) = series.split_first().ok_or("nothing was run")?;
    let mut findings = Vec::new();
    for (operation, runs) in OPERATIONS.iter().zip(ours) {
        let what = format!("{operation}, {connections} connections");
        findings.push(of_base(
            format!("{what}: rate of hello's"),
            runs,
            bound,
            RATE,
            rate,
        )?);
        findings.push(of_base(
            format!("{what}: CPU of hello's"),
            runs,
            bound,
            CPU,
            cpu,
        )?);
    }
    Ok(findings)
}

/// What a figure is of another's in the same rounds.
pub(crate) fn of_base(
    what: String,
    runs: &[Run],
    base: &[Run],
    name: &str,
    goal: Goal,
) -> Outcome<Finding> {
    let (ours, theirs) = (middle(runs, name)?, middle(base, name)?);
    let [lowest, highest] = spread(runs, base, name)?.map(shown);
    let basis = format!(
        "{} of {}; rounds {lowest} to {highest}",
        shown(ours),
        shown(theirs)
    );
    Ok(Finding::new(what, ratio(runs, base, name)?, goal, basis))
}

/// Latencies at a quarter and at half of the server's highest rate, of the bound's at the same rate.
pub(crate) fn open_loop(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let server = &lab.server()?;
    let load = Load::new("Encrypt", OPEN_LOOP_CONNECTIONS);
    let highest = lab.in_turns(&[Variant::new("highest rate", server, load.clone())])?;
    let highest = middle(&highest.concat(), RATE)?;
    let mut findings = latencies_at(lab, server, (highest / 4.0).round(), Goal::AtMost(3.0))?;
    findings.extend(latencies_at(
        lab,
        server,
        (highest / 2.0).round(),
        Goal::AtMost(5.0),
    )?);
    Ok(findings)
}

fn latencies_at(
    lab: &mut Lab,
    server: &Rc<Subject>,
    rate: f64,
    p99: Goal,
) -> Outcome<Vec<Finding>> {
    let load = Load::new("Encrypt", OPEN_LOOP_CONNECTIONS).with("--rate", rate);
    let hello = lab.hello()?;
    let cores = |runs: &[Run]| -> Outcome<f64> {
        let micros = middle(runs, CPU)? + middle(runs, "own_cpu_us_per_request")?;
        Ok(micros * middle(runs, RATE)? / 1e6)
    };
    let [bound, ours] = side_by_side(lab, &load, [("hello", &hello), ("Encrypt", server)])?;
    let what = |latency| format!("{rate} requests a second: {latency} of hello's");
    let unsent = |runs: &[Run]| {
        runs.iter()
            .map(|run| run.number("unsent"))
            .sum::<Outcome<f64>>()
    };
    Ok(vec![
        of_base(what("p50"), &ours, &bound, "p50_us", Goal::AtMost(1.5))?,
        of_base(what("p99"), &ours, &bound, "p99_us", p99)?,
        Finding::new(
            "busy cores, including the load generator",
            cores(&ours)?,
            Goal::Nothing,
            format!("hello: {}", shown(cores(&bound)?)),
        ),
        Finding::new(
            "requests that were due and never sent",
            unsent(&ours)?,
            Goal::AtMost(0.0),
            format!("hello: {}", shown(unsent(&bound)?)),
        ),
    ])
}

/// What two servers came to under the same load, in turns.
pub(super) fn side_by_side(
    lab: &mut Lab,
    load: &Load,
    pair: [(&'static str, &Rc<Subject>); 2],
) -> Outcome<[Vec<Run>; 2]> {
    let variants = pair.map(|(name, subject)| Variant::new(name, subject, load.clone()));
    let series = lab.in_turns(&variants)?;
    series.try_into().map_err(|_| "nothing was run".to_owned())
}
