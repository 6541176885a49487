//! `strongroom pause`: does nothing until it is told to end. The image has no other program that
//! keeps a container running while an operator works on the data folder of a stopped server.

use std::process::ExitCode;

use crate::{BoxError, output, server};

/// The first argument. Only the Helm chart passes it, so the help does not list it.
pub(crate) const COMMAND: &str = "pause";

pub(crate) fn run() -> ExitCode {
    match server::block_on(wait()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    }
}

async fn wait() -> Result<(), BoxError> {
    let ended = server::told_to_end()?;
    output::note("strongroom: paused for maintenance; the server is not running");
    ended.await;
    Ok(())
}
