//! The fuzz targets: built once with coverage counters, then run from their seeds, two at a time. Works with the toolchain
//! that builds everything else: the flags are LLVM's, and libFuzzer comes as a crate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::count::Count;
use crate::counts::{Counts, Proof};
use crate::lanes;
use crate::options::Options;
use crate::run::{build_with_flags, cargo, root, run_and_keep, run_beside, target};
use crate::server::empty;

/// How long a target runs when nobody says, in seconds.
const SECONDS: u64 = 60;
/// How long it runs when everything is proven.
const PROOF_SECONDS: u64 = 20;
/// The longest that the canary may stay unfound. The search is random, and can take half a million inputs.
const CANARY_SECONDS: u64 = 300;
/// The longest input in bytes: every reader is past its interesting limits there.
const INPUT_BYTES_MAX: u64 = 8 * 1024;
/// The longest that one input may take, in seconds, on a machine that does other things too.
const INPUT_SECONDS_MAX: u64 = 20;
/// The most memory that a target may take, in MiB.
const MEMORY_MIB_MAX: u64 = 2048;

/// The folder in `target/fuzz` of the corpus that is kept between runs.
const KEPT_CORPUS: &str = "corpus";
/// The folder of the corpus of `prove`, which starts from the seeds alone.
const PROOF_CORPUS: &str = "proof-corpus";

const CANARY: &str = "canary";
const VARIABLE: &str = "STRONGROOM_FUZZ_TARGET";
const EXECUTED: &str = "stat::number_of_executed_units:";
const CORPUS_FILES: &str = "INFO: seed corpus: files:";

/// A counter at every edge, and every comparison told to libFuzzer: what cargo-fuzz sets, less the sanitizers, which a stable
/// compiler does not have.
const FLAGS: &[&str] = &[
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
];

/// The time limit and the corpus folder of each target.
#[derive(Clone, Copy)]
struct Run {
    seconds: u64,
    corpus: &'static str,
}

/// Runs the target named first in `words`, or all; `--seconds N` each.
pub(crate) fn fuzz(words: &[&str]) -> Outcome<()> {
    let (name, words) = match words {
        [name, rest @ ..] if !name.starts_with("--") => (Some(*name), rest),
        _ => (None, words),
    };
    let options = Options::read(words, &["--seconds"])?;
    let seconds = options.number("--seconds")?.unwrap_or(SECONDS);
    let Proof { tests, counts } = run_targets(
        name,
        Run {
            seconds,
            corpus: KEPT_CORPUS,
        },
    )?;
    println!("{counts}");
    match tests.failed {
        0 => Ok(()),
        failed => Err(format!("{failed} fuzz targets failed")),
    }
}

/// Runs every target for as long as a proof takes.
pub(crate) fn run_all() -> Outcome<Proof> {
    // Replaying the corpus of earlier runs could take all of that time.
    empty(&target()?.join("fuzz").join(PROOF_CORPUS))?;
    let run = Run {
        seconds: PROOF_SECONDS,
        corpus: PROOF_CORPUS,
    };
    run_targets(None, run)
}

fn run_targets(only: Option<&str>, run: Run) -> Outcome<Proof> {
    let known = targets()?;
    let chosen: Vec<&String> = known
        .iter()
        .filter(|name| only.is_none_or(|only| only == *name))
        .collect();
    if chosen.is_empty() {
        return Err(format!("targets are {}", known.join(", ")));
    }
    let fuzzer = build()?;
    find_canary(&fuzzer)?;
    let run_one = |_, name: &String| {
        let (inputs, panicked) = run_target(&fuzzer, name, run)?;
        proof(name, inputs, panicked)
    };
    let mut all = Proof::default();
    for proof in lanes::run_beside_each_other(chosen, run_one)? {
        all.add(proof?);
    }
    Ok(all)
}

