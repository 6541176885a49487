//! The Java provider's jar. Building the server does not need it.

use std::path::PathBuf;
use std::process::Command;

use crate::Outcome;
use crate::run::{root, run_buffered, target};
use crate::tools::install_jdk;

/// Builds the jar, and prints its path.
pub(crate) fn java() -> Outcome<()> {
    println!("{}", build_jar()?.display());
    Ok(())
}

/// Builds the jar, and returns its path.
pub(crate) fn build_jar() -> Outcome<PathBuf> {
    install_jdk()?;
    let jar = target()?.join("java/strongroom-jce.jar");
    run_buffered(Command::new(root().join("java/build")).arg(&jar))?;
    Ok(jar)
}
