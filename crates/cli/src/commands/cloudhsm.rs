//! `strongroom cloudhsm`: connects the `cloudhsm-cli` crate to the local server, for its `backup` and
//! `setup`.

use std::path::PathBuf;

use strongroom_admin::socket::request;
use strongroom_hsm_cli::BackupServer;

use super::serve::HSM_FOLDER;
use crate::operator::Server;
use crate::{BoxError, config};

#[derive(clap::Args)]
pub(crate) struct LocalServer {
    #[command(flatten)]
    server: Server,
}

impl BackupServer for LocalServer {
    fn back_up(&self, cluster: String) -> Result<String, BoxError> {
        Ok(self.server.ask(request::BackUpHsms { cluster })?.id)
    }

    fn hsm_sockets(&self) -> Option<PathBuf> {
        let Some(path) = self.server.config() else {
            return Some(self.server.folder().join(HSM_FOLDER));
        };
        let config = config::read(path).ok()?;
        Some(config.hsm.sockets.unwrap_or(config.data.join(HSM_FOLDER)))
    }
}
