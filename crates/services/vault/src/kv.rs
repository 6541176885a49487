//! The KV engine, version 2. `MOUNT/data/PATH` is the secret `MOUNT/PATH` of Secrets Manager.

mod deletion;
mod listing;
mod metadata;
mod reading;
mod writing;

use crate::client::Client;
use crate::error::Error;
use crate::response::Response;
use crate::route::KvRoute;

/// Answers a request.
pub(crate) async fn answer(
    client: &Client<'_>,
    route: KvRoute,
    body: &[u8],
) -> Result<Response, Error> {
    match route {
        KvRoute::Mounts => listing::mounts(client).await,
        KvRoute::Mount(name) => Ok(listing::mount(client, &name)),
        KvRoute::List(prefix) => listing::list(client, &prefix).await,
        KvRoute::Read(name, version) => reading::read(client, &name, version).await,
        KvRoute::Metadata(name) => metadata::read(client, &name).await,
        KvRoute::Write(name) => writing::write(client, &name, body).await,
        KvRoute::DeleteCurrent(name) => deletion::delete_current(client, &name).await,
        KvRoute::DeleteVersions(name) => deletion::delete_versions(client, &name, body).await,
        KvRoute::Remove(name) => deletion::remove(client, &name).await,
        KvRoute::Undelete(name) => deletion::undelete(client, &name, body).await,
    }
}
