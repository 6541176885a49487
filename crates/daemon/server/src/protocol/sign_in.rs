//! OpenID Connect's authorization code flow with PKCE (RFC 7636), for the console and `login`.
//!
//! It keeps no state and grants nothing: the client gets its own ID token, and still has to call
//! AssumeRoleWithWebIdentity. The state and the nonce are derived from the PKCE verifier, so a code
//! yields a token only for the client that began its sign-in.

mod claims;
mod health;
mod pacing;
mod provider;

use std::sync::Weak;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::query;
use strongroom_base::Env;
use strongroom_core::identity::oidc::discovery::{Metadata, ReadSecret};
use strongroom_core::identity::oidc::{GOOGLE, Registration, Unverified};
use strongroom_core::storage::repository::EntityName;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_http_client::exchange::{encode, secure_origin};

use claims::Claims;
use health::{Fault, Health};
use pacing::Pacing;
use provider::{Direct, Provider};
use strongroom_aws::strongroom::sign_in::{
    Offer, Redirect, Reply, Role, RoleTerms, Settings, Step,
};

/// The paths at which the console and `login` receive the redirect.
const REDIRECT_PATHS: [&str; 2] = ["/sso.html", "/callback"];
/// The maximum size of a [`Step`], including its authorization code, when the server itself calls
/// the provider. It bounds what the server queues and sends to the provider.
const DIRECT_STEP_BYTES_MAX: usize = 8192;
const DEFAULT_SESSION_SECONDS: i64 = 3600;

/// Single sign-on with one provider.
pub struct SignIn {
    /// The public settings.
    pub settings: Settings,
    secret: Option<ReadSecret>,
    pacing: Pacing,
}

/// Why a step ends early: the client must first relay a request to the provider, or the step has
/// failed.
enum Interruption {
    Relay { url: String, form: Option<String> },
    Failure(String),
}

impl From<Interruption> for Reply {
    fn from(interruption: Interruption) -> Self {
        match interruption {
            Interruption::Relay { url, form } => Self::Relay { url, form },
            Interruption::Failure(message) => Self::Failure { message },
        }
    }
}

impl SignIn {
    /// Creates the sign-in flow. `secret` reads the client secret, if the client has one.
    pub fn new(settings: Settings, secret: Option<ReadSecret>) -> Self {
        Self {
            settings,
            secret,
            pacing: Pacing::new(),
        }
    }

    /// Answers a form whose parameter `step` is a [`Step`]. `core` is not held while waiting, so
    /// that a sign-in cannot delay sealing.
    pub(crate) async fn answer(&self, core: &Weak<Core>, body: &[u8]) -> Reply {
        self.serve(core, body).await.unwrap_or_else(Reply::from)
    }

    async fn serve(&self, core: &Weak<Core>, body: &[u8]) -> Result<Reply, Interruption> {
        let step = parse_form(body).and_then(|form| serde_json::from_str(form.get("step")?).ok());
        let step: Step = step.ok_or_else(|| failure("the sign-in request is malformed"))?;
        // Only the path of the redirect URI is checked here. The provider checks the rest against
        // the client's registration.
        if !REDIRECT_PATHS
            .iter()
            .any(|path| step.redirect_uri.ends_with(*path))
        {
            return Err(failure(
                "the redirect URI is not that of the console or of `login`",
            ));
        }
        let unsealed = || {
            core.upgrade()
                .ok_or_else(|| failure("the server is sealed"))
        };
        let providers = unsealed()?.settings.identity_providers.load_full();
        let env = unsealed()?.env.clone();
        let health = Health(core);
        let provider = match providers.discovery(&self.settings.issuer) {
            Some(_) if body.len() > DIRECT_STEP_BYTES_MAX => {
                return Err(failure(
                    "the authorization code or the sign-in request is too long",
                ));
            }
            Some(discovery) => Provider::Direct(Direct { discovery, health }),
            None => Provider::Relayed(&step.relayed),
        };
        let mut reply = self.run(&env, &provider, &step).await?;
        if let Reply::Assume(offer) = &mut reply {
            if let Some(discovery) = providers.discovery_without_key(&offer.token) {
                discovery.refresh().await;
            }
            self.set_durations(unsealed()?.as_ref(), offer)
                .inspect_err(|error| provider.report_unusable(error))?;
            health.clear(Fault::Configuration);
        }
        Ok(reply)
    }

