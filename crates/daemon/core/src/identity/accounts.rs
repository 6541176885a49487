//! Authenticates requests by their access keys and sessions.
//!
//! The service sees a secret access key only once, to return it to its owner. For verification, the
//! key process derives the day's signing key, which is cached here.

mod bearer;

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quick_cache::sync::Cache;
use strongroom_aws::s3::SignatureV2;
use strongroom_aws::sigv4::{AuthFailure, Claim, SigningKey, TERMINATOR};
use strongroom_base::id::{AccountId, Region};
use strongroom_base::memory;
use strongroom_base::{Env, Secret, UnixMillis};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::verify_sha1;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{DeriveSigningKey, GenerateSecret, VerifyLink};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State as TokenState, Usage};

use crate::failure::{Cause, Failure};
use crate::identity::{Caller, Session};
use crate::key_process::{CallError, KeyProcess};
use crate::keys::chosen::ChosenAccessKey;
use crate::metrics::CacheName;
use crate::state::{AccountRule, State};
use crate::storage::records::{AccessKeyRecord, SessionOf, SessionRecord, Stored};
use crate::usage::credentials::CredentialUses;

/// The most signing keys kept.
const SIGNING_KEYS_MAX: usize = 16_384;
/// The most sessions kept.
const SESSIONS_MAX: usize = 16_384;
/// The maximum length of a session token in characters, which equals the limit on all request
/// headers.
const SESSION_TOKEN_LENGTH_MAX: usize = 32 * 1024;

/// The only service that still accepts a session after its role is deleted, for GetCallerIdentity.
const IDENTITY_SERVICE: &str = "sts";
/// The only service that accepts Signature Version 2.
const LINK_SERVICE: &str = "s3";

/// On a development server, the account of the access key `test` with the secret `test`, and of
/// every other unknown access key ID whose secret equals the ID.
const DEVELOPMENT_ACCOUNT: &str = "000000000000";
const DEVELOPMENT_KEY_ID: &str = "test";
/// The development secret for an access key ID that is an account ID.
const DEVELOPMENT_SECRET: &str = "test";

/// The prefix of long-term access key IDs (IAM User Guide, "Unique identifiers").
pub const LONG_TERM_PREFIX: &str = "AKIA";
/// The prefix of temporary access key IDs.
pub const TEMPORARY_PREFIX: &str = "ASIA";
pub(super) const ID_ALPHABET: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const UNIQUE_ID_RANDOM_LENGTH: usize = 17;

/// Signing keys by the SigV4 credential of a request, which has its access key ID, date, Region and
/// service. A session's key is kept with the SHA-256 of its token, because two sessions can have
/// the same access key ID.
struct SigningKeys(Cache<Box<str>, (Option<TokenDigest>, Arc<SigningKey>)>);

type TokenDigest = [u8; 32];

impl SigningKeys {
    fn get(&self, claim: &Claim<'_>) -> Option<Arc<SigningKey>> {
        let (token, key) = self.0.get(claim.credential)?;
        (token == claim.session_token.map(token_digest)).then_some(key)
    }

    fn insert(&self, claim: &Claim<'_>, key: SigningKey) {
        let entry = (claim.session_token.map(token_digest), Arc::new(key));
        self.0.insert(claim.credential.into(), entry);
    }
}

/// Sessions by access key id, each with the SHA-256 of its token.
struct Sessions(Cache<String, ([u8; 32], Arc<Session>)>);

impl Default for Sessions {
    fn default() -> Self {
        Self(Cache::new(memory::scale(SESSIONS_MAX)))
    }
}

impl Default for SigningKeys {
    fn default() -> Self {
        Self(Cache::new(memory::scale(SIGNING_KEYS_MAX)))
    }
}

/// Why a request's [`Claim`], its SigV4 credential and signature, could not be verified.
pub enum Unverified {
    /// The signature is wrong.
    Refused(AuthFailure),
    /// The signing key is unavailable.
    Failed(Failure),
}

impl From<AuthFailure> for Unverified {
    fn from(failure: AuthFailure) -> Self {
        Self::Refused(failure)
    }
}

impl From<Failure> for Unverified {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

enum Owner {
    Development(AccountId),
    /// On a development server, a caller with an unknown access key ID.
    Anybody(AccountId),
    AccessKey(Arc<Stored<AccessKeyRecord>>),
    Session(Arc<Session>),
}

/// Caches of recently verified credentials, which save deriving or decrypting them for each
/// request.
pub struct Signers {
    keys: SigningKeys,
    sessions: Sessions,
    bearers: bearer::Verified,
    /// The last uses of access keys and roles.
    pub uses: CredentialUses,
    /// The time of a development server's last reset. Sessions that began earlier are invalid.
    since: UnixMillis,
}

impl Signers {
    /// Creates empty caches that refuse sessions issued before `since`.
    pub(crate) fn since(since: UnixMillis) -> Self {
        Self {
            keys: SigningKeys::default(),
            sessions: Sessions::default(),
            bearers: bearer::Verified::default(),
            uses: CredentialUses::default(),
            since,
        }
    }

