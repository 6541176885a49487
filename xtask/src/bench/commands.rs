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

/// Runs `conformance/secrets/command_benchmark.py` against a server of its own.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let server = lab.start("commands-server", &[])?;
    let folder = lab.folder().join("commands");
    empty(&folder)?;
    let mut command = Command::new(python_programs()?.join("python"));
    command.current_dir(root().join("conformance"));
    command.env("PYTHONPATH", "support");
    command.env("STRONGROOM", lab.program("strongroom"));
    command.env("AWS_ENDPOINT_URL", &server.endpoint);
    command.arg("secrets/command_benchmark.py").arg(&folder);
    let printed = output(command.arg(lab.plan().rounds.to_string()))?;
    server.stop()?;
    findings(&printed)
}
