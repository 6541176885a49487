//! What the parts of the hot path cost in instructions, counted by callgrind and held to `bench/budget.txt`. Instructions, unlike
//! times, are the same on a busy machine.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::finding::shown;
use crate::Outcome;
use crate::count::Count;
use crate::run::{root, run_beside, target};
use crate::server::build_tools;
use crate::tools::install_valgrind;

/// What a part may cost over its budget. Fixed inputs vary by far less; compilers by more.
const TOLERANCE: f64 = 0.03;
/// A part is done so often, and twice as often: the difference has nothing of the start and the input.
const TIMES: u64 = 300;
/// The part whose cost is known: 1,000 turns of a loop of at least three instructions.
const CANARY: &str = "canary";
const CANARY_MIN: f64 = 3000.0;
const OVER_BUDGET: &str = "the hot path is not within bench/budget.txt: find what made it dearer; only if that is wanted, \
                           write the file again by `cargo xtask bench micro-budget`";

/// Counts every part; those fail that exceed their budget or lack one, and a canary that was not counted.
pub(crate) fn check() -> Outcome<Count> {
    let path = budget_path();
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let budget = parse(&text)?;
    let counted = count_all()?;
    let verdicts: Vec<Verdict> = compare(&budget, &counted);
    for verdict in &verdicts {
        println!("{}", verdict.told());
    }
    let exceeding = verdicts.iter().filter(|verdict| !verdict.holds());
    let failures: Vec<String> = exceeding.map(Verdict::told).collect();
    let (failed, passed) = (failures.len(), verdicts.len() - failures.len());
    println!("micro: {passed} passed, {failed} failed");
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    Ok(Count {
        failures,
        ..Count::new(number(passed), number(failed))
    })
}

/// As [`check`], for somebody who asks for nothing else.
pub(crate) fn run_alone() -> Outcome<()> {
    match check()?.failed {
        0 => Ok(()),
        _ => Err(OVER_BUDGET.to_owned()),
    }
}

/// Counts every part and writes the budget.
pub(crate) fn write() -> Outcome<()> {
    let mut text = "# Instructions of one call, counted by `cargo xtask bench micro`, and written by `cargo xtask bench micro-budget`.\n\
                    # A change that makes one dearer by more than 3 % must say why, and write this file again.\n"
        .to_owned();
    for (name, each) in count_all()? {
        text.push_str(&format!("{name} {each:.0}\n"));
    }
    let path = budget_path();
    fs::write(&path, text).map_err(|error| format!("{}: {error}", path.display()))
}

fn budget_path() -> PathBuf {
    root().join("bench").join("budget.txt")
}

/// Names and instructions, a line each.
fn parse(text: &str) -> Outcome<Vec<(String, f64)>> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let read = lines.map(|line| {
        let (name, number) = line.split_once(' ').ok_or(line)?;
        let number: f64 = number.parse().map_err(|_| line)?;
        Ok((name.to_owned(), number))
    });
    read.collect::<Result<_, &str>>()
        .map_err(|line| format!("bench/budget.txt: {line:?}"))
}

/// A part, what it may cost and what it does.
#[derive(Clone, Debug, PartialEq)]
struct Verdict {
    name: String,
    allowed: Option<f64>,
    counted: Option<f64>,
}

impl Verdict {
    fn holds(&self) -> bool {
        match (self.allowed, self.counted) {
            (Some(allowed), Some(counted)) => {
                let counts = self.name != CANARY || counted >= CANARY_MIN;
                counts && counted <= allowed * (1.0 + TOLERANCE)
            }
            _ => false,
        }
    }

    fn told(&self) -> String {
        let Self {
            name,
            allowed,
            counted,
        } = self;
        match (allowed, counted) {
            (Some(allowed), Some(counted)) => {
                let change = (counted / allowed - 1.0) * 100.0;
                let verdict = match self.holds() {
                    false => "EXCEEDS its budget",
                    true if counted < &(allowed * (1.0 - TOLERANCE)) => {
                        "has become cheaper: lower the budget"
                    }
                    true => "holds",
                };
                let (counted, allowed) = (shown(*counted), shown(*allowed));
                format!("{name}: {counted} instructions of {allowed} ({change:+.1} %), {verdict}")
            }
            (None, Some(counted)) => format!("{name}: {} instructions, NO budget", shown(*counted)),
            _ => format!("{name}: has a budget and is NOT counted"),
        }
    }
}

