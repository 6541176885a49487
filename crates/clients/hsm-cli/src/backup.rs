//! `backup`, which older tutorials call createBackup.

use std::path::PathBuf;

use serde::Serialize;

use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use crate::BoxError;

/// The options that locate the local server. Only `backup` and `setup` use one.
pub trait BackupServer: clap::Args {
    /// Backs up `cluster`, and returns the ID of the backup.
    fn back_up(&self, cluster: String) -> Result<String, BoxError>;

    /// Returns its folder of HSM sockets, unless its configuration is unreadable or it is stopped.
    fn hsm_sockets(&self) -> Result<PathBuf, BoxError>;
}

#[derive(Serialize)]
struct Created {
    backup_id: String,
}

/// Asks the server to back up the named cluster, or else the only configured one.
pub(super) fn run(server: &impl BackupServer, cluster: Option<String>) -> CommandResult {
    let cluster = match cluster {
        // The server's machine needs no client configuration.
        Some(name) => configured_id(Some(name.clone())).unwrap_or(name),
        None => configured_id(None)?,
    };
    let backup_id = server
        .back_up(cluster)
        .map_err(|error| CommandError::new(error.to_string()))?;
    Response::success(&Created { backup_id })
}

fn configured_id(name: Option<String>) -> Result<String, CommandError> {
    Ok(Session::open(name)?.cluster_id()?.to_owned())
}
