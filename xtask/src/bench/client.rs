//! The client-only program: the time to build it, its size, and the time of `secret get`.

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;

/// Installs the client and the server's program from nothing, and compares them. With `--before`, it
/// also compares `secret get` with that of an earlier release.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let server = lab.start("client-server", &[])?;
    let folder = lab.folder().join("client");
    let mut command = lab.script("secrets/client_benchmark.py", &folder)?;
    command.env("AWS_ENDPOINT_URL", &server.endpoint);
    if let Some(before) = &lab.before {
        let program = std::path::absolute(before.join("strongroom"));
        command.env(
            "STRONGROOM_OLD",
            program.map_err(|error| error.to_string())?,
        );
    }
    let printed = output(command.arg(lab.plan().rounds.to_string()))?;
    server.stop()?;
    findings(&printed)
}
