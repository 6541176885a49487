//! Follows the steps of the sign-in that the server runs.

use std::net::Ipv4Addr;
use std::path::Path;

use strongroom_aws::strongroom::sign_in::{Offer, ProviderResponse, Redirect, Reply, Step};
use strongroom_http_client::exchange::{encode, secure_origin};
use tokio::net::TcpListener;

use super::callback;
use super::exchange::Peer;
use crate::BoxError;
use crate::table::printable;

/// A step needs at most the metadata and the token.
const RELAYS_MAX: usize = 2;
const UNEXPECTED: &str = "the server's response is not a step of this sign-in";

/// Obtains a token through the server's sign-in `endpoint`. `show` receives the URL that the
/// person must open; a `port` of 0 is any port.
pub(crate) async fn authenticate(
    ca: Option<&Path>,
    endpoint: &str,
    port: u16,
    show: impl FnOnce(&str),
) -> Result<Offer, BoxError> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .await
        .map_err(|error| format!("cannot listen on 127.0.0.1:{port}: {error}"))?;
    let mut step = Step {
        redirect_uri: format!("http://{}{}", listener.local_addr()?, callback::PATH),
        ..Step::default()
    };
    let Reply::Visit { url, verifier, .. } = run(ca, endpoint, &mut step).await? else {
        return Err(UNEXPECTED.into());
    };
    secure_origin(&url).map_err(|reason| format!("the sign-in page {reason}"))?;
    show(&url);
    let query = callback::receive(&listener).await?;
    step.redirect = Some(Redirect { query, verifier });
    match run(ca, endpoint, &mut step).await? {
        Reply::Assume(offer) => Ok(offer),
        _ => Err(UNEXPECTED.into()),
    }
}

async fn run(ca: Option<&Path>, endpoint: &str, step: &mut Step) -> Result<Reply, BoxError> {
    loop {
        let form = encode(&[("step", serde_json::to_string(&*step)?.as_str())]);
        let response = Peer::Server(ca).send(endpoint, Some(&form)).await?;
        let status = response.status();
        let reply: Reply = serde_json::from_slice(response.body())
            .map_err(|_| format!("{UNEXPECTED} (HTTP status {status})"))?;
        match reply {
            Reply::Relay { url, form } if step.relayed.len() < RELAYS_MAX => {
                step.relayed.push(relay(ca, &url, form.as_deref()).await?);
            }
            Reply::Failure { message } => return Err(printable(&message).into()),
            other => return Ok(other),
        }
    }
}

async fn relay(
    ca: Option<&Path>,
    url: &str,
    form: Option<&str>,
) -> Result<ProviderResponse, BoxError> {
    let response = Peer::Provider(ca).send(url, form).await?;
    serde_json::from_slice(response.body()).map_err(|_| {
        let (url, status) = (printable(url), response.status());
        format!("the identity provider sent no usable response at {url} (HTTP status {status})")
            .into()
    })
}
