//! Runs the simulators of the KMS (`crates/testing/testkit/tests/sim`) and of HSMs
//! (`crates/keys/hsm/tests/hsm_sim`).

use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::Outcome;
use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::run::{cargo, run, run_and_keep};
use crate::server::SERVER;

/// The test that makes fresh histories.
const FRESH: &str = "histories::fresh_seeds_hold";
const DISASTERS: &str = "disasters::fresh_seeds_lose_nothing_unannounced";
const DISASTER_STEPS: u64 = 20;
/// How many histories when nobody says, and how long each is.
const HISTORIES: u64 = 100;
const STEPS: u64 = 200;
/// How long it runs when everything is proven.
const PROOF_TIME: Duration = Duration::from_secs(120);
/// The histories, and the rounds of each race, that a proof runs on HSMs.
const HSM_PROOF_ROUNDS: u64 = 200;

/// Runs fresh histories: `SEED` to begin with an earlier one, `--histories N`, `--steps N` each.
pub(crate) fn sim(words: &[&str]) -> Outcome<()> {
    match words {
        ["hsm", rest @ ..] => run_histories(hsm_command, STEPS, rest),
        ["disasters", rest @ ..] => run_histories(disasters_command, DISASTER_STEPS, rest),
        _ => run_histories(command, STEPS, words),
    }
}

fn run_histories(command: fn(u64) -> Command, steps: u64, words: &[&str]) -> Outcome<()> {
    let (seed, words) = match words.split_first() {
        Some((first, rest)) if !first.starts_with("--") => (Some(*first), rest),
        _ => (None, words),
    };
    let options = Options::read(words, &["--histories", "--steps"])?;
    let histories = options.number("--histories")?.unwrap_or(HISTORIES);
    let steps = options.number("--steps")?.unwrap_or(steps);
    let seed = match seed {
        Some(seed) => seed.parse().map_err(|_| format!("{seed}: not a seed"))?,
        None => of_now(),
    };
    let mut command = command(steps);
    command.env("STRONGROOM_SIM_HISTORIES", histories.to_string());
    command.env("STRONGROOM_SIM_SEED", seed.to_string());
    run(&mut command)
}

/// A seed that nobody had before.
pub(crate) fn of_now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(1, |now| now.as_secs())
}

/// Runs histories from the same seed on, for as long as a proof takes.
pub(crate) fn run_for_proof() -> Outcome<Proof> {
    let mut command = command(STEPS);
    command.env("STRONGROOM_SIM_SECONDS", PROOF_TIME.as_secs().to_string());
    let (printed, succeeded) = run_and_keep(&mut command)?;
    Proof::of_campaign(&printed, succeeded)
}

/// Runs the histories and races of HSMs from the first seed on.
pub(crate) fn run_hsms_for_proof() -> Outcome<Proof> {
    let mut command = hsm_command(STEPS);
    command.env("STRONGROOM_SIM_HISTORIES", HSM_PROOF_ROUNDS.to_string());
    let (printed, succeeded) = run_and_keep(&mut command)?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

/// Runs so many histories of disasters, from the seed `first` on.
pub(crate) fn run_disasters_for_proof(first: u64, histories: u64, steps: u64) -> Outcome<Proof> {
    let mut command = disasters_command(steps);
    // Optimizing takes less time than it saves here, and keeps the assertions.
    command.env("CARGO_PROFILE_DEV_OPT_LEVEL", "1");
    command.env("CARGO_INCREMENTAL", "0");
    command.env("STRONGROOM_SIM_SEED", first.to_string());
    command.env("STRONGROOM_SIM_HISTORIES", histories.to_string());
    let (printed, succeeded) = run_and_keep(&mut command)?;
    Proof::of_campaign(&printed, succeeded)
}

fn hsm_command(steps: u64) -> Command {
    let mut command = cargo();
    command.args(["test", "--locked", "--workspace", "--test", "hsm_sim"]);
    command.env("STRONGROOM_SIM_STEPS", steps.to_string());
    command
}

fn disasters_command(steps: u64) -> Command {
    command_for(DISASTERS, steps)
}

fn command(steps: u64) -> Command {
    command_for(FRESH, steps)
}

fn command_for(test: &str, steps: u64) -> Command {
    let mut command = cargo();
    // With the server's package, features are those that everything was built with.
    command.args(["test", "--locked", "--package", SERVER]);
    command.args(["--package", "strongroom-testkit"]);
    command.args(["--test", "sim", "--", "--exact", "--nocapture", test]);
    command.env("STRONGROOM_SIM_STEPS", steps.to_string());
    command
}
