//! The OpenID Connect providers whose tokens AssumeRoleWithWebIdentity accepts. Their keys come
//! from files or from [`discovery`].
//!
//! The configuration sets a provider's audiences for all accounts. An account that creates the
//! provider in IAM sets its own audiences instead.

pub mod discovery;
mod jwk;
mod jwt;
mod registered;
mod web_identity;

use std::sync::{Arc, Once};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::json::Json;
use strongroom_aws::text::sts as text;

use crate::storage::records::{AddedProviderRecord, ProviderKeys};
use discovery::{Discovery, Options, REFRESH_INTERVAL};
use jwk::Key;
use jwt::Token;
pub use registered::{host_in_arn, provider_arn, provider_with_arn, providers_of};
pub use web_identity::WebIdentity;

/// The most providers in the configuration, and the most in the store.
pub const PROVIDERS_MAX: usize = 100;
/// The most audiences of a provider (IAM quotas, "Client IDs per OpenID Connect provider").
pub const AUDIENCES_MAX: usize = 100;
/// The longest issuer, in characters (IAM API, OpenIDConnectProviderUrlType).
const ISSUER_LENGTH_MAX: usize = 255;
/// The tolerated clock skew of a provider, in seconds.
const SKEW: i64 = 300;
/// The issuer of Google's tokens.
pub const GOOGLE: &str = "https://accounts.google.com";
const SCHEME: &str = "https://";
const NOT_REFRESHED: &str = "No known key verifies the token, and the identity provider's keys could not \
    be refreshed now. Retry in ten seconds; `strongroom status` shows any lasting cause.";

/// The identity providers of a server.
#[derive(Default)]
pub struct Providers(Vec<Provider>);

struct Provider {
    issuer: String,
    audiences: Vec<String>,
    keys: KeySource,
}

/// A provider as operators see it.
pub struct Summary {
    /// The issuer, as its tokens write it.
    pub issuer: String,
    /// The client IDs that its tokens may be issued to.
    pub audiences: Vec<String>,
    /// Whether the server fetches its keys.
    pub is_fetched: bool,
    keys: Arc<Vec<Key>>,
}

impl Summary {
    /// Returns the number of its present keys.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns whether both have a public key in common, regardless of key IDs.
    pub fn shares_key_with(&self, other: &Self) -> bool {
        let mut keys = self.keys.iter();
        keys.any(|key| other.keys.iter().any(|it| it.spki == key.spki))
    }

    /// Returns whether it has every key of `other`.
    pub fn has_keys_of(&self, other: &Self) -> bool {
        other.keys.iter().all(|key| self.keys.contains(key))
    }
}

enum KeySource {
    /// Fixed keys from a file. `Once` logs the warning about an unknown key only once, because
    /// anyone can provoke it.
    File(Arc<Vec<Key>>, Once),
    Discovery(Arc<Discovery>),
}

impl Provider {
    fn keys(&self) -> Arc<Vec<Key>> {
        match &self.keys {
            KeySource::File(keys, _) => Arc::clone(keys),
            KeySource::Discovery(discovery) => discovery.keys(),
        }
    }

    fn discovery(&self) -> Option<&Arc<Discovery>> {
        match &self.keys {
            KeySource::File(..) => None,
            KeySource::Discovery(discovery) => Some(discovery),
        }
    }

    fn refuse_unknown_key(&self) -> Refusal {
        match &self.keys {
            KeySource::File(_, warning) => warning.call_once(|| {
                tracing::warn!(
                    issuer = self.issuer,
                    "a token names a key that is not in the provider's key file; if the provider \
                     has rotated its keys, repeat `strongroom provider add`; for an [[oidc]] table, \
                     update the file, or remove `keys` to have them fetched"
                );
            }),
            // SDKs retry this error.
            KeySource::Discovery(discovery) if !discovery.is_current() => {
                return Refusal::new(QueryException::IdpCommunicationError, NOT_REFRESHED);
            }
            KeySource::Discovery(_) => {}
        }
        invalid(text::UNKNOWN_VERIFICATION_KEY)
    }
}

