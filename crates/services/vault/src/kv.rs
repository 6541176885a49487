//! The KV engine, version 2. `MOUNT/data/PATH` is the secret `MOUNT/PATH` of Secrets Manager.

mod deletion;
mod listing;
mod metadata;
mod reading;
mod settings;
mod writing;

use strongroom_service_secretsmanager::is_valid_name;

use crate::client::Client;
use crate::error::Error;
use crate::response::Response;
use crate::route::KvRoute;

pub(crate) use listing::children;

/// Answers a request.
pub(crate) async fn answer(
    client: &Client<'_>,
    route: KvRoute,
    body: &[u8],
) -> Result<Response, Error> {
    match route {
        KvRoute::List(prefix) => listing::list(client, &prefix).await,
        KvRoute::Read(name, version) => reading::read(client, &name, version).await,
        KvRoute::Metadata(name) => metadata::read(client, &name).await,
        KvRoute::Write(name) => writing::write(client, &name, body).await,
        KvRoute::Patch(name) => Box::pin(writing::patch(client, &name, body)).await,
        KvRoute::DeleteCurrent(name) => deletion::delete_current(client, &name).await,
        KvRoute::DeleteVersions(name) => deletion::delete_versions(client, &name, body).await,
        KvRoute::Destroy(name) => deletion::destroy(client, &name, body).await,
        KvRoute::Configure(name) => settings::write(client, &name, body).await,
        KvRoute::PatchMetadata(name) => settings::patch(client, &name, body).await,
        KvRoute::Remove(name) => deletion::remove(client, &name).await,
        KvRoute::Undelete(name) => deletion::undelete(client, &name, body).await,
    }
}

/// Returns whether the secret `name` exists, even if it awaits deletion, without authorization.
pub(crate) fn exists(client: &Client<'_>, name: &str) -> Result<bool, Error> {
    Ok(is_valid_name(name) && metadata::peek(client, name)?.is_some())
}
