//! `strongroom completions`: the script with which a shell completes our commands.

use std::io::Write;

use clap_complete::Shell;

use crate::Failed;
use crate::output::Standard;

#[derive(clap::Args)]
pub struct Arguments {
    /// The shell to generate the script for
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

pub(crate) fn run(arguments: &Arguments, mut program: clap::Command) -> Result<(), Failed> {
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut program, "strongroom", &mut script);
    Ok(Standard.write_all(&script)?)
}