/// The reason why an identity provider is invalid, as a message for the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidProvider(&'static str);

/// An account's own registration of a provider in IAM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Registration {
    /// The account has none, so the server's configuration applies.
    None,
    /// The accepted audiences, which replace those of the configuration.
    ClientIds(Vec<String>),
    /// The account has deleted the provider, and accepts none of its tokens.
    Deleted,
}

/// A parsed but unverified token, with its claimed issuer.
pub struct Unverified<'t> {
    token: Token<'t>,
    issuer: String,
    vault_audiences: Option<&'t [String]>,
}

impl<'t> Unverified<'t> {
    /// Parses a token without verifying it. Errors: InvalidIdentityToken.
    pub fn read(token: &'t str) -> Result<Self, Refusal> {
        let token = Token::parse(token).ok_or_else(|| invalid(text::NOT_A_JWT))?;
        let issuer = token.claim_text("iss").map(issuer_url).map(str::to_owned);
        let issuer = issuer.ok_or_else(|| invalid(text::missing_claim("iss")))?;
        Ok(Self {
            token,
            issuer,
            vault_audiences: None,
        })
    }

    /// Applies the rules of the Vault port if `audiences` is `Some`. Those audiences are then
    /// accepted in addition to the ones that the server has for the provider. A token with several
    /// audiences then needs only one that is accepted.
    pub(crate) fn with_vault_audiences(mut self, audiences: Option<&'t [String]>) -> Self {
        self.vault_audiences = audiences;
        self
    }

    /// Returns the `iss` claim, if it is a valid issuer URL.
    pub(crate) fn issuer(&self) -> Option<&str> {
        Some(self.issuer.as_str()).filter(|issuer| is_issuer(issuer))
    }
}

impl Providers {
    /// Returns a list with only the provider that `record` describes. Its keys are not fetched yet.
    pub fn of_record(record: &AddedProviderRecord) -> Result<Self, InvalidProvider> {
        let (mut providers, audiences) = (Self::default(), record.audiences.clone());
        match &record.keys {
            ProviderKeys::Set(set) => providers.add(&record.issuer, audiences, set.as_bytes())?,
            ProviderKeys::Discovery(url) => {
                let discovery = Discovery::new(Options {
                    issuer: record.issuer.clone(),
                    url: url.clone(),
                    trusted: None,
                    token: None,
                    interval: REFRESH_INTERVAL,
                });
                providers.add_discovered(&Arc::new(discovery), audiences)?;
            }
        }
        Ok(providers)
    }

    /// Describes each provider.
    pub fn summaries(&self) -> impl Iterator<Item = Summary> {
        self.0.iter().map(|provider| Summary {
            issuer: provider.issuer.clone(),
            audiences: provider.audiences.clone(),
            is_fetched: provider.discovery().is_some(),
            keys: provider.keys(),
        })
    }

    /// Adds a provider with its accepted audiences and its JWK set (RFC 7517 §5). `issuer` is the
    /// https URL that its tokens contain. Keys that cannot verify tokens are ignored.
    pub fn add(
        &mut self,
        issuer: &str,
        audiences: Vec<String>,
        keys: &[u8],
    ) -> Result<(), InvalidProvider> {
        let keys = Arc::new(jwk::read_set(keys)?);
        self.insert(issuer, audiences, KeySource::File(keys, Once::new()))
    }

    /// Adds a provider whose keys are fetched.
    pub fn add_discovered(
        &mut self,
        discovery: &Arc<Discovery>,
        audiences: Vec<String>,
    ) -> Result<(), InvalidProvider> {
        let keys = KeySource::Discovery(Arc::clone(discovery));
        self.insert(&discovery.options.issuer, audiences, keys)
    }

    /// Returns the providers whose keys are fetched.
    pub fn discoveries(&self) -> impl Iterator<Item = &Arc<Discovery>> {
        self.0.iter().filter_map(Provider::discovery)
    }

