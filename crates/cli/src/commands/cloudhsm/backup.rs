//! `backup`, which older tutorials call createBackup.

use serde::Serialize;
use strongroom_server::operators::admin::{Answer as Reply, Question};

use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use crate::operator::{Server, unexpected};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    server: Server,
}

#[derive(Serialize)]
struct Created {
    backup_id: String,
}

impl Arguments {
    /// Asks the server to back up the named cluster, or else the only configured one.
    pub(super) fn run(&self, cluster: Option<String>) -> CommandResult {
        let cluster = match cluster {
            // The server's machine needs no client configuration.
            Some(name) => configured_id(Some(name.clone())).unwrap_or(name),
            None => configured_id(None)?,
        };
        let reply = self.server.ask(&Question::BackUpHsms { cluster });
        match reply.map_err(|error| CommandError::new(error.to_string()))? {
            Reply::HsmBackup { id } => Response::success(&Created { backup_id: id }),
            _ => Err(CommandError::new(unexpected().to_string())),
        }
    }
}

fn configured_id(name: Option<String>) -> Result<String, CommandError> {
    Ok(Session::open(name)?.cluster_id()?.to_owned())
}
