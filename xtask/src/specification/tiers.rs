//! Compares the "when" column with the tests that pytest collects for each tier.

#[cfg(test)]
mod tests;

use std::fs;
use std::process::Command;

use super::{CLIENTS, PAGE, names, read_page, rows};
use crate::conform::{Marks, Selection, python};
use crate::network::Network;
use crate::run::{root, run_quietly, target};
use crate::suites::{self, Kind, SUITES, Tier, folder_of};
use crate::{Outcome, campaign};

/// A test that a tier runs.
struct Collected {
    /// A path in `conformance/`.
    file: String,
    /// Empty for a JavaScript file.
    function: String,
    tier: Tier,
}

/// Fails if a row names the wrong tiers, or a test that no tier runs.
pub(crate) fn check_tiers() -> Outcome<()> {
    let page = read_page()?;
    let corrected = correct(&page, &collect()?)?;
    let pairs = rows(&page).zip(rows(&corrected));
    let problems: String = pairs
        .filter(|(row, right)| row != right)
        .map(|(_, right)| {
            format!("{PAGE}: \"{}\" runs for \"{}\"", right.promise, right.when) + "\n"
        })
        .collect();
    if problems.is_empty() {
        return Ok(());
    }
    Err(problems + "move the tests, or run `cargo xtask specification` to rewrite the column")
}

/// Rewrites the column.
pub(crate) fn write_tiers() -> Outcome<()> {
    let tests = collect()?;
    let corrected = correct(&read_page()?, &tests)?;
    fs::write(root().join(PAGE), corrected).map_err(|error| format!("{PAGE}: {error}"))
}

fn collect() -> Outcome<Vec<Collected>> {
    let mut tests = parse(&list_python_tests()?);
    for file in suites::test_files()? {
        if let Some(suite) = suites::owner_of(&file).filter(|suite| suite.kind == Kind::Node) {
            tests.push(Collected {
                file,
                function: String::new(),
                tier: suite.tier,
            });
        }
    }
    Ok(tests)
}

fn list_python_tests() -> Outcome<String> {
    let mut command = Command::new(python()?);
    // -P keeps the modules beside the script from hiding others.
    command
        .args(["-P", "support/list_tests.py"])
        .current_dir(folder_of("."));
    for suite in SUITES {
        if matches!(suite.kind, Kind::Pytest | Kind::ByFile) {
            command.arg(Selection::new(suite, Marks::Any).paths().join(" "));
        }
    }
    // Modules read these when they are imported, but call no server.
    command.env("AWS_ENDPOINT_URL", "http://127.0.0.1:9");
    command.env("STRONGROOM_METRICS", "http://127.0.0.1:9");
    command.env("AWS_EC2_METADATA_DISABLED", "true");
    command.env("STRONGROOM", target()?.join("debug/strongroom"));
    let network = Network::isolate("collecting tests")?;
    let (printed, succeeded) = run_quietly(&mut network.enter(command))?;
    if succeeded {
        return Ok(printed);
    }
    let errors = printed
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("test: "));
    Err(errors.collect::<Vec<_>>().join("\n"))
}

/// Reads the lines of `conformance/support/list_tests.py`.
fn parse(printed: &str) -> Vec<Collected> {
    let parse_line = |line: &str| {
        let ["test:", file, function, mark] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let tier = suites::owner_of(file)?.tier;
        Some(Collected {
            file: file.to_owned(),
            function: function.to_owned(),
            tier: if mark == "long" { Tier::Prove } else { tier },
        })
    };
    printed.lines().filter_map(parse_line).collect()
}

/// Returns `page` with the right "when" in each row.
fn correct(page: &str, tests: &[Collected]) -> Outcome<String> {
    let (mut corrected, mut problems) = (String::new(), Vec::new());
    for line in page.lines() {
        match rows(line).next().map(|row| (when(row.held_by, tests), row)) {
            Some((Ok(right), row)) if right != row.when => {
                corrected.push_str(&format!("| {} | {} | {right} |", row.promise, row.held_by));
            }
            Some((Err(problem), row)) => {
                problems.push(format!("{PAGE}: \"{}\": {problem}", row.promise))
            }
            _ => corrected.push_str(line),
        }
        corrected.push('\n');
    }
    if problems.is_empty() {
        Ok(corrected)
    } else {
        Err(problems.join("\n"))
    }
}

fn when(held_by: &str, tests: &[Collected]) -> Outcome<&'static str> {
    let mut tiers = Vec::new();
    for name in names(held_by) {
        match name.split_once(": ") {
            Some((CLIENTS, test)) => tiers.extend(tiers_of_clients(test, tests)?),
            _ => tiers.push(tier_of_other(name)),
        }
    }
    let is_in_ci = tiers.iter().any(|tier| *tier != Tier::Prove);
    Ok(match (is_in_ci, tiers.contains(&Tier::Prove)) {
        (false, false) => "",
        (true, false) => "every change",
        (false, true) => "prove",
        (true, true) => "every change, prove",
    })
}

/// Returns the tiers of all cases of `FILE` or `FILE::FUNCTION`.
fn tiers_of_clients(name: &str, tests: &[Collected]) -> Outcome<Vec<Tier>> {
    let (file, function) = name.split_once("::").unwrap_or((name, ""));
    let suffix = format!("/{file}");
    let is_named = |test: &&Collected| {
        (test.file == file || test.file.ends_with(&suffix))
            && (function.is_empty() || test.function == function)
    };
    let named: Vec<_> = tests.iter().filter(is_named).collect();
    let first = named
        .first()
        .ok_or_else(|| format!("no tier runs {name}"))?;
    if let Some(other) = named.iter().find(|test| test.file != first.file) {
        return Err(format!(
            "{name} could be in {} or {}; add its folder",
            first.file, other.file
        ));
    }
    Ok(named.iter().map(|test| test.tier).collect())
}

/// Every Rust test except the campaigns runs in `test` or `ci`, which the page does not tell apart.
fn tier_of_other(name: &str) -> Tier {
    match name.split_once(' ') {
        Some(("campaign", name)) if campaign::is_for_a_change(name) => Tier::Ci,
        Some(("cargo", "xtask tidy")) => Tier::Ci,
        Some(("campaign" | "bug" | "fuzz" | "cargo", _)) => Tier::Prove,
        _ => Tier::Ci,
    }
}
