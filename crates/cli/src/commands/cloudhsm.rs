//! `strongroom cloudhsm`: connects the `cloudhsm-cli` crate to the local server, for its `backup` and
//! `setup`.

use std::path::PathBuf;

use strongroom_admin::socket::request;
use strongroom_hsm_cli::BackupServer;

use super::serve::HSM_FOLDER;
use crate::operator::{self, Server};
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

    fn hsm_sockets(&self) -> Result<PathBuf, BoxError> {
        let (data, sockets) = match self.server.config().map(config::read).transpose()? {
            Some(config) => (config.data, config.hsm.sockets),
            None => (self.server.folder().to_owned(), None),
        };
        if operator::is_stopped(&data) {
            return Err(format!("no server is running with {}", data.display()).into());
        }
        Ok(sockets.unwrap_or_else(|| data.join(HSM_FOLDER)))
    }
}
