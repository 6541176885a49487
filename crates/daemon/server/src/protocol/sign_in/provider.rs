//! The requests of a sign-in to the identity provider.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use strongroom_aws::xml::uri_encode;
use strongroom_base::Secret;
use strongroom_core::identity::oidc::discovery::{Discovery, Metadata};
use strongroom_http_client::exchange::{Exchange, TIMEOUT, encode};

use super::health::{Fault, Health};
use super::{Interruption, SignIn, failure, mismatch, refusal};
use strongroom_aws::strongroom::sign_in::{ProviderResponse, Settings};

/// How the provider is reached.
pub(super) enum Provider<'p> {
    /// The server calls the provider.
    Direct(Direct<'p>),
    /// The client calls the provider, and relays these responses. This applies if the provider's
    /// keys are configured in a file, because the server may then have no route to the provider.
    // INVARIANT: the server calls no URL from these responses, which anyone can write.
    Relayed(&'p [ProviderResponse]),
}

/// The context in which the server calls the provider.
pub(super) struct Direct<'d> {
    pub(super) discovery: &'d Discovery,
    pub(super) health: Health<'d>,
}

impl Provider<'_> {
    pub(super) async fn metadata(&self, settings: &Settings) -> Result<Metadata, Interruption> {
        let metadata = match self {
            Self::Direct(Direct { discovery, .. }) => {
                if discovery.metadata().is_none() {
                    discovery.refresh_if_allowed().await;
                }
                discovery
                    .metadata()
                    .as_deref()
                    .cloned()
                    .ok_or_else(unavailable)?
            }
            Self::Relayed([response, ..]) => response.metadata.clone(),
            Self::Relayed([]) => {
                let url = settings.discovery_url.clone();
                return Err(Interruption::Relay { url, form: None });
            }
        };
        match &metadata.issuer {
            Some(issuer) if *issuer == settings.issuer => Ok(metadata),
            Some(_) => Err(mismatch("issuer")),
            None => Err(failure(format!(
                "the identity provider returned no metadata at {}",
                settings.discovery_url
            ))),
        }
    }

    /// Reports an unusable ID token as a health condition, unless it was relayed: anyone can forge
    /// a relayed token.
    pub(super) fn report_unusable(&self, interruption: &Interruption) {
        if let (Self::Direct(direct), Interruption::Failure(cause)) = (self, interruption) {
            direct.health.report(Fault::Configuration, cause);
        }
    }

    /// Exchanges an authorization grant for an ID token.
    pub(super) async fn redeem(
        &self,
        sign_in: &SignIn,
        metadata: &Metadata,
        grant: &[(&str, &str)],
    ) -> Result<String, Interruption> {
        match self {
            Self::Direct(direct) => {
                let call = post(sign_in, direct, metadata, grant);
                sign_in.pacing.run(direct.health, call).await
            }
            Self::Relayed([_, response, ..]) => token_in(response),
            Self::Relayed(_) => {
                let client = [("client_id", sign_in.settings.client_id.as_str())];
                Err(Interruption::Relay {
                    url: metadata.token_endpoint.clone().unwrap_or_default(),
                    form: Some(format!("{}&{}", encode(grant), encode(&client))),
                })
            }
        }
    }
}

fn token_in(response: &ProviderResponse) -> Result<String, Interruption> {
    let hint = match rejects_client(response) {
        true => "; an administrator must check client_id and client_secret_file",
        false => "",
    };
    let reason = response
        .error_description
        .as_deref()
        .or(response.error.as_deref());
    let reason = reason.unwrap_or("it returned no ID token");
    response
        .id_token
        .clone()
        .ok_or_else(|| refusal(&format!("{reason}{hint}")))
}

/// Returns whether the token endpoint's error rejects the OAuth client itself (RFC 6749 §5.2).
fn rejects_client(response: &ProviderResponse) -> bool {
    matches!(
        response.error.as_deref(),
        Some("invalid_client" | "unauthorized_client")
    )
}

async fn post(
    sign_in: &SignIn,
    direct: &Direct<'_>,
    metadata: &Metadata,
    grant: &[(&str, &str)],
) -> Result<String, Interruption> {
    let (discovery, health) = (direct.discovery, direct.health);
    // The cause can name files and proxies, which an unauthenticated client must not learn.
    let hidden = |cause: String| {
        health.report(Fault::Outage, &cause);
        unavailable()
    };
    let url = metadata
        .token_endpoint
        .as_deref()
        .filter(|url| discovery.may_call(url));
    let url = url.ok_or_else(|| hidden("the provider has no https token endpoint".to_owned()))?;
    let secret = sign_in
        .secret
        .as_ref()
        .map(|read| read())
        .transpose()
        .map_err(|fault| hidden(fault.to_string()))?;
    let id = sign_in.settings.client_id.as_str();
    let (mut form, mut authorization) = (grant.to_vec(), None);
    // RFC 6749 §2.3 allows only one method of client authentication in a request.
    match secret.as_ref().map(|secret| secret.expose().as_str()) {
        None => form.push(("client_id", id)),
        Some(secret) if accepts_basic(metadata) => authorization = Some(basic(id, secret)),
        Some(secret) => form.extend([("client_id", id), ("client_secret", secret)]),
    }
    let form = Secret::new(encode(&form));
    let exchange = Exchange {
        url,
        form: Some(form.expose().as_str()),
        authorization,
        trusted: discovery.options.trusted.clone(),
    };
    let response = exchange
        .send(TIMEOUT)
        .await
        .map_err(|error| hidden(format!("{url}: {error}")))?;
    let status = response.status();
    let response: ProviderResponse = serde_json::from_slice(response.body()).unwrap_or_default();
    // If the endpoint rejects the authorization code or the client, the endpoint itself works.
    let is_verdict =
        response.error.as_deref() == Some("invalid_grant") || rejects_client(&response);
    let is_outage =
        !is_verdict || status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
    if response.id_token.is_none() && is_outage {
        let cause = format!(
            "{url} returns no ID token (HTTP status {})",
            status.as_u16()
        );
        health.report(Fault::Outage, &cause);
    } else {
        health.clear(Fault::Outage);
    }
    if rejects_client(&response) {
        let cause = format!("{url} rejects the client; its secret may have expired");
        health.report(Fault::Configuration, &cause);
    }
    token_in(&response)
}

/// Returns whether the token endpoint accepts `client_secret_basic`, which OpenID Connect Discovery
/// §3 makes the default.
fn accepts_basic(metadata: &Metadata) -> bool {
    let methods = metadata.token_endpoint_auth_methods_supported.as_ref();
    methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"))
}

/// Encodes the client's ID and secret for HTTP Basic authentication (RFC 6749 §2.3.1).
fn basic(id: &str, secret: &str) -> Secret<String> {
    let pair = Secret::new(format!("{}:{}", uri_encode(id), uri_encode(secret)));
    Secret::new(format!("Basic {}", STANDARD.encode(pair.expose())))
}

fn unavailable() -> Interruption {
    failure("the server cannot reach the identity provider; the server's log names the cause")
}
