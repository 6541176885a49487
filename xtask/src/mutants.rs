//! Mutation tests: faults that are planted on purpose, as patches in `xtask/mutants/`, each with the test that must fail once it is
//! in. Works on a copy of the tree, with a target folder of its own: never changes the files it was started from.
//!
//! A patch begins with two lines: `Fault: what is wrong` and `Caught by: PACKAGE BINARY TEST`, where the binary is `lib`
//! or the name of an integration test. `Caught by: conformance FILE TEST` names a Python test with a history checker.

mod copy;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use crate::Outcome;
use crate::count::Count;
use crate::counts::{Counts, Proof};
use crate::run::{output, root};

use copy::{Copy, Ended};

const FOLDER: &str = "xtask/mutants";
const FAULT: &str = "Fault: ";
const CAUGHT_BY: &str = "Caught by: ";

/// A planted fault.
struct Mutant {
    name: String,
    patch: PathBuf,
    fault: String,
    caught_by: Test,
}

/// The test that must find it, and the package and binary that it is built into.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Test {
    package: String,
    binary: String,
    name: String,
}

impl Mutant {
    fn read(patch: &Path) -> Outcome<Self> {
        let name = patch.file_stem().unwrap_or_default().to_string_lossy();
        let text = fs::read_to_string(patch).map_err(|error| format!("{name}: {error}"))?;
        let lacks = |what: &str| format!("{name} lacks a line \"{what}\"");
        let after = |title: &str| text.lines().find_map(|line| line.strip_prefix(title));
        let fault = after(FAULT).ok_or_else(|| lacks(FAULT))?;
        let caught_by = after(CAUGHT_BY).and_then(Test::read);
        Ok(Self {
            name: name.to_string(),
            patch: patch.to_owned(),
            fault: fault.to_owned(),
            caught_by: caught_by.ok_or_else(|| lacks(CAUGHT_BY))?,
        })
    }
}

impl Test {
    fn read(words: &str) -> Option<Self> {
        let [package, binary, name] = words.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self {
            package: package.to_owned(),
            binary: binary.to_owned(),
            name: name.to_owned(),
        })
    }
}

/// Plants every fault, or those whose names begin with what is given; fails if one escapes.
pub(crate) fn run(only: Option<&str>) -> Outcome<()> {
    let Proof { counts, .. } = plant(only)?;
    println!("{counts}");
    if counts.has_faults() {
        return Err("a planted fault was not caught".to_owned());
    }
    Ok(())
}

/// Plants every fault, or those whose names begin with what is given, and tells how many were caught.
pub(crate) fn plant(only: Option<&str>) -> Outcome<Proof> {
    let begun = Instant::now();
    let mutants = read_all(only)?;
    let count = plant_each(&mutants)?;
    let (caught, escaped) = (count.passed, count.failed);
    let (planted, seconds) = (caught + escaped, begun.elapsed().as_secs());
    println!("mutants: caught {caught}/{planted} in {seconds} s");
    let line = format!("counts: planted={planted} caught={caught} escaped={escaped}");
    Ok(Proof {
        tests: count,
        counts: Counts::read(&line)?,
    })
}

/// Plants `mutants` one after another. A second copy would compile every crate again.
fn plant_each(mutants: &[Mutant]) -> Outcome<Count> {
    let copy = Copy::make()?;
    // A test that fails without its fault, too, catches nothing.
    for mutant in mutants {
        let ended = copy.test(&mutant.caught_by)?;
        if ended != Ended::Passed {
            let reason = "its test does not pass without the fault";
            return Err(format!("{}: {reason}: {ended:?}", mutant.name));
        }
    }
    let mut count = Count::default();
    for mutant in mutants {
        let escaped = match copy.test_with(&mutant.patch, &mutant.caught_by) {
            Ok(Ended::Failed) => {
                println!("caught {}: {}", mutant.name, mutant.fault);
                count.passed += 1;
                continue;
            }
            Ok(ended) => format!("ESCAPED {}: {} (test {ended:?})", mutant.name, mutant.fault),
            // The others can be planted all the same.
            Err(reason) => format!("NOT PLANTED {}: {reason}", mutant.name),
        };
        println!("{escaped}");
        count.failed += 1;
        count.failures.push(escaped);
    }
    Ok(count)
}

/// Returns the first words of the faults' names.
pub(crate) fn areas() -> Outcome<BTreeSet<String>> {
    let area = |mutant: &Mutant| mutant.name.split('-').next().map(str::to_owned);
    Ok(read_all(None)?.iter().filter_map(area).collect())
}

/// The faults that cannot be planted any more, because what they change was changed.
pub(crate) fn check() -> Outcome<Vec<String>> {
    let fits = |mutant: &Mutant| {
        let mut applying = Command::new("git");
        applying.current_dir(root());
        applying.args(["apply", "--check"]).arg(&mutant.patch);
        output(&mut applying).is_ok()
    };
    let mutants = read_all(None)?.into_iter().filter(|mutant| !fits(mutant));
    let told = mutants.map(|mutant| {
        format!(
            "{FOLDER}/{}.patch does not apply: write it anew",
            mutant.name
        )
    });
    Ok(told.collect())
}

/// The mutants in the order of the tests that catch them: what one of them was built into, the next one mostly uses again.
fn read_all(only: Option<&str>) -> Outcome<Vec<Mutant>> {
    let folder = root().join(FOLDER);
    let found = fs::read_dir(&folder).map_err(|error| format!("{FOLDER}: {error}"))?;
    let patches: Vec<PathBuf> = found
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .filter(|path| path.extension().is_some_and(|suffix| suffix == "patch"))
        .collect();
    let mutants = patches.iter().map(|patch| Mutant::read(patch));
    let mut mutants = mutants.collect::<Outcome<Vec<_>>>()?;
    if let Some(beginning) = only {
        mutants.retain(|mutant| mutant.name.starts_with(beginning));
    }
    mutants.sort_by(|one, other| one.caught_by.cmp(&other.caught_by));
    if mutants.is_empty() {
        return Err(format!("there is no such mutant in {FOLDER}/"));
    }
    Ok(mutants)
}

#[cfg(test)]
mod tests {
    use super::Test;

    #[test]
    fn a_test_is_three_words() {
        let read = Test::read("strongroom-policy lib a::b");
        assert!(
            read.is_some_and(|test| (test.binary.as_str(), test.name.as_str()) == ("lib", "a::b"))
        );
        assert!(Test::read("strongroom-policy lib").is_none());
        assert!(Test::read("strongroom-policy lib a b").is_none());
    }
}
