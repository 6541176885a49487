//! `backup`, which older tutorials call createBackup.

use serde::Serialize;
use strongroom_server::operators::admin::{Answer as Reply, Question};

use super::answer::{Answer, Outcome, Refused};
use super::session::Session;
use crate::operator::{Server, unexpected};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    server: Server,
}

#[derive(Serialize)]
struct Made {
    backup_id: String,
}

impl Arguments {
    /// Asks the server to back up the named cluster, or else the only configured one.
    pub(super) fn run(&self, cluster: Option<String>) -> Outcome {
        let cluster = match cluster {
            // The server's machine needs no client configuration.
            Some(named) => configured_id(Some(named.clone())).unwrap_or(named),
            None => configured_id(None)?,
        };
        let reply = self.server.ask(&Question::BackUpHsms { cluster });
        match reply.map_err(|error| Refused::new(error.to_string()))? {
            Reply::HsmBackup { id } => Answer::of(&Made { backup_id: id }),
            _ => Err(Refused::new(unexpected().to_string())),
        }
    }
}

fn configured_id(named: Option<String>) -> Result<String, Refused> {
    Ok(Session::open(named)?.cluster_id()?.to_owned())
}