    /// Returns the object that fetches the keys of `issuer`. Returns `None` if that provider has a
    /// key file or is not configured.
    pub fn discovery(&self, issuer: &str) -> Option<&Arc<Discovery>> {
        self.named(issuer)?.discovery()
    }

    /// Returns the object that fetches the keys of the token's issuer, if none of the keys that it
    /// has fetched so far verifies the token.
    pub fn discovery_without_key(&self, token: &str) -> Option<&Arc<Discovery>> {
        let Unverified { token, issuer, .. } = Unverified::read(token).ok()?;
        let discovery = self.discovery(&issuer)?;
        let keys = discovery.keys();
        // Finding a key is not enough, because a provider can replace a key that has no ID, or
        // reuse an ID for a new key. So the signature is verified too.
        let key = token.key_among(&keys);
        key.is_none_or(|key| token.verify(key).is_err())
            .then_some(discovery)
    }

    /// Refreshes the keys of the token's issuer if they do not verify it. Errors:
    /// IDPCommunicationError if the rate limit prevents a refresh. The token may be valid, and
    /// clients retry that error.
    pub async fn refresh_for(&self, token: &str) -> Result<(), Refusal> {
        if let Some(discovery) = self.discovery_without_key(token)
            && !discovery.refresh_if_allowed().await
        {
            return Err(Refusal::new(
                QueryException::IdpCommunicationError,
                NOT_REFRESHED,
            ));
        }
        Ok(())
    }

    fn insert(
        &mut self,
        issuer: &str,
        audiences: Vec<String>,
        keys: KeySource,
    ) -> Result<(), InvalidProvider> {
        if !is_issuer(issuer) {
            return Err(InvalidProvider(
                "the issuer must be an https URL with only a lowercase host, and an optional port and path",
            ));
        }
        if audiences.is_empty() || audiences.len() > AUDIENCES_MAX {
            return Err(InvalidProvider("there must be 1 to 100 audiences"));
        }
        if self.0.len() == PROVIDERS_MAX {
            return Err(InvalidProvider("there are too many identity providers"));
        }
        if self.named(issuer).is_some() {
            return Err(InvalidProvider(
                "the issuer is configured twice; remove one [[oidc]] table, and give each cluster an issuer of its own",
            ));
        }
        self.0.push(Provider {
            issuer: issuer.to_owned(),
            audiences,
            keys,
        });
        Ok(())
    }

    /// Returns whether a provider with this host and path is configured.
    pub fn has_host(&self, host: &str) -> bool {
        let mut providers = self.0.iter();
        providers.any(|provider| host_of(&provider.issuer) == host)
    }

    /// Returns the host and path of each provider.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|provider| host_of(&provider.issuer))
    }

    fn named(&self, issuer: &str) -> Option<&Provider> {
        self.0.iter().find(|provider| provider.issuer == issuer)
    }

    /// Verifies a token at `now`, in seconds since the epoch, under an account's `registration` of
    /// its issuer. Errors reveal nothing of an unverified token except its issuer.
    ///
    /// Errors: InvalidIdentityToken, ExpiredTokenException, IDPRejectedClaim.
    pub fn verify(
        &self,
        unverified: Unverified<'_>,
        registration: &Registration,
        now: i64,
    ) -> Result<Arc<WebIdentity>, Refusal> {
        let Unverified {
            token,
            issuer,
            vault_audiences,
        } = unverified;
        let provider = self.named(&issuer);
        let audiences = match (registration, provider) {
            (Registration::ClientIds(ids), _) => ids,
            (Registration::None, Some(provider)) => &provider.audiences,
            (Registration::None, None) | (Registration::Deleted, _) => {
                return Err(invalid(text::unknown_identity_provider(&issuer)));
            }
        };
        let provider = provider.ok_or_else(|| invalid(text::UNKNOWN_VERIFICATION_KEY))?;
        let keys = provider.keys();
        let key = token
            .key_among(&keys)
            .ok_or_else(|| provider.refuse_unknown_key())?;
        token
            .verify(key)
            .map_err(|_| invalid(text::WRONG_TOKEN_SIGNATURE))?;
        check_times(&token, now)?;
        // An account that has registered its own client IDs does not accept the Vault port's
        // audiences. The empty list still allows tokens with several audiences.
        let further = match registration {
            Registration::None => vault_audiences,
            Registration::ClientIds(_) | Registration::Deleted => {
                vault_audiences.and(Some(&[][..]))
            }
        };
        let audience = audience(&token, audiences, further)?;
        WebIdentity::new(issuer, audience, token.into_claims()).map(Arc::new)
    }
}

