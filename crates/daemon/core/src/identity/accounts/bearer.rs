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

/// The maximum number of verified tags that are remembered.
const VERIFIED_MAX: usize = 16_384;

/// The digests of verified tags, each with its message and wrapped secret. They save a request its
/// call of the key process, and say nothing of whether the credentials are still valid.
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
        // No message has a line break, so the parts cannot be split in another way.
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
    /// Returns the principal whose token this is, or `None` if the token is not valid. It counts as
    /// a use of `service`.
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
            // The epoch that wrapped the session's secret is retired.
            Ok(false) | Err(Failure::Stale(_)) => return Ok(None),
            Err(failure) => return Err(failure),
        }
        self.remember_session(&session, session_token);
        self.note_session(state, &session.record, service, &token.region);
        Caller::of_session(&state.records, session, &token.region)
    }
}