/// The names of the targets: each has seeds, which a test holds.
fn targets() -> Outcome<Vec<String>> {
    let folder = root().join("fuzz").join("seeds");
    let unread = |error| format!("{}: {error}", folder.display());
    let mut names = Vec::new();
    for entry in fs::read_dir(&folder).map_err(unread)? {
        let name = entry.map_err(unread)?.file_name();
        names.push(name.to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}

/// Builds the fuzzer, and returns its path.
fn build() -> Outcome<PathBuf> {
    let mut command = cargo();
    command.args(["build", "--locked", "--manifest-path", "fuzz/Cargo.toml"]);
    let built = build_with_flags(&mut command, FLAGS, &target()?.join("fuzz"))?;
    Ok(built.join("debug").join("strongroom-fuzz"))
}

/// A fuzzer that does not find the canary finds nothing else: then its silence must not pass for a result.
fn find_canary(fuzzer: &Path) -> Outcome<()> {
    let mut command = started(
        fuzzer,
        CANARY,
        Run {
            seconds: CANARY_SECONDS,
            corpus: KEPT_CORPUS,
        },
    )?;
    let (printed, succeeded) = run_and_keep(&mut command)?;
    match !succeeded && printed.contains("the canary is found") {
        true => Ok(()),
        false => Err(format!(
            "the fuzzer did not find its canary in {CANARY_SECONDS} seconds"
        )),
    }
}

/// What a target came to: a test of its own.
fn proof(name: &str, inputs: u64, panicked: bool) -> Outcome<Proof> {
    let panics = u64::from(panicked);
    let line = format!("counts: inputs={inputs} panics={panics}");
    println!("{name}: {line}");
    Ok(Proof {
        tests: Count::new(1 - panics, panics),
        counts: Counts::read(&line)?,
    })
}

/// Runs a target, and returns how many inputs it tried and whether it panicked.
fn run_target(fuzzer: &Path, name: &str, run: Run) -> Outcome<(u64, bool)> {
    let mut command = started(fuzzer, name, run)?;
    // Comparisons that come closer count as progress: what one reader compares, it has few of.
    command.arg("-use_value_profile=1");
    let dictionary = root()
        .join("fuzz")
        .join("dictionaries")
        .join(format!("{name}.dict"));
    if dictionary.exists() {
        command.arg(format!("-dict={}", dictionary.display()));
    }
    command.arg(root().join("fuzz").join("seeds").join(name));
    let (printed, succeeded) = run_beside(&mut command)?;
    let inputs = executed(&printed).map_err(|reason| format!("{name}: {reason}"))?;
    if succeeded && !has_mutated(&printed, inputs) {
        return Err(format!(
            "{name} spent its time on its corpus and tried no new input: \
             raise --seconds, or make the target faster"
        ));
    }
    Ok((inputs, !succeeded))
}

/// The fuzzer with a corpus, and a place for inputs that fail.
fn started(fuzzer: &Path, name: &str, Run { seconds, corpus }: Run) -> Outcome<Command> {
    let place = target()?.join("fuzz");
    let corpus = folder(place.join(corpus).join(name))?;
    let failed = folder(place.join("failed").join(name))?;
    let mut command = Command::new(fuzzer);
    command.current_dir(root()).env(VARIABLE, name);
    command.args([
        format!("-max_total_time={seconds}"),
        format!("-max_len={INPUT_BYTES_MAX}"),
        format!("-timeout={INPUT_SECONDS_MAX}"),
        format!("-rss_limit_mb={MEMORY_MIB_MAX}"),
        format!("-artifact_prefix={}/", failed.display()),
        "-print_final_stats=1".to_owned(),
        "-verbosity=0".to_owned(),
    ]);
    command.arg(corpus);
    Ok(command)
}

fn folder(path: PathBuf) -> Outcome<PathBuf> {
    let made = fs::create_dir_all(&path);
    made.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

/// How many inputs were tried; a target that does not say so has not run.
fn executed(printed: &str) -> Outcome<u64> {
    match number_after(printed, EXECUTED) {
        Some(number) if number > 0 => Ok(number),
        _ => Err("the fuzzer tried no input".to_owned()),
    }
}

/// Returns whether `inputs` is more than the corpus and the empty input, which libFuzzer runs first.
fn has_mutated(printed: &str, inputs: u64) -> bool {
    number_after(printed, CORPUS_FILES).is_some_and(|files| inputs > files + 1)
}

fn number_after(printed: &str, label: &str) -> Option<u64> {
    let mut lines = printed.lines();
    let rest = lines.find_map(|line| line.trim().strip_prefix(label))?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{executed, has_mutated, proof};

    #[test]
    fn replaying_the_corpus_is_not_fuzzing() {
        let printed = "INFO: seed corpus: files: 8 min: 11b max: 55b total: 252b rss: 104Mb";
        assert!(!has_mutated(printed, 9));
        assert!(has_mutated(printed, 10));
        assert!(!has_mutated("", 10));
    }

    #[test]
    fn inputs_are_counted() {
        let printed =
            "Done 7 runs\nstat::number_of_executed_units: 7\nstat::average_exec_per_sec: 1";
        assert_eq!(executed(printed), Ok(7));
        for silent in ["", "stat::number_of_executed_units: 0", "thread panicked"] {
            assert!(executed(silent).is_err(), "{silent}");
        }
    }

    #[test]
    fn a_panic_is_a_fault() -> Result<(), String> {
        let mut all = proof("one", 5, false)?;
        assert!(!all.counts.has_faults());
        all.add(proof("other", 5, true)?);
        assert!(all.counts.has_faults());
        assert_eq!((all.tests.passed, all.tests.failed), (1, 1));
        assert_eq!(all.counts.to_string(), "counts: inputs=10 panics=1");
        Ok(())
    }
}
