//! Python: virtual environments with pinned packages, kept between runs, and the checks of new code.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::run::{exists, files_of_git, root, run, run_buffered};
use crate::server::empty;

/// Files that are older than the checks.
const UNCHECKED: &str = ".ci/unlinted-python.txt";
const SETTINGS: &str = "conformance/pyproject.toml";
/// Packages that are not worth compiling to bytecode. mypy runs as native code.
const RARELY_IMPORTED: &str = "/site-packages/(mypyc?|pygments/lexers)/";

/// The environment in `folder` with the packages of `list`, made anew by the first of `pythons` that can whenever the list
/// has changed; its folder of programs.
pub(crate) fn environment(folder: &Path, list: &Path, pythons: &[&str]) -> Outcome<PathBuf> {
    partial_environment(folder, list, &[], pythons)
}

/// As [`environment`], but if `only` names packages, it has just those and their dependencies.
pub(crate) fn partial_environment(
    folder: &Path,
    list: &Path,
    only: &[&str],
    pythons: &[&str],
) -> Outcome<PathBuf> {
    let pins = fs::read_to_string(list).map_err(|error| format!("{}: {error}", list.display()))?;
    let wanted = pins + &only.join(" ");
    let (stamp, programs) = (folder.join("installed"), folder.join("bin"));
    // The interpreter is a link, possibly to an unpacked package that is no longer in use.
    let is_current = fs::read_to_string(&stamp).is_ok_and(|installed| installed == wanted);
    if is_current && programs.join("python").exists() {
        return Ok(programs);
    }
    let known = pythons.iter().find(|python| {
        let mut command = Command::new(python);
        exists(command.args(["-c", "import venv, ensurepip"]))
    });
    let python = known.ok_or("Python 3 with venv is missing: install python3 and python3-venv")?;
    run(Command::new(python)
        .args(["-m", "venv", "--clear"])
        .arg(folder))?;
    match only {
        [] => install(&programs, list)?,
        _ => run(pip(&programs).arg("--constraint").arg(list).args(only))?,
    }
    // Each client starts many times, and Python may be set not to cache bytecode.
    compile(&programs.join("python"), &folder.join("lib"))?;
    fs::write(&stamp, wanted).map_err(|error| format!("{}: {error}", stamp.display()))?;
    Ok(programs)
}

/// Compiles `folder` to bytecode. Like pip, it skips files with errors, because some packages
/// include modules for other versions of Python.
fn compile(python: &Path, folder: &Path) -> Outcome<()> {
    const SCRIPT: &str = "import compileall, re, sys; \
        compileall.compile_dir(sys.argv[2], rx=re.compile(sys.argv[1]), quiet=2, workers=0)";
    run(Command::new(python)
        .args(["-c", SCRIPT, RARELY_IMPORTED])
        .arg(folder))
}

/// Adds the packages of `list` to the environment whose programs are in `programs`.
pub(crate) fn install(programs: &Path, list: &Path) -> Outcome<()> {
    run(pip(programs).arg("--requirement").arg(list))
}

/// Adds `package` without its dependencies.
pub(crate) fn install_alone(programs: &Path, package: &str) -> Outcome<()> {
    run(pip(programs).args(["--no-deps", package]))
}

/// Replaces the contents of `folder` with the files of `package`, without its dependencies.
pub(crate) fn unpack(programs: &Path, package: &str, folder: &Path) -> Outcome<()> {
    empty(folder)?;
    run(pip(programs)
        .args(["--no-deps", package, "--target"])
        .arg(folder))
}

fn pip(programs: &Path) -> Command {
    let mut command = Command::new(programs.join("python"));
    command.args(["-m", "pip", "install", "--quiet", "--no-compile"]);
    command.arg("--disable-pip-version-check");
    command
}

/// Lints, formats and type-checks all Python files but the old ones, with the programs of `environment`.
pub(crate) fn lint(environment: &Path) -> Outcome<()> {
    let unchecked = fs::read_to_string(root().join(UNCHECKED));
    let unchecked = unchecked.map_err(|error| format!("{UNCHECKED}: {error}"))?;
    let mut files = files_of_git(Some("*.py"))?;
    files.retain(|file| !unchecked.lines().any(|old| old == file));
    if files.is_empty() {
        return Ok(());
    }
    for words in [
        ["ruff", "check", "--config"].as_slice(),
        &["ruff", "format", "--check", "--config"],
        &["mypy", "--config-file"],
    ] {
        let [program, options @ ..] = words else {
            continue;
        };
        let mut checking = Command::new(environment.join(program));
        checking.args(options).arg(SETTINGS).args(&files);
        run_buffered(checking.current_dir(root()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_for_python_2_is_skipped() -> Result<(), Box<dyn std::error::Error>> {
        let _serial = crate::limit::SERIAL.lock();
        let folder = std::env::temp_dir().join(format!("bytecode-{}", std::process::id()));
        empty(&folder)?;
        fs::write(folder.join("old.py"), "print 1")?;
        fs::write(folder.join("new.py"), "print(1)")?;
        compile(Path::new("python3"), &folder)?;
        assert_eq!(fs::read_dir(folder.join("__pycache__"))?.count(), 1);
        Ok(fs::remove_dir_all(folder)?)
    }
}