    /// Notes that the role of `session`, if it has one, called `service` in `region`.
    pub fn note_session(
        &self,
        state: &State,
        session: &SessionRecord,
        service: &str,
        region: &Region,
    ) {
        if let SessionOf::Role(id) = &session.of {
            self.uses
                .note_call(id, service, region, state.env.clock.now());
        }
    }

    /// Drops all cached signing keys. Each is derived again on its next use.
    pub fn forget_keys(&self) {
        self.keys.0.clear();
        self.bearers.clear();
    }

    /// Returns the cached signing key that recently verified `claim`.
    pub fn key_of(&self, claim: &Claim<'_>) -> Option<Arc<SigningKey>> {
        self.keys.get(claim)
    }

    /// Verifies the signature of `claim`, and returns the caller, or `None` if the access key or
    /// session is unknown. The caller's ARN is in the partition of `home`.
    ///
    /// Signing keys and sessions are cached only after a valid signature, so that unauthenticated
    /// clients cannot evict them.
    pub async fn verify(
        &self,
        state: &State,
        claim: &Claim<'_>,
        home: &Region,
    ) -> Result<Option<Caller>, Unverified> {
        let Some(owner) = self.owner(state, claim.access_key_id, claim.session_token)? else {
            return Ok(None);
        };
        let refused = |failure| match owner {
            Owner::Anybody(_) => AuthFailure::UnknownAccessKey,
            Owner::Development(_) | Owner::AccessKey(_) | Owner::Session(_) => failure,
        };
        if let Some(key) = self.keys.get(claim) {
            state.metrics.note_hit(CacheName::SigningKeys);
            claim.verify(&key).map_err(refused)?;
        } else {
            state.metrics.note_miss(CacheName::SigningKeys);
            let key = Box::pin(signing_key(state, &owner, claim)).await?;
            claim.verify(&key).map_err(refused)?;
            self.keys.insert(claim, key);
        }
        match owner {
            Owner::Development(account) | Owner::Anybody(account) => {
                let key_id = claim.access_key_id.to_owned();
                Ok(Some(Caller::root(account, key_id, home)))
            }
            Owner::AccessKey(key) => {
                let now = state.env.clock.now();
                self.uses
                    .note_call(&key.record.id, claim.service, &claim.region, now);
                let (records, key) = (&state.records, &key.record);
                Ok(Caller::of_access_key(records, key, home)?)
            }
            Owner::Session(session) => self.session_caller(state, session, claim, home),
        }
    }

    /// Verifies a presigned S3 URL whose Signature Version 2 covers `message`. Returns the caller,
    /// or `None` if the access key or session is unknown. The caller's ARN is in the partition of
    /// `home`.
    pub async fn verify_link(
        &self,
        state: &State,
        link: &SignatureV2<'_>,
        message: &[u8],
        home: &Region,
    ) -> Result<Option<Caller>, Unverified> {
        let id = link.access_key_id;
        let Some(owner) = self.owner(state, id, link.session_token)? else {
            return Ok(None);
        };
        let signature = STANDARD.decode(link.signature);
        let signature = signature.map_err(|_| AuthFailure::SignatureMismatch)?;
        match owner {
            Owner::Development(account) | Owner::Anybody(account) => {
                let secret = development_secret(id).as_bytes();
                let verified = verify_sha1(secret, message, &signature);
                verified.map_err(|_| AuthFailure::SignatureMismatch)?;
                Ok(Some(Caller::root(account, id.to_owned(), home)))
            }
            Owner::AccessKey(key) => {
                verify_message(state, &key.record.token, message, &signature).await?;
                self.uses
                    .note_call(&key.record.id, LINK_SERVICE, home, state.env.clock.now());
                Ok(Caller::of_access_key(&state.records, &key.record, home)?)
            }
            Owner::Session(session) => {
                verify_message(state, &session.record.secret, message, &signature).await?;
                if state.has_expired(&session.record) {
                    return Err(AuthFailure::ExpiredSession.into());
                }
                self.note_session(state, &session.record, LINK_SERVICE, home);
                Ok(Caller::of_session(&state.records, session, home)?)
            }
        }
    }

