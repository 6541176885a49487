//! The JSON that the server exchanges with the console and `strongroom login`.

use serde::{Deserialize, Serialize};

/// The path at the server's endpoint and at the console.
pub const PATH: &str = "/.well-known/strongroom/sign-in";

/// OpenID Connect Discovery §3. Issuers of workload tokens have no endpoints for people.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Metadata {
    /// Must equal the configured issuer.
    pub issuer: Option<String>,
    /// The URL of the keys.
    pub jwks_uri: Option<String>,
    /// Where people authenticate.
    pub authorization_endpoint: Option<String>,
    /// Where codes are redeemed.
    pub token_endpoint: Option<String>,
    /// How a client can present its secret.
    pub token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// RFC 9207 §3.
    pub authorization_response_iss_parameter_supported: Option<bool>,
}

/// The public part of `[oidc.sign_in]`. The `login` of version 0.7.0 needs all but the port.
#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Settings {
    /// The provider.
    pub issuer: String,
    /// The client that is registered there.
    pub client_id: String,
    /// The provider's name on the sign-in page.
    pub label: String,
    /// The URL of the provider's metadata.
    pub discovery_url: String,
    /// Separated by spaces (RFC 6749 §3.3).
    pub scope: String,
    /// The claim that lists a person's groups.
    pub groups_claim: String,
    /// The roles to offer.
    pub roles: Vec<Role>,
    /// The port of `login`'s redirect URI, for providers that compare it.
    pub login_port: Option<u16>,
}

/// A role to offer.
#[derive(Clone, Deserialize, Serialize)]
pub struct Role {
    /// Its ARN.
    pub arn: String,
    /// Offers the role only to members of one of these groups; without them, to everyone.
    pub groups: Option<Vec<String>>,
}

impl Role {
    /// Returns the role's name without its path.
    pub fn name(&self) -> &str {
        self.arn.rsplit('/').next().unwrap_or_default()
    }
}

/// A client's request. It holds all the state of a sign-in, so any node can answer it.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Step {
    /// Where the provider sends the browser.
    pub redirect_uri: String,
    /// Asks the provider not to reuse its own session.
    pub reauthenticate: bool,
    /// Absent in the first step.
    pub redirect: Option<Redirect>,
    /// The responses to this step's [`Reply::Relay`] requests, in their order.
    pub relayed: Vec<ProviderResponse>,
}

/// The browser's return from the provider.
#[derive(Deserialize, Serialize)]
pub struct Redirect {
    /// The query of the URL, without the question mark.
    pub query: String,
    /// From [`Reply::Visit`].
    pub verifier: String,
}

/// The only members of a provider's responses that are read, and that `login` relays.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct ProviderResponse {
    /// From the discovery document.
    #[serde(flatten)]
    pub metadata: Metadata,
    /// From the token endpoint.
    pub id_token: Option<String>,
    /// RFC 6749 §5.2.
    pub error: Option<String>,
    /// RFC 6749 §5.2.
    pub error_description: Option<String>,
}

/// What the client does next.
#[derive(Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum Reply {
    /// Call the provider, and repeat the step with its response.
    Relay {
        /// The URL to call.
        url: String,
        /// The form to post, if any.
        form: Option<String>,
    },
    /// Open the provider's page.
    Visit {
        /// The authorization request.
        url: String,
        /// Identifies the redirect that answers it.
        state: String,
        /// The secret that the second step needs.
        verifier: String,
    },
    /// Call AssumeRoleWithWebIdentity.
    Assume(Offer),
    /// Give up.
    Failure {
        /// The cause, for the person.
        message: String,
    },
}

/// The outcome of a successful authentication.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Offer {
    /// The ID token.
    pub token: String,
    /// The person's name, as the provider writes it.
    pub person: String,
    /// The RoleSessionName by which the audit log names the person.
    pub session_name: String,
    /// All configured roles.
    pub roles: Vec<RoleTerms>,
    /// Why no role is offered, if none is.
    pub refusal: Option<String>,
}

/// How a person can assume a role.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RoleTerms {
    /// The role's ARN.
    pub arn: String,
    /// The longest session that the role and the token allow.
    pub seconds: i64,
    /// Whether the person is in one of its groups.
    pub is_offered: bool,
}
