//! Keeps a session current. Renewal begins halfway through its life, so a failure stops no call
//! until the session expires. Sessions are kept only in memory.

#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::{Clock, UnixMillis};
use strongroom_http_client::{CredentialSource, Credentials, PendingCredentials, RequestError};

use crate::table::printable;

/// The time between attempts to renew a session that is still valid.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

pub(super) struct Session {
    pub(super) credentials: Arc<Credentials>,
    pub(super) expiration: UnixMillis,
}

/// Starts sessions.
pub(super) trait Issuer: Send + Sync + 'static {
    fn issue(&self) -> impl Future<Output = Result<Session, RequestError>> + Send;
}

/// The credentials of the latest session.
pub(super) struct Renewing<I> {
    issuer: I,
    clock: Arc<dyn Clock>,
    cached: Mutex<Option<Cached>>,
    /// Lets concurrent calls share one new session.
    issuing: tokio::sync::Mutex<()>,
}

struct Cached {
    session: Session,
    renew_at: UnixMillis,
}

impl<I: Issuer> Renewing<I> {
    pub(super) fn new(issuer: I, clock: Arc<dyn Clock>) -> Self {
        Self {
            issuer,
            clock,
            cached: Mutex::default(),
            issuing: tokio::sync::Mutex::default(),
        }
    }

    async fn credentials(&self) -> Result<Arc<Credentials>, RequestError> {
        if self.claim_renewal()
            && let Err(error) = self.renew().await
        {
            tracing::warn!(
                error = printable(&error.to_string()),
                "cannot renew the session; calls fail once it expires"
            );
        }
        let _issuing = self.issuing.lock().await;
        match self.unexpired() {
            Some(credentials) => Ok(credentials),
            None => self.renew().await,
        }
    }

    /// Returns whether this call must renew a valid session. Other calls keep using it.
    fn claim_renewal(&self) -> bool {
        let now = self.clock.now();
        match &mut *self.cached() {
            Some(cached) if (cached.renew_at..cached.session.expiration).contains(&now) => {
                cached.renew_at = now.plus(RETRY_PAUSE);
                true
            }
            _ => false,
        }
    }

    fn unexpired(&self) -> Option<Arc<Credentials>> {
        let cached = self.cached();
        let session = &cached.as_ref()?.session;
        (self.clock.now() < session.expiration).then(|| Arc::clone(&session.credentials))
    }

    async fn renew(&self) -> Result<Arc<Credentials>, RequestError> {
        let session = self.issuer.issue().await?;
        let credentials = Arc::clone(&session.credentials);
        let renew_at = UnixMillis(self.clock.now().0.midpoint(session.expiration.0));
        *self.cached() = Some(Cached { session, renew_at });
        Ok(credentials)
    }

    fn cached(&self) -> MutexGuard<'_, Option<Cached>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<I: Issuer> CredentialSource for Renewing<I> {
    fn current(self: Arc<Self>) -> PendingCredentials {
        Box::pin(async move { self.credentials().await })
    }

    fn discard(&self, refused: &Credentials) -> bool {
        self.cached()
            .take_if(|cached| cached.session.credentials.access_key_id == refused.access_key_id);
        true
    }
}