fn compare(budget: &[(String, f64)], counted: &[(String, f64)]) -> Vec<Verdict> {
    let find = |list: &[(String, f64)], name: &str| {
        let found = list.iter().find(|(known, _)| known == name);
        found.map(|(_, number)| *number)
    };
    let uncounted = budget
        .iter()
        .filter(|(name, _)| find(counted, name).is_none());
    let names = counted.iter().chain(uncounted).map(|(name, _)| name);
    names
        .map(|name| Verdict {
            name: name.clone(),
            allowed: find(budget, name),
            counted: find(counted, name),
        })
        .collect()
}

/// Instructions of one call of every part.
fn count_all() -> Outcome<Vec<(String, f64)>> {
    install_valgrind()?;
    build_tools(&["strongroom-micro"])?;
    let program = target()?.join("dist").join("strongroom-micro");
    let names = crate::run::output(&mut Command::new(&program))?;
    let counted = names.lines().map(|name| {
        let (once, twice) = (
            count(&program, name, TIMES)?,
            count(&program, name, 2 * TIMES)?,
        );
        let more = twice.checked_sub(once);
        let more = more.ok_or_else(|| format!("{name}: fewer instructions for more calls"))?;
        Ok((name.to_owned(), more as f64 / TIMES as f64))
    });
    counted.collect()
}

/// Instructions of a whole run.
fn count(program: &Path, name: &str, times: u64) -> Outcome<u64> {
    let mut command = Command::new("valgrind");
    command
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(program)
        .args([name, &times.to_string()])
        .env_clear()
        .envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    let (told, succeeded) = run_beside(&mut command)?;
    let counted = collected(&told).filter(|_| succeeded);
    counted.ok_or_else(|| format!("{name} under valgrind failed:\n{told}"))
}

/// The sum in `==1234== Collected : 56789`.
fn collected(told: &str) -> Option<u64> {
    let (_, rest) = told.split_once("Collected : ")?;
    rest.lines().next()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{CANARY, Verdict, collected, compare, parse};

    fn check(name: &str, allowed: Option<f64>, counted: Option<f64>, holds: bool) {
        let verdict = Verdict {
            name: name.to_owned(),
            allowed,
            counted,
        };
        assert_eq!(verdict.holds(), holds, "{}", verdict.told());
    }

    #[test]
    fn budgets_are_held() {
        check("a", Some(1000.0), Some(1000.0), true);
        check("a", Some(1000.0), Some(1029.0), true);
        check("a", Some(1000.0), Some(1031.0), false);
        check("a", Some(1000.0), Some(10.0), true);
        check("a", None, Some(10.0), false);
        check("a", Some(10.0), None, false);
        // Nothing is counted when the canary is not.
        check(CANARY, Some(5000.0), Some(0.0), false);
        check(CANARY, Some(5000.0), Some(5000.0), true);
    }

    #[test]
    fn parts_without_budget_or_count_are_found() {
        let list = |names: &[&str]| -> Vec<(String, f64)> {
            names.iter().map(|name| ((*name).to_owned(), 1.0)).collect()
        };
        let verdicts = compare(&list(&["a", "b"]), &list(&["b", "c"]));
        let found: Vec<_> = verdicts
            .iter()
            .map(|verdict| (verdict.name.as_str(), verdict.holds()))
            .collect();
        assert_eq!(found, [("b", true), ("c", false), ("a", false)]);
    }

    #[test]
    fn budgets_are_read() {
        let read = parse("# why\nsigv4 12\nx 3\n");
        assert_eq!(
            read,
            Ok(vec![("sigv4".to_owned(), 12.0), ("x".to_owned(), 3.0)])
        );
        assert!(parse("sigv4\n").is_err());
    }

    #[test]
    fn the_sum_is_read() {
        let told = "==7== Events    : Ir\n==7== Collected : 123456\n==7==\n";
        assert_eq!(collected(told), Some(123_456));
        assert_eq!(collected(""), None);
    }
}
