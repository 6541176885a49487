//! OpenID Connect's authorization code flow with PKCE (RFC 7636). This client checks that the token
//! answers its own request. The server verifies the token's signature and lifetime.

use std::net::Ipv4Addr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::Value;
use strongroom_aws::query::Form;
use strongroom_base::{Env, Secret};
use strongroom_crypto::digest::sha256;
use tokio::net::TcpListener;

use super::callback;
use super::exchange::{Peer, encode};
use crate::Failed;
use crate::sign_in::{Role, SignIn, secure_origin};
use crate::table::printable;

const PROVIDER: Peer<'static> = Peer {
    name: "the identity provider",
    ca: None,
};
/// The claims that can name a session, in the console's order of preference.
const NAME_CLAIMS: [&str; 4] = [
    "https://aws.amazon.com/role_session_name",
    "email",
    "preferred_username",
    "sub",
];
const SESSION_NAME_LENGTH_MAX: usize = 64;

/// An ID token with its claims.
pub(crate) struct IdToken {
    pub(crate) text: Secret<String>,
    claims: Value,
}

/// OpenID Connect Discovery §3.
#[derive(Deserialize)]
struct Metadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

/// Obtains a token. `show` receives the URL that the person must open; a `port` of 0 is any port.
pub(crate) async fn authenticate(
    settings: &SignIn,
    port: u16,
    show: impl FnOnce(&str),
) -> Result<IdToken, Failed> {
    let metadata = discover(settings).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .await
        .map_err(|error| format!("cannot listen on 127.0.0.1:{port}: {error}"))?;
    let redirect_uri = format!("http://{}{}", listener.local_addr()?, callback::PATH);
    let env = Env::system();
    let random = || URL_SAFE_NO_PAD.encode(env.random_bytes::<32>());
    let (state, nonce, verifier) = (random(), random(), Secret::new(random()));
    let challenge = URL_SAFE_NO_PAD.encode(sha256(&[verifier.expose().as_bytes()]));
    let query = encode(&[
        ("response_type", "code"),
        ("client_id", settings.client_id.as_str()),
        ("redirect_uri", redirect_uri.as_str()),
        ("scope", settings.scope.as_str()),
        ("state", state.as_str()),
        ("nonce", nonce.as_str()),
        ("code_challenge", challenge.as_str()),
        ("code_challenge_method", "S256"),
    ]);
    let url = &metadata.authorization_endpoint;
    let separator = if url.contains('?') { '&' } else { '?' };
    show(&format!("{url}{separator}{query}"));

    let parameters = callback::receive(&listener).await?;
    let form = [
        ("grant_type", "authorization_code"),
        ("code", code(&metadata, &parameters, &state)?),
        ("client_id", settings.client_id.as_str()),
        ("redirect_uri", redirect_uri.as_str()),
        ("code_verifier", verifier.expose().as_str()),
    ];
    let token = redeem(&metadata, &form).await?;
    token.check(settings, &nonce)?;
    Ok(token)
}

impl IdToken {
    /// Returns the roles that the settings offer to the token's groups.
    pub(crate) fn roles<'s>(&self, settings: &'s SignIn) -> Vec<&'s Role> {
        let is_member = |group: &String| self.has(&settings.groups_claim, group);
        let is_offered = |role: &&Role| match &role.groups {
            Some(groups) => groups.iter().any(is_member),
            None => true,
        };
        settings.roles.iter().filter(is_offered).collect()
    }

    /// Returns the RoleSessionName by which the audit log names the person.
    pub(crate) fn session_name(&self) -> String {
        let mut names = NAME_CLAIMS.iter().filter_map(|claim| self.claim(claim));
        let name: String = names
            .find(|name| !name.is_empty())
            .unwrap_or_default()
            .chars()
            .map(|character| match character {
                '_' | '+' | '=' | ',' | '.' | '@' => character,
                _ if character.is_ascii_alphanumeric() => character,
                _ => '-',
            })
            .take(SESSION_NAME_LENGTH_MAX)
            .collect();
        format!("{name:-<2}")
    }

    /// OpenID Connect Core §3.1.3.7.
    fn check(&self, settings: &SignIn, nonce: &str) -> Result<(), Failed> {
        if self.claim("iss") != Some(settings.issuer.as_str()) {
            return Err(mismatch("issuer"));
        }
        if !self.has("aud", &settings.client_id) {
            return Err(mismatch("audience"));
        }
        if self.claim("nonce") != Some(nonce) {
            return Err(mismatch("nonce"));
        }
        Ok(())
    }

    fn claim(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// Returns whether a claim is `wanted`, or is a list that contains it.
    fn has(&self, name: &str, wanted: &str) -> bool {
        match self.claims.get(name) {
            Some(Value::Array(values)) => values.iter().any(|value| value.as_str() == Some(wanted)),
            _ => self.claim(name) == Some(wanted),
        }
    }
}

async fn discover(settings: &SignIn) -> Result<Metadata, Failed> {
    let response = PROVIDER.send(&settings.discovery_url, &[]).await?;
    let metadata: Metadata = serde_json::from_slice(response.body()).map_err(|_| {
        let (url, status) = (printable(&settings.discovery_url), response.status());
        format!("the identity provider returned no metadata at {url} (HTTP status {status})")
    })?;
    if metadata.issuer != settings.issuer {
        return Err(mismatch("issuer"));
    }
    secure_origin(&metadata.authorization_endpoint)
        .map_err(|reason| format!("the identity provider's authorization endpoint {reason}"))?;
    Ok(metadata)
}

/// Returns the authorization code of a response to the request with this `state`.
fn code<'p>(metadata: &Metadata, parameters: &'p Form, state: &str) -> Result<&'p str, Failed> {
    if parameters.get("state") != Some(state) {
        return Err(mismatch("state"));
    }
    // RFC 9207 §2.4.
    let is_from_issuer = match parameters.get("iss") {
        Some(issuer) => issuer == metadata.issuer,
        None => !metadata.authorization_response_iss_parameter_supported,
    };
    if !is_from_issuer {
        return Err(mismatch("issuer"));
    }
    parameters.get("code").ok_or_else(|| {
        let reason = parameters
            .get("error_description")
            .or(parameters.get("error"));
        refusal(reason.unwrap_or("it returned no code"))
    })
}

async fn redeem(metadata: &Metadata, form: &[(&str, &str)]) -> Result<IdToken, Failed> {
    let response = PROVIDER.send(&metadata.token_endpoint, form).await?;
    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let member = |name: &str| body.get(name).and_then(Value::as_str);
    let Some(token) = member("id_token") else {
        let status = format!(
            "it returned no ID token (HTTP status {})",
            response.status()
        );
        let reason = member("error_description").or(member("error"));
        return Err(refusal(reason.unwrap_or(&status)));
    };
    let payload = token.split('.').nth(1).unwrap_or_default();
    let payload = URL_SAFE_NO_PAD.decode(payload).unwrap_or_default();
    let claims: Value = serde_json::from_slice(&payload)
        .map_err(|_| "the identity provider's ID token is not a signed JWT")?;
    Ok(IdToken {
        text: Secret::new(token.to_owned()),
        claims,
    })
}

fn mismatch(what: &str) -> Failed {
    format!("the identity provider's response has the wrong {what}; nobody was signed in").into()
}

fn refusal(reason: &str) -> Failed {
    let reason = printable(reason);
    format!("the identity provider refused the sign-in: {reason}").into()
}
