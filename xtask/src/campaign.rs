//! Campaigns: tests of the binary that go on for minutes instead of seconds. What they hold, and what they print, is
//! theirs (`crates/cli/tests/it/campaign/`); this only says for how long and with what seed, and adds up their counts.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::Outcome;
use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::queue::{Job, job};
use crate::run::{cargo, run, run_and_keep, run_beside};
use crate::server::SERVER;
use crate::silence::{self, RUST_TEST_MAX};
use crate::tools::{install_strace, is_root};

/// The campaigns, and the test that each is.
const CAMPAIGNS: &[(&str, &str)] = &[
    (
        "kill",
        "campaign::kill::every_answered_call_has_one_record_and_the_chain_is_whole",
    ),
    (
        "rollback",
        "campaign::rollback::what_is_put_back_is_refused_or_changes_no_answer",
    ),
    (
        "clock",
        "campaign::clock::no_clock_makes_anything_early_or_anybody_welcome",
    ),
    (
        "resources",
        "campaign::resources::a_server_under_strain_stays_up_and_answers",
    ),
    (
        "crash",
        "campaign::crash::every_state_that_a_crash_can_leave_opens_with_all_that_was_answered",
    ),
    (
        "io",
        "campaign::io::a_write_or_sync_that_fails_loses_nothing",
    ),
    (
        "rot",
        "campaign::rot::whatever_rots_is_noticed_or_changes_no_answer",
    ),
];
/// The campaigns that run the server under strace.
const TRACED: [&str; 2] = ["crash", "io"];
/// How long one runs when nobody says, in minutes.
const MINUTES: u64 = 2;
/// The campaigns that every change must pass, and for how long. `kill` needs that time to attack the
/// server in every state.
const FOR_A_CHANGE: &[(&str, Duration)] = &[
    ("kill", Duration::from_secs(30)),
    ("crash", Duration::from_secs(10)),
];
/// How long each runs when everything is proven.
const PROOF_TIME: Duration = Duration::from_secs(60);
/// What both draw their chance from: whether a change fails must not be chance. Soaks draw anew.
const SEED: u64 = 1;
/// How long each runs in its turn of a soak.
const SOAK_TURN: Duration = Duration::from_secs(3 * 60);
const TEST_BINARY: &[&str] = &["test", "--package", SERVER, "--locked", "--test", "it"];
const SECONDS_VARIABLE: &str = "STRONGROOM_CAMPAIGN_SECONDS";
const SEED_VARIABLE: &str = "STRONGROOM_CAMPAIGN_SEED";

/// Runs the campaign `name`, or `all`: `--minutes N`, and `--seed N` to have the chance of an earlier one again.
pub(crate) fn campaign(name: &str, words: &[&str]) -> Outcome<()> {
    let options = Options::read(words, &["--minutes", "--seed"])?;
    let minutes = options.number("--minutes")?.unwrap_or(MINUTES);
    let time = Duration::from_secs(minutes.saturating_mul(60));
    let seed = options.number("--seed")?;
    let chosen = CAMPAIGNS
        .iter()
        .filter(|(known, _)| name == "all" || name == *known);
    let mut done = Proof::default();
    for (_, test) in chosen {
        done.add(run_one(test, time, seed, run_and_keep)?);
    }
    if done.tests == Count::default() {
        return Err(format!("there is no campaign {name}"));
    }
    closing(&done)
}

/// Runs all campaigns in turns until `--minutes N` are over, with another seed each turn. A failure ends it.
pub(crate) fn soak(words: &[&str]) -> Outcome<()> {
    let options = Options::read(words, &["--minutes"])?;
    let minutes = options.number("--minutes")?.unwrap_or(60);
    let time = Duration::from_secs(minutes.saturating_mul(60));
    let (start, mut done) = (Instant::now(), Proof::default());
    for (_, test) in CAMPAIGNS.iter().cycle() {
        let left = time.saturating_sub(start.elapsed());
        if left.is_zero() || done.tests.failed > 0 {
            break;
        }
        done.add(run_one(test, left.min(SOAK_TURN), None, run_and_keep)?);
    }
    closing(&done)
}

/// Returns a job for each campaign that every change must pass.
pub(crate) fn jobs_for_a_change() -> impl Iterator<Item = Job<'static>> {
    CAMPAIGNS.iter().filter_map(|(name, test)| {
        let (_, time) = FOR_A_CHANGE.iter().find(|(chosen, _)| chosen == name)?;
        Some(job(name, || run_one(test, *time, Some(SEED), run_beside)))
    })
}

/// Runs every campaign, longer than for a change.
pub(crate) fn run_all() -> Outcome<Proof> {
    let mut done = Proof::default();
    for (_, test) in CAMPAIGNS {
        done.add(run_one(test, PROOF_TIME, Some(SEED), run_and_keep)?);
    }
    Ok(done)
}

/// Whether every change must pass the campaign of this name.
pub(crate) fn is_for_a_change(name: &str) -> bool {
    FOR_A_CHANGE.iter().any(|(chosen, _)| *chosen == name)
}

/// The tests that campaigns are.
pub(crate) fn tests() -> impl Iterator<Item = &'static str> {
    CAMPAIGNS.iter().map(|(_, test)| *test)
}

/// Whether there is a campaign of this name.
pub(crate) fn exists(name: &str) -> bool {
    CAMPAIGNS.iter().any(|(known, _)| *known == name)
}

fn run_one(
    test: &str,
    time: Duration,
    seed: Option<u64>,
    runner: fn(&mut Command) -> Outcome<(String, bool)>,
) -> Outcome<Proof> {
    let traced = |(name, its_test): &&(&str, &str)| *its_test == test && TRACED.contains(name);
    if let Some((name, _)) = CAMPAIGNS.iter().find(traced).filter(|_| !is_root()) {
        return Ok(Count::of_skipped_suite(name, "needs root, to trace the server").into());
    }
    install_strace()?;
    run(cargo().args(TEST_BINARY).arg("--no-run"))?;
    let mut command = command(test, time);
    if let Some(seed) = seed {
        command.env(SEED_VARIABLE, seed.to_string());
    }
    // A campaign checks its results after its time is over, which takes longer the longer it ran.
    let limit = time.saturating_mul(2).saturating_add(RUST_TEST_MAX);
    let (printed, succeeded) = silence::at_most(limit, || runner(&mut command))?;
    Proof::of_campaign(&printed, succeeded)
}

fn closing(done: &Proof) -> Outcome<()> {
    println!("{}", done.counts);
    if let Some(skipped) = done.tests.skipped_suites.first() {
        return Err(skipped.clone());
    }
    match done.tests.failed {
        0 => Ok(()),
        failed => Err(format!("{failed} campaigns failed")),
    }
}

fn command(test: &str, time: Duration) -> Command {
    let mut command = cargo();
    command.args(TEST_BINARY);
    command.args(["--", "--exact", "--nocapture", test]);
    command.env(SECONDS_VARIABLE, time.as_secs().to_string());
    command
}
