//! Chooses between a server's data folder and its API.

use strongroom_core::audit::audit_folder;

use crate::BoxError;
use crate::api_client::{Api, Selected};
use crate::operator::Server;

#[derive(clap::Args)]
#[command(mut_arg("endpoint_url", |url| url.help("Use the API at this URL [default: AWS_ENDPOINT_URL or your login, unless that server is on this machine]")))]
pub(crate) struct Source<Options: clap::Args> {
    #[command(flatten)]
    pub(crate) server: Server,
    #[command(flatten)]
    pub(crate) options: Options,
}

impl<Options: clap::Args> Source<Options> {
    /// Returns whether the API is meant, and not the data folder.
    pub(crate) fn is_remote(&self, api: &Api) -> Result<bool, BoxError> {
        match (self.server.is_named(), api.is_named()) {
            (true, true) => Err(
                "--config and --data name a server on this machine; remove them, \
                 or --endpoint-url, --profile and --ca"
                    .into(),
            ),
            (false, false) => Ok(Selected::find().is_some()
                && !Server::selected_data().is_some_and(|data| audit_folder(&data).exists())),
            (_, is_named) => Ok(is_named),
        }
    }
}
