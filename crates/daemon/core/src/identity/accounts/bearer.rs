//! Verifies the bearer tokens of the Vault listener. A token is valid while its access key is active,
//! or until its session ends.

use quick_cache::sync::Cache;
use strongroom_aws::sigv4::BearerToken;
use strongroom_base::memory;
use strongroom_crypto::digest::sha256;

use super::{Signers, TokenDigest, Unverified, verify_message};
use crate::failure::Failure;
use crate::identity::Caller;
use crate::state::State;

/// The most verified tokens that are cached.
const VERIFIED_MAX: usize = 16_384;

/// A cache of verified tokens. Each entry is the digest of a token's authentication tag, its
/// message and the wrapped secret. A hit saves a call of the key process, but does not show that
/// the credentials are still valid.
pub(super) struct Verified(Cache<TokenDigest, ()>);

impl Default for Verified {
    fn default() -> Self {
        Self(Cache::new(memory::scale(VERIFIED_MAX)))
    }
}

impl Verified {
    pub(super) fn clear(&self) {
        self.0.clear();
    }

    /// Returns whether `token` was derived from the wrapped `secret`.
    async fn check(
        &self,
        state: &State,
        secret: &[u8],
        token: &BearerToken<'_>,
    ) -> Result<bool, Failure> {
        let (message, tag) = (token.message(), token.tag.expose().as_slice());
        // The tag has a fixed length and no message has a line break, so different parts cannot
        // produce the same input of the hash.
        let digest = sha256(&[tag, message.as_bytes(), b"\n", secret]);
        if self.0.get(&digest).is_some() {
            return Ok(true);
        }
        match Box::pin(verify_message(state, secret, message.as_bytes(), tag)).await {
            Ok(()) => {
                self.0.insert(digest, ());
                Ok(true)
            }
            Err(Unverified::Refused(_)) => Ok(false),
            Err(Unverified::Failed(failure)) => Err(failure),
        }
    }
}

impl Signers {
    /// Returns the principal whose token this is, or `None` if the token is not valid. A valid
    /// token is recorded as a use of its access key or role for `service`.
    pub async fn verify_bearer(
        &self,
        state: &State,
        token: &BearerToken<'_>,
        service: &str,
    ) -> Result<Option<Caller>, Failure> {
        let (id, region) = (token.access_key_id, &token.region);
        if let Some(session_token) = token.session_token {
            return self
                .verify_session_bearer(state, token, session_token, service)
                .await;
        }
        let key = state.records.access_key(id)?;
        let Some(key) = key.filter(|key| !key.record.inactive && key.record.user.is_some()) else {
            return Ok(None);
        };
        if !self.bearers.check(state, &key.record.token, token).await? {
            return Ok(None);
        }
        self.uses
            .note_call(&key.record.id, service, region, state.env.clock.now());
        Caller::of_access_key(&state.records, &key.record, region)
    }

    async fn verify_session_bearer(
        &self,
        state: &State,
        token: &BearerToken<'_>,
        session_token: &str,
        service: &str,
    ) -> Result<Option<Caller>, Failure> {
        let session = self.session(state, token.access_key_id, session_token)?;
        let Some(session) = session.filter(|session| !state.has_expired(&session.record)) else {
            return Ok(None);
        };
        match self
            .bearers
            .check(state, &session.record.secret, token)
            .await
        {
            Ok(true) => {}
            // `Stale` means that the domain key that wrapped the session's secret has been retired.
            Ok(false) | Err(Failure::Stale(_)) => return Ok(None),
            Err(failure) => return Err(failure),
        }
        self.remember_session(&session, session_token);
        self.note_session(state, &session.record, service, &token.region);
        Caller::of_session(&state.records, session, &token.region)
    }
}
