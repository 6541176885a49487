//! `strongroom-token resume`: has the running program end its pause of logins.

use std::io::{self, Write};
use std::path::PathBuf;

use strongroom_token_api::client::Connection;
use strongroom_token_api::protocol::Resume;
use strongroom_token_api::seal::DEFAULT_SOCKET;

use crate::BoxError;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The socket of the running strongroom-token
    #[arg(long, value_name = "PATH", default_value = DEFAULT_SOCKET)]
    socket: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let outcome = match Connection::open(&arguments.socket)?.call(&Resume {})? {
        true => "Ended the pause",
        false => "Logins were not paused",
    };
    Ok(writeln!(
        io::stdout(),
        "{outcome}. strongroom-token is logged in."
    )?)
}
