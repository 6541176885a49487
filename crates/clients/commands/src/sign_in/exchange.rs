//! The unsigned HTTP requests of a login. Redirects are not followed.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::Response;
use strongroom_http_client::exchange::{Exchange, secure_origin};
use strongroom_http_client::{roots, roots_with_system};

use crate::BoxError;

/// Longer than the server waits for the provider in one step.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(45);

/// The server or the identity provider, with the file of `--ca`.
pub(crate) enum Peer<'a> {
    /// The file replaces the system's certificates.
    Server(Option<&'a Path>),
    /// The file adds to them, because a private server often has a public provider.
    Provider(Option<&'a Path>),
}

impl Peer<'_> {
    /// Posts an encoded `form`, or sends a GET request without one.
    pub(crate) async fn send(
        &self,
        url: &str,
        form: Option<&str>,
    ) -> Result<Response<Bytes>, BoxError> {
        let (name, trusted) = match self {
            Self::Server(ca) => ("the server", ca.map(roots).transpose()?),
            Self::Provider(ca) => (
                "the identity provider",
                ca.map(roots_with_system).transpose()?,
            ),
        };
        let origin = secure_origin(url).map_err(|reason| format!("the URL of {name} {reason}"))?;
        let exchange = Exchange {
            url,
            form,
            authorization: None,
            trusted,
        };
        exchange
            .send(RESPONSE_TIME_MAX)
            .await
            .map_err(|error| format!("cannot reach {name} at {origin}: {error}").into())
    }
}