    /// Returns the caller of a session whose signature is valid.
    fn session_caller(
        &self,
        state: &State,
        session: Arc<Session>,
        claim: &Claim<'_>,
        home: &Region,
    ) -> Result<Option<Caller>, Unverified> {
        if state.has_expired(&session.record) {
            return Err(AuthFailure::ExpiredSession.into());
        }
        if let Some(token) = claim.session_token {
            self.remember_session(&session, token);
        }
        self.note_session(state, &session.record, claim.service, &claim.region);
        let found = Caller::of_session(&state.records, Arc::clone(&session), home)?;
        Ok(match found {
            None if claim.service == IDENTITY_SERVICE && !session.is_revoked(&state.records)? => {
                Caller::of_former_role(session, home)
            }
            found => found,
        })
    }

    /// Caches a session whose credentials were verified.
    fn remember_session(&self, session: &Arc<Session>, token: &str) {
        let key_id = &session.record.access_key_id;
        // Look the session up first, because an insertion locks the cache's shard exclusively and a
        // look-up does not.
        let cached = self.sessions.0.get(key_id);
        if !cached.is_some_and(|(_, cached)| Arc::ptr_eq(&cached, session)) {
            let entry = (token_digest(token), Arc::clone(session));
            self.sessions.0.insert(key_id.clone(), entry);
        }
    }

    fn owner(
        &self,
        state: &State,
        id: &str,
        session_token: Option<&str>,
    ) -> Result<Option<Owner>, Failure> {
        let is_development = state.accounts == AccountRule::Every;
        match session_token {
            // Users of the AWS mock moto set the access key ID, the secret and the session token to
            // the same value. A development server ignores that token.
            Some(token) if is_development && token == id => {}
            Some(token) => return Ok(self.session(state, id, token)?.map(Owner::Session)),
            None => {}
        }
        if is_development {
            let account = match id {
                DEVELOPMENT_KEY_ID => DEVELOPMENT_ACCOUNT,
                other => other,
            };
            if let Ok(account) = account.parse() {
                return Ok(Some(Owner::Development(account)));
            }
        }
        match state.records.access_key(id)? {
            Some(key) => Ok((!key.record.inactive).then_some(Owner::AccessKey(key))),
            None => Ok(anybody(id).filter(|_| is_development)),
        }
    }

