//! Builds earlier releases from the repository's history, for the tests of upgrades.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use crate::Outcome;
use crate::run::{cargo, output, root, run_buffered, target};
use crate::server::{LIBRARY, SERVER, TOKEN, empty};

/// The latest release.
pub(crate) static RELEASE: Release = Release {
    variable: "STRONGROOM_OLD",
    commit: include_str!("../../conformance/previous-release").trim_ascii(),
    program: OnceLock::new(),
};

/// The last release of stored version 1, whose programs know no markers.
static FORMAT: Release = Release {
    variable: "STRONGROOM_OLD_FORMAT",
    commit: include_str!("../../conformance/previous-format").trim_ascii(),
    program: OnceLock::new(),
};

/// A release that tests upgrade from.
pub(crate) struct Release {
    /// Names its program, for this module and for the tests.
    variable: &'static str,
    commit: &'static str,
    program: OnceLock<Outcome<PathBuf>>,
}

impl Release {
    /// Returns the program that its variable names, or else builds it once.
    pub(crate) fn program(&self) -> Outcome<PathBuf> {
        let find = || match std::env::var_os(self.variable) {
            Some(given) => fs::canonicalize(&given)
                .map_err(|error| format!("{}={}: {error}", self.variable, given.display())),
            None => build(root(), self.commit, &target()?.join("previous-release")),
        };
        self.program.get_or_init(find).clone()
    }
}

/// Gives `tests` the programs of both releases.
pub(crate) fn provide(tests: &mut Command) -> Outcome<()> {
    for release in [&RELEASE, &FORMAT] {
        tests.env(release.variable, release.program()?);
    }
    Ok(())
}

/// Builds `commit` unless `cache` has its programs, and keeps only those.
fn build(repository: &Path, commit: &str, cache: &Path) -> Outcome<PathBuf> {
    let (programs, sources) = (cache.join(commit), cache.join("sources"));
    if programs.join(SERVER).exists() {
        return Ok(programs.join(SERVER));
    }
    export(repository, commit, &sources)?;
    let mut command = cargo();
    command.args(["build", "--locked", "--target-dir", "target"]);
    command.env("CARGO_INCREMENTAL", "0");
    run_buffered(command.current_dir(&sources))?;
    empty(&programs)?;
    // The server comes last, because it marks the folder as complete.
    for name in [LIBRARY, TOKEN, SERVER] {
        let built = sources.join("target/debug").join(name);
        fs::rename(&built, programs.join(name))
            .map_err(|error| format!("{}: {error}", built.display()))?;
    }
    fs::remove_dir_all(&sources).map_err(|error| format!("{}: {error}", sources.display()))?;
    Ok(programs.join(SERVER))
}

/// Replaces the contents of `folder` with the files of `commit`.
fn export(repository: &Path, commit: &str, folder: &Path) -> Outcome<()> {
    empty(folder)?;
    let archive = folder.join("sources.tar");
    let mut git = Command::new("git");
    git.args(["archive", "--output"]).arg(&archive).arg(commit);
    output(git.current_dir(repository)).map_err(|error| {
        format!(
            "{error}the tests of upgrades need commit {commit}; in a shallow clone, run \
             `git fetch --unshallow`"
        )
    })?;
    let mut tar = Command::new("tar");
    output(tar.arg("-xf").arg(&archive).current_dir(folder)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPOSITORY: &str = r#"
        mkdir -p src/bin
        printf '[package]\nname = "strongroom-pkcs11"\n[lib]\ncrate-type = ["cdylib"]\n' > Cargo.toml
        echo '[workspace]' >> Cargo.toml
        touch src/lib.rs
        echo 'fn main() { print!("old") }' | tee src/bin/strongroom.rs > src/bin/strongroom-token.rs
        "${CARGO:-cargo}" generate-lockfile --offline
        export GIT_CONFIG_GLOBAL=/dev/null
        git init
        git add .
        git -c user.name=test -c user.email=test@example.com commit --message old
        git tag old
        echo broken > src/bin/strongroom.rs
    "#;

    #[test]
    fn a_commit_is_built_once_without_the_working_tree() -> Outcome<()> {
        let _serial = crate::limit::SERIAL.lock();
        let folder = std::env::temp_dir().join(format!("previous-release-{}", std::process::id()));
        let cache = folder.join("target/previous-release");
        empty(&folder)?;
        let mut shell = Command::new("sh");
        output(shell.args(["-ec", REPOSITORY]).current_dir(&folder))?;

        let missing = build(&folder, "missing", &cache);
        assert!(missing.is_err_and(|error| error.contains("git fetch --unshallow")));
        let program = build(&folder, "old", &cache)?;
        assert_eq!(output(&mut Command::new(&program))?, "old");
        assert!(program.with_file_name(TOKEN).exists() && program.with_file_name(LIBRARY).exists());
        assert_eq!(build(&folder.join("gone"), "old", &cache)?, program);
        fs::remove_dir_all(folder).map_err(|error| error.to_string())
    }
}