    async fn run(
        &self,
        env: &Env,
        provider: &Provider<'_>,
        step: &Step,
    ) -> Result<Reply, Interruption> {
        let metadata = provider.metadata(&self.settings).await?;
        let Some(redirect) = &step.redirect else {
            let verifier = URL_SAFE_NO_PAD.encode(env.random_bytes::<32>());
            return self.begin(&metadata, step, verifier);
        };
        let code = code(&metadata, redirect)?;
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", code.as_str()),
            ("redirect_uri", step.redirect_uri.as_str()),
            ("code_verifier", redirect.verifier.as_str()),
        ];
        let token = provider.redeem(self, &metadata, &grant).await?;
        let claims = Claims::read(&token, &self.settings)
            .inspect_err(|error| provider.report_unusable(error))?;
        // A wrong nonce is not reported as a health condition, because the client chooses the nonce
        // and could cause the report at will.
        claims.check_nonce(&derive("nonce", &redirect.verifier))?;
        Ok(Reply::Assume(self.offer(token, &claims)))
    }

    fn begin(
        &self,
        metadata: &Metadata,
        step: &Step,
        verifier: String,
    ) -> Result<Reply, Interruption> {
        let endpoint = metadata
            .authorization_endpoint
            .as_deref()
            .unwrap_or_default();
        secure_origin(endpoint).map_err(|reason| {
            failure(format!(
                "the identity provider's authorization endpoint {reason}"
            ))
        })?;
        let [state, nonce, challenge] =
            ["state", "nonce", ""].map(|label| derive(label, &verifier));
        let mut query = vec![
            ("response_type", "code"),
            ("client_id", self.settings.client_id.as_str()),
            ("redirect_uri", step.redirect_uri.as_str()),
            ("scope", self.settings.scope.as_str()),
            ("state", state.as_str()),
            ("nonce", nonce.as_str()),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
        ];
        if step.reauthenticate {
            // Google has no `login` prompt.
            let is_google = self.settings.issuer == GOOGLE;
            query.push(("prompt", if is_google { "select_account" } else { "login" }));
        }
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        let url = format!("{endpoint}{separator}{}", encode(&query));
        Ok(Reply::Visit {
            url,
            state,
            verifier,
        })
    }

    /// Sets the session duration of each role in `offer`. It verifies the ID token first, because
    /// the durations are settings of the roles, which an unauthenticated client must not learn.
    fn set_durations(&self, core: &Core, offer: &mut Offer) -> Result<(), Interruption> {
        let settings = &self.settings;
        let providers = core.settings.identity_providers.load();
        let client = Registration::ClientIds(vec![settings.client_id.clone()]);
        let now = core.access_time().seconds();
        let unverified =
            Unverified::read(&offer.token).map_err(|_| claims::unsupported(&offer.token))?;
        let identity = providers
            .verify(unverified, &client, now)
            .map_err(|refusal| {
                let reason = refusal.message.unwrap_or_default();
                failure(format!("the ID token is not accepted: {reason}"))
            })?;
        let limit = identity
            .session_duration
            .map_or(i64::MAX, |seconds| seconds.0.into());
        for (terms, role) in offer.roles.iter_mut().zip(&settings.roles) {
            terms.seconds = session_seconds(core, role)
                .unwrap_or(terms.seconds)
                .min(limit);
        }
        Ok(())
    }

    fn offer(&self, token: String, claims: &Claims) -> Offer {
        let settings = &self.settings;
        let terms = |role: &Role| RoleTerms {
            arn: role.arn.clone(),
            seconds: DEFAULT_SESSION_SECONDS,
            is_offered: claims.is_member(&settings.groups_claim, role),
        };
        let roles: Vec<RoleTerms> = settings.roles.iter().map(terms).collect();
        let has_none = !roles.iter().any(|role| role.is_offered);
        Offer {
            token,
            person: claims.person().to_owned(),
            session_name: claims.session_name(),
            roles,
            refusal: has_none.then(|| claims.explain_no_role(&settings.groups_claim)),
        }
    }
}

/// Returns the role's MaxSessionDuration, or `None` if the role cannot be read. The client then
/// gets that error from AssumeRoleWithWebIdentity.
fn session_seconds(core: &Core, role: &Role) -> Option<i64> {
    let account = role.arn.split(':').nth(4)?.parse().ok()?;
    let found = core
        .records
        .role(&EntityName::new(account, role.name()))
        .ok()??;
    Some(found.record.session_seconds_max.into())
}

/// Returns the authorization code of a redirect that answers this sign-in.
fn code(metadata: &Metadata, redirect: &Redirect) -> Result<String, Interruption> {
    let parameters = parse_form(redirect.query.as_bytes())
        .ok_or_else(|| failure("the identity provider's response is malformed"))?;
    if parameters.get("state") != Some(derive("state", &redirect.verifier).as_str()) {
        return Err(mismatch("state"));
    }
    // RFC 9207 §2.4.
    let issuer = parameters.get("iss");
    let is_promised = metadata.authorization_response_iss_parameter_supported == Some(true);
    if (is_promised || issuer.is_some()) && issuer != metadata.issuer.as_deref() {
        return Err(mismatch("issuer"));
    }
    let code = parameters.get("code").filter(|code| !code.is_empty());
    code.map(str::to_owned).ok_or_else(|| {
        let reason = parameters
            .get("error_description")
            .or(parameters.get("error"));
        refusal(reason.unwrap_or("it returned no code"))
    })
}

fn parse_form(form: &[u8]) -> Option<query::Form> {
    // The Query parser refuses repeated parameters, as RFC 6749 §3.1 requires. It needs an Action,
    // so it gets a dummy.
    query::parse_with_url("Action=SignIn", form).ok()
}

/// Derives a value from the PKCE `verifier`. With an empty label, the value is the S256 challenge
/// (RFC 7636 §4.2).
fn derive(label: &str, verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(sha256(&[label.as_bytes(), verifier.as_bytes()]))
}

fn failure(message: impl Into<String>) -> Interruption {
    Interruption::Failure(message.into())
}

fn mismatch(what: &str) -> Interruption {
    failure(format!(
        "the identity provider's response has the wrong {what}; nobody was signed in"
    ))
}

fn refusal(reason: &str) -> Interruption {
    failure(format!(
        "the identity provider refused the sign-in: {reason}"
    ))
}
