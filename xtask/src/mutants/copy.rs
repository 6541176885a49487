//! A copy of the tree, in which faults are planted and tests run. Brought up to date file by file, so that what was built
//! before stays built.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::conform::{python_programs, run_isolated};
use crate::run::{cargo, files_of_git, output, root, run, run_beside, shown, target};
use crate::tools;

use super::Test;

/// How long a test may take, in seconds: one that hangs has found nothing.
const SECONDS_MAX: &str = "240";
/// The folder in which Cargo keeps the builds of each package.
const BUILT: &str = "build";

/// Gives the dependencies the features with which they were already compiled.
const COMMON_FEATURES: &str = "strongroom-common-features";

/// The folder of the Python tests, which a patch names in place of a package.
const CONFORMANCE: &str = "conformance";
/// How the history checker fails. A Python test that fails otherwise has not caught the fault.
const VIOLATION: &str = "history violation";

/// How a test ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ended {
    Passed,
    Failed,
    /// It did not come to an end, or there is no such test.
    Nowhere,
}

/// A copy of the tree.
pub(super) struct Copy {
    tree: PathBuf,
    target: PathBuf,
}

impl Copy {
    /// Copies what git knows of the tree, as it is now, and what other crates were already built to.
    pub(super) fn make() -> Outcome<Self> {
        let original = target()?;
        let folder = original.join("mutants");
        let copy = Self {
            tree: folder.join("tree"),
            target: folder.join("target"),
        };
        copy.bring_up_to_date()?;
        if !copy.target.exists() {
            copy.take_built(&original.join("debug"))?;
        }
        Ok(copy)
    }

    /// Builds and runs `test` with the fault of `patch`, which is taken back afterwards.
    pub(super) fn test_with(&self, patch: &Path, test: &Test) -> Outcome<Ended> {
        self.git_apply(patch, &[])?;
        let ended = self.test(test);
        self.git_apply(patch, &["--reverse"])?;
        ended
    }

    /// Builds and runs `test`.
    pub(super) fn test(&self, test: &Test) -> Outcome<Ended> {
        if test.package == CONFORMANCE {
            return self.test_history(test);
        }
        let chosen = match test.binary.as_str() {
            "lib" => vec!["--lib"],
            name => vec!["--test", name],
        };
        let packages = ["--package", &test.package, "--package", COMMON_FEATURES];
        let options = [packages.as_slice(), &chosen].concat();
        let cargo = cargo();
        let cargo = cargo.get_program().to_string_lossy();
        let building = [&["test", "--locked", "--no-run"], options.as_slice()].concat();
        run(&mut self.in_copy(&cargo, &building))?;
        let limited = ["--kill-after", "5", SECONDS_MAX, &cargo, "test", "--locked"];
        let exactly = ["--", "--exact", &test.name];
        let testing = [&limited, options.as_slice(), &exactly].concat();
        let mut testing = self.in_copy("timeout", &testing);
        println!("$ {}", shown(&testing));
        let done = testing
            .output()
            .map_err(|error| format!("timeout: {error}"))?;
        Ok(ended(&String::from_utf8_lossy(&done.stdout), &test.name))
    }

    /// Builds the server and the PKCS#11 library, and runs a Python test against them.
    fn test_history(&self, test: &Test) -> Outcome<Ended> {
        tools::install_for_nodes()?;
        let building = ["build", "--locked"];
        run(&mut self.in_copy(&cargo().get_program().to_string_lossy(), &building))?;
        let mut testing = Command::new(python_programs()?.join("python"));
        testing.args(["-m", "pytest", &format!("{}::{}", test.binary, test.name)]);
        testing.current_dir(self.tree.join(CONFORMANCE));
        let programs = self.target.join("debug");
        let (printed, succeeded) = run_isolated("mutants", &programs, testing, run_beside)?;
        let is_violation = |line: &str| line.starts_with('E') && line.contains(VIOLATION);
        Ok(match (succeeded, printed.lines().any(is_violation)) {
            (true, _) => Ended::Passed,
            (false, true) => Ended::Failed,
            (false, false) => Ended::Nowhere,
        })
    }

    fn bring_up_to_date(&self) -> Outcome<()> {
        let mut kept = BTreeSet::new();
        for name in files_of_git(None)? {
            let (from, to) = (root().join(&name), self.tree.join(&name));
            bring(&from, &to).map_err(|error| format!("copy of {name}: {error}"))?;
            kept.insert(to);
        }
        remove_others(&self.tree, &kept).map_err(|error| format!("old copy: {error}"))
    }

    /// What our own crates were built to belongs to the tree it was built from.
    fn take_built(&self, built: &Path) -> Outcome<()> {
        let (from, to) = (built.join(BUILT), self.target.join("debug").join(BUILT));
        let failed = |error| format!("{BUILT}: {error}");
        fs::create_dir_all(&to).map_err(failed)?;
        let foreign = fs::read_dir(&from)
            .map_err(failed)?
            .filter_map(Result::ok)
            .filter(|entry| !is_ours(&entry.file_name().to_string_lossy()))
            .map(|entry| entry.path());
        output(Command::new("cp").arg("--archive").args(foreign).arg(&to))?;
        Ok(())
    }

    fn git_apply(&self, patch: &Path, options: &[&str]) -> Outcome<()> {
        let mut applying = Command::new("git");
        applying.current_dir(&self.tree);
        // The copy belongs to no repository: within one, git would take the paths for that one's.
        applying.env(
            "GIT_CEILING_DIRECTORIES",
            self.tree.parent().unwrap_or(&self.tree),
        );
        applying.arg("apply").args(options).arg(patch);
        run(&mut applying)
    }

    /// `program`, which runs cargo in the copy.
    fn in_copy(&self, program: &str, words: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(words).current_dir(&self.tree);
        command.env("CARGO_TARGET_DIR", &self.target);
        command.env("CARGO_INCREMENTAL", "1");
        // Nobody looks at where a planted fault was caught. Other crates have no lines anyway.
        command.env("CARGO_PROFILE_DEV_DEBUG", "0");
        command
    }
}

/// Copies a file unless it is there already: what cargo built from it is then as good as it was.
fn bring(from: &Path, to: &Path) -> std::io::Result<()> {
    let wanted = fs::read(from)?;
    if fs::read(to).is_ok_and(|found| found == wanted) {
        return Ok(());
    }
    if let Some(folder) = to.parent() {
        fs::create_dir_all(folder)?;
    }
    fs::copy(from, to).map(drop)
}

fn remove_others(folder: &Path, kept: &BTreeSet<PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(&path, kept)?;
        } else if !kept.contains(&path) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

fn ended(printed: &str, test: &str) -> Ended {
    let says = |word: &str| {
        let line = format!("test {test} ... {word}");
        printed.lines().any(|printed| printed == line)
    };
    match (says("ok"), says("FAILED")) {
        (true, false) => Ended::Passed,
        (false, true) => Ended::Failed,
        _ => Ended::Nowhere,
    }
}

fn is_ours(name: &str) -> bool {
    name.starts_with("strongroom") || name.starts_with("xtask")
}

#[cfg(test)]
mod tests {
    use super::{Ended, ended};

    #[test]
    fn a_test_ends_as_its_line_says() {
        let printed = "test a::b ... ok\ntest a::c ... FAILED\ntest a::d has been running\n";
        for (test, expected) in [
            ("a::b", Ended::Passed),
            ("a::c", Ended::Failed),
            ("a::d", Ended::Nowhere),
            ("b", Ended::Nowhere),
        ] {
            assert_eq!(ended(printed, test), expected, "{test}");
        }
    }
}
