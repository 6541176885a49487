//! How soon a server answers, and what an empty one has in memory.

use std::process::{Command, Stdio};
use std::time::{Instant, SystemTime};

use super::finding::{Finding, Goal, median};
use super::lab::{Lab, free_address};
use super::load::Run;
use crate::Outcome;
use crate::server::empty;

const EMPTY_KIB_MAX: f64 = 20.0 * 1024.0;
const EMPTY_SECONDS_MAX: f64 = 0.1;

/// What both processes of a server without keys have in memory.
pub(crate) fn memory_empty(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let kib = lab.start("empty", &[])?.resident_kib()?;
    lab.keep("empty", 0, &format!("{{\"resident_kib\":{kib}}}"));
    let goal = Goal::AtMost(EMPTY_KIB_MAX);
    Ok(vec![Finding::new(
        "KiB in memory, empty",
        kib as f64,
        goal,
        "both processes' VmRSS",
    )])
}

/// From the start of the process to the first good answer, when there is no data yet, as in a test suite.
pub(crate) fn first(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut seconds = Vec::new();
    for round in 0..lab.plan().rounds {
        empty(&lab.folder().join("first"))?;
        let took = first_answer(lab, "first")?;
        lab.keep("first", round, &format!("{{\"seconds\":{took}}}"));
        seconds.push(took);
    }
    let seconds = median(seconds).ok_or("nothing was started")?;
    let what = "seconds to the first answer, first start";
    let goal = Goal::AtMost(EMPTY_SECONDS_MAX);
    Ok(vec![Finding::new(what, seconds, goal, "GenerateRandom")])
}

/// The median time to the first answer of a server with the data under `name`, which is ended in order each time.
pub(super) fn first_answers(lab: &mut Lab, name: &str) -> Outcome<f64> {
    let mut seconds = Vec::new();
    for round in 0..lab.plan().rounds {
        let took = first_answer(lab, name)?;
        lab.keep(name, round, &format!("{{\"seconds\":{took}}}"));
        seconds.push(took);
    }
    median(seconds).ok_or_else(|| "nothing was started".to_owned())
}

fn first_answer(lab: &Lab, name: &str) -> Outcome<f64> {
    let address = free_address()?;
    let mut ask = Command::new(lab.program("strongroom-load"));
    ask.args(["--endpoint", &format!("http://{address}"), "--await"]);
    ask.args(["--operation", "GenerateRandom"]);
    let asking = ask.stdout(Stdio::piped()).spawn();
    let asking = asking.map_err(|error| format!("strongroom-load: {error}"))?;
    let (started, clock) = (SystemTime::now(), Instant::now());
    let server = lab.resume(name, &address);
    let told = asking.wait_with_output();
    let told = told.map_err(|error| format!("strongroom-load: {error}"))?;
    let server = server?;
    // One that ends before leaves the next start to read everything first.
    lab.wait_for_survey(name)?;
    server.stop()?;
    let run = Run::new(&String::from_utf8_lossy(&told.stdout));
    let since = started.duration_since(SystemTime::UNIX_EPOCH);
    let since = since.map_err(|error| format!("the clock: {error}"))?;
    let seconds = run.number("answered_at_us")? / 1e6 - since.as_secs_f64();
    // The wall clock may be set while both wait.
    if seconds < 0.0 || seconds > clock.elapsed().as_secs_f64() {
        return Err("the clock was set while a server started".to_owned());
    }
    Ok(seconds)
}
