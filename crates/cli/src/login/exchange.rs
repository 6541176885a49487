//! The unsigned HTTP requests of a login. Redirects are not followed.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http::{Method, Request, Response, Uri};
use strongroom_aws::xml::uri_encode;
use strongroom_client::{Endpoint, Unreachable, roots};
use tokio::time::timeout;

use crate::Failed;
use crate::sign_in::secure_origin;

const RESPONSE_BYTES_MAX: usize = 1 << 20;
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(30);

/// The server or the identity provider.
pub(crate) struct Peer<'a> {
    /// The name in messages.
    pub(crate) name: &'static str,
    /// The certificates to trust instead of the system's.
    pub(crate) ca: Option<&'a Path>,
}

impl Peer<'_> {
    /// Posts `form`, or sends a GET request if it is empty.
    pub(crate) async fn send(
        &self,
        url: &str,
        form: &[(&str, &str)],
    ) -> Result<Response<Bytes>, Failed> {
        let name = self.name;
        let origin = secure_origin(url).map_err(|reason| format!("the URL of {name} {reason}"))?;
        let uri: Uri = url.parse()?;
        let endpoint = Endpoint::new(origin.parse()?, self.ca.map(roots).transpose()?)?;
        let mut request = Request::builder()
            .uri(uri.path_and_query().map_or("/", |target| target.as_str()))
            .header(HOST, endpoint.authority());
        if !form.is_empty() {
            request = request
                .method(Method::POST)
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let request = request.body(Bytes::from(encode(form)).into())?;
        let exchange = async {
            let mut connection = endpoint.connect().await?;
            connection.send(request, RESPONSE_BYTES_MAX).await
        };
        let response = timeout(RESPONSE_TIME_MAX, exchange).await;
        response
            .unwrap_or(Err(Unreachable::Timeout))
            .map_err(|error| format!("cannot reach {name} at {origin}: {error}").into())
    }
}

/// Encodes a form or a query.
pub(super) fn encode(pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = pairs
        .iter()
        .map(|(name, value)| format!("{name}={}", uri_encode(value)))
        .collect();
    pairs.join("&")
}
