//! The command line: `secret get` beside `bao kv get`, the growth of `secret import`, and the memory
//! of `reencrypt`.

use std::process::Command;

use super::finding::Finding;
use super::inventory::findings;
use super::lab::Lab;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::empty;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    run_script(lab, "secrets/command_benchmark.py")
}

/// Installs the client and the server's program from nothing, and compares them. With `--before`, it
/// also compares `secret get` with that of an earlier release.
pub(crate) fn measure_client(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    run_script(lab, "secrets/client_benchmark.py")
}

/// Runs a script of `conformance/` against a server of its own.
fn run_script(lab: &mut Lab, script: &str) -> Outcome<Vec<Finding>> {
    let server = lab.start("commands-server", &[])?;
    let folder = lab.folder().join("commands");
    empty(&folder)?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.env("AWS_ENDPOINT_URL", &server.endpoint);
    if let Some(before) = &lab.before {
        let program = std::path::absolute(before.join("strongroom"));
        command.env(
            "STRONGROOM_OLD",
            program.map_err(|error| error.to_string())?,
        );
    }
    command.arg(script).arg(&folder);
    let printed = output(command.arg(lab.plan().rounds.to_string()))?;
    server.stop()?;
    findings(&printed)
}