/// Returns the token's client ID, which must be in `known` or `further`. Only the Vault port has
/// `further` audiences. If a token has both `azp` and `aud`, STS uses `azp` (IAM User Guide,
/// "Create an OpenID Connect identity provider in IAM").
fn audience(
    token: &Token<'_>,
    known: &[String],
    further: Option<&[String]>,
) -> Result<String, Refusal> {
    let is_known = |meant: &&str| {
        let mut all = known.iter().chain(further.unwrap_or_default());
        all.any(|known| known == meant)
    };
    let audiences = token.audiences();
    let audiences = audiences.ok_or_else(|| invalid(text::missing_claim("aud")))?;
    let party = match token.claim("azp") {
        None | Some(Json::Null) => "",
        Some(Json::String(party)) => party.as_ref(),
        Some(_) => return Err(invalid(text::WRONG_AUDIENCE)),
    };
    let meant = match (party, audiences.as_slice()) {
        ("", [only]) => Some(*only),
        // Trust policies see only one audience. It is chosen by the order of the accepted
        // audiences, so that the order in the token cannot affect authorization.
        ("", several) if further.is_some() => {
            let mut all = known.iter().chain(further.unwrap_or_default());
            let found = all.find(|known| several.contains(&known.as_str()));
            found.map(String::as_str)
        }
        ("", _) | (_, []) => None,
        (party, _) => Some(party),
    };
    let known = meant.filter(is_known);
    let known = known.ok_or_else(|| invalid(text::WRONG_AUDIENCE))?;
    Ok(known.to_owned())
}

/// RFC 7519 §4.1.4 to 4.1.6. Here `exp` and `iat` are required, and `nbf` is optional.
fn check_times(token: &Token<'_>, now: i64) -> Result<(), Refusal> {
    let required = |name| {
        let time = token.claim_time(name);
        time.ok_or_else(|| invalid(text::missing_claim(name)))
    };
    let (expiry, issued) = (required("exp")?, required("iat")?);
    if now >= expiry.saturating_add(SKEW) {
        let text = text::token_expired(now, expiry);
        return Err(Refusal::new(QueryException::ExpiredToken, text));
    }
    let begins = match token.claim("nbf") {
        Some(_) => required("nbf")?.max(issued),
        None => issued,
    };
    if begins > now.saturating_add(SKEW) {
        let text = text::TOKEN_NOT_YET_VALID;
        return Err(Refusal::new(QueryException::IdpRejectedClaim, text));
    }
    Ok(())
}

/// Returns the issuer that an `iss` claim names. Only Google may omit the scheme.
pub fn issuer_url(claim: &str) -> &str {
    if claim == host_of(GOOGLE) {
        GOOGLE
    } else {
        claim
    }
}

/// Returns the host, port and path of an issuer, as ARNs, trust policies and condition keys write
/// it.
pub fn host_of(issuer: &str) -> &str {
    issuer.strip_prefix(SCHEME).unwrap_or(issuer)
}

/// OpenID Connect Core §2: https, a host, and possibly a port and a path.
pub fn is_issuer(issuer: &str) -> bool {
    let rest = issuer.strip_prefix(SCHEME).unwrap_or_default();
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (host, port) = authority.split_once(':').unwrap_or((authority, "443"));
    let in_host =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte);
    let in_path = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    issuer.len() <= ISSUER_LENGTH_MAX
        && !host.is_empty()
        && port.parse::<u16>().is_ok()
        && !port.starts_with(['0', '+'])
        && host.bytes().all(in_host)
        && path.bytes().all(in_path)
}

fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(QueryException::InvalidIdentityToken, text)
}