    /// Decrypts a session token. Returns `None` unless this server issued it for `access_key_id`.
    fn session(
        &self,
        state: &State,
        access_key_id: &str,
        token: &str,
    ) -> Result<Option<Arc<Session>>, Failure> {
        let digest = token_digest(token);
        if let Some((known, session)) = self.sessions.0.get(access_key_id)
            && known == digest
        {
            state.metrics.note_hit(CacheName::Sessions);
            return Ok(Some(session));
        }
        state.metrics.note_miss(CacheName::Sessions);
        if token.len() > SESSION_TOKEN_LENGTH_MAX {
            return Ok(None);
        }
        let Ok(sealed) = STANDARD.decode(token) else {
            return Ok(None);
        };
        let opened = state.records.open_session(&sealed);
        let is_it = |one: &SessionRecord| {
            one.access_key_id == access_key_id && UnixMillis::from(one.issued) >= self.since
        };
        let Some(record) = opened.filter(is_it) else {
            return Ok(None);
        };
        Ok(Some(Arc::new(Session::new(record)?)))
    }
}

/// Asks the key process to verify a signature made with a secret access key.
async fn verify_message(
    state: &State,
    token: &[u8],
    message: &[u8],
    signature: &[u8],
) -> Result<(), Unverified> {
    let command = VerifyLink {
        token,
        message,
        signature,
    };
    match state.key_process.call(&command).await {
        Ok(()) => Ok(()),
        Err(CallError::Refused(Code::SignatureRefused | Code::InputRefused)) => {
            Err(AuthFailure::SignatureMismatch.into())
        }
        Err(error) => Err(Failure::from(error).into()),
    }
}

/// Derives the signing key. A session whose secret was wrapped under a domain key that has since
/// been retired counts as an unknown access key.
async fn signing_key(
    state: &State,
    owner: &Owner,
    claim: &Claim<'_>,
) -> Result<SigningKey, Unverified> {
    match (owner, derive(state, owner, claim).await) {
        (Owner::Session(_), Err(Failure::Stale(_))) => Err(AuthFailure::UnknownAccessKey.into()),
        (_, derived) => Ok(derived?),
    }
}

async fn derive(state: &State, owner: &Owner, claim: &Claim<'_>) -> Result<SigningKey, Failure> {
    let (date, region, service) = (claim.date, claim.region.as_str(), claim.service);
    let token = match owner {
        Owner::Development(_) | Owner::Anybody(_) => {
            let secret = development_secret(claim.access_key_id).as_bytes();
            return Ok(SigningKey::derive(secret, date, region, service));
        }
        Owner::AccessKey(key) => &key.record.token,
        Owner::Session(session) => &session.record.secret,
    };
    let command = DeriveSigningKey {
        token,
        prefix: SigningKey::PREFIX,
        first: date.as_bytes(),
        second: region.as_bytes(),
        third: service.as_bytes(),
        fourth: TERMINATOR.as_bytes(),
    };
    Ok(SigningKey::new(state.key_process.call(&command).await?.key))
}

/// Returns the owner of an unknown access key ID on a development server. IDs in AWS's format stay
/// unknown: they belong to deleted keys, or to real accounts whose requests were misdirected.
fn anybody(id: &str) -> Option<Owner> {
    let of_aws = [LONG_TERM_PREFIX, TEMPORARY_PREFIX];
    let is_of_aws = of_aws.iter().any(|prefix| id.starts_with(prefix));
    let account = DEVELOPMENT_ACCOUNT.parse().ok();
    account.filter(|_| !is_of_aws).map(Owner::Anybody)
}

/// Returns whether `id` has the form of an issued access key, and is not from AWS's documentation.
pub(crate) fn may_be_issued(id: &str) -> bool {
    let random = id
        .strip_prefix(LONG_TERM_PREFIX)
        .or_else(|| id.strip_prefix(TEMPORARY_PREFIX));
    random.is_some_and(|random| random.len() == 16 && !random.ends_with("EXAMPLE"))
}

/// Returns the development secret for an access key ID that is not stored. It is not confidential,
/// but the required signature stops web pages from sending requests to this machine.
fn development_secret(id: &str) -> &str {
    match id.parse::<AccountId>() {
        Ok(_) => DEVELOPMENT_SECRET,
        Err(_) => id,
    }
}

/// Imports the secret of an access key that was preset on a development server. Hold
/// [`State::making_token`] until the wrapped secret is stored.
pub async fn take_secret(
    state: &State,
    account: &AccountId,
    chosen: &ChosenAccessKey,
) -> Result<NewSecret, Failure> {
    let identity = format!("{account}/{}", chosen.id);
    let attributes = Attributes {
        origin: Origin::Imported,
        ..secret_attributes(&identity)
    };
    Ok(NewSecret {
        secret: Secret::new(chosen.secret.expose().clone()),
        token: chosen.wrapped(state, attributes).await?,
    })
}

/// Generates a secret access key and its wrapped form. Hold [`State::making_token`] until it is
/// stored.
pub async fn new_secret(
    key_process: &KeyProcess,
    account: &AccountId,
    access_key_id: &str,
) -> Result<NewSecret, Failure> {
    let identity = format!("{account}/{access_key_id}");
    let command = GenerateSecret {
        attributes: secret_attributes(&identity),
    };
    let made = key_process.call(&command).await?;
    Ok(NewSecret {
        secret: text(&made.secret)?,
        token: made.token,
    })
}

/// Returns the attributes with which the key process wraps a secret access key. `identity` is
/// `ACCOUNT/ACCESS_KEY_ID`.
fn secret_attributes(identity: &str) -> Attributes<'_> {
    Attributes {
        identity: identity.as_bytes(),
        placement: b"",
        owner: 0,
        spec: Spec::SigningSecret,
        usage: Usage::DeriveSigningKey,
        origin: Origin::Generated,
        state: TokenState::Enabled,
        version: 1,
        wrapping: None,
    }
}

/// A newly created secret access key.
pub struct NewSecret {
    /// The plaintext secret, for the response.
    pub secret: Secret<String>,
    /// The secret as the key process wrapped it, for the store.
    pub token: Vec<u8>,
}

fn text(secret: &Secret<Vec<u8>>) -> Result<Secret<String>, Cause> {
    let text = str::from_utf8(secret.expose())
        .map_err(|_| Cause::Reply("a secret access key that is not text"))?;
    Ok(Secret::new(text.to_owned()))
}

/// Generates the unique ID of an entity: a four-letter prefix and 17 random letters and digits.
pub fn new_unique_id(env: &Env, prefix: &str) -> String {
    format!("{prefix}{}", random_letters::<UNIQUE_ID_RANDOM_LENGTH>(env))
}

fn random_letters<const LENGTH: usize>(env: &Env) -> String {
    let drawn = env.random_bytes::<LENGTH>();
    let letters = drawn.iter();
    let letters = letters.filter_map(|byte| ID_ALPHABET.get(usize::from(byte & 31)));
    letters.map(|letter| char::from(*letter)).collect()
}

fn token_digest(token: &str) -> [u8; 32] {
    sha256(&[token.as_bytes()])
}
