//! Checks of the web console's JavaScript, with the tools that its lock file pins.

use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use crate::Outcome;
use crate::conform::replace_node_packages;
use crate::run::{root, run_buffered};

/// Checks the formatting, the lints and the types.
pub(crate) fn lint() -> Outcome<()> {
    install_packages()?;
    run_buffered(
        Command::new("npm")
            .args(["run", "lint"])
            .current_dir(folder()),
    )
}

/// Installs the linters, and axe-core for the browser tests, once per run.
pub(crate) fn install_packages() -> Outcome<()> {
    static INSTALLED: OnceLock<Outcome<()>> = OnceLock::new();
    let install = || replace_node_packages(&folder());
    INSTALLED.get_or_init(install).clone()
}

fn folder() -> PathBuf {
    root().join("crates/daemon/console")
}
