//! The current keys of a provider, and when to fetch them (OpenID Connect Core §10.1.1).
//!
//! One task per provider fetches, in numbered rounds. A client's request can ask for a round and
//! wait for it, but cannot influence which URLs are fetched.

mod fetch;
pub mod token_review;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use strongroom_base::{FileFault, Secret};
use strongroom_health::{Condition, Finding};
use strongroom_http_client::Trusted;
use tokio::sync::{Mutex, OwnedMutexGuard, Semaphore, watch};
use tokio::time::{Instant, timeout};

use super::InvalidProvider;
use super::jwk::{self, Key};

pub use fetch::FetchError;
pub use strongroom_aws::strongroom::sign_in::Metadata;

/// The default time between two refreshes.
pub const REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// How long unauthenticated callers cannot request a round. The pause begins when one of them has
/// requested a round, and when a round has failed.
const REQUEST_PAUSE: Duration = Duration::from_secs(10);
const WAIT_MAX: Duration = Duration::from_secs(15);
/// The most requests that wait for a round. Further requests do not wait, so that a slow provider
/// cannot occupy all connections.
const WAITERS_MAX: usize = 128;

/// Reads a secret from its file, which may be replaced while the server runs.
pub type ReadSecret = Box<dyn Fn() -> Result<Secret<String>, FileFault> + Send + Sync>;

/// The settings of an `[[oidc]]` table without `keys`.
pub struct Options {
    /// The issuer, as its tokens write it.
    pub issuer: String,
    /// The URL of its metadata.
    pub url: String,
    /// The certificates to trust instead of the system's.
    pub trusted: Option<Trusted>,
    /// The bearer token, which is sent only to the origin of `url`.
    pub token: Option<ReadSecret>,
    /// The time between two refreshes.
    pub interval: Duration,
}

/// A provider whose keys are fetched.
pub struct Discovery {
    /// Its settings.
    pub options: Options,
    keys: ArcSwap<Vec<Key>>,
    /// On a standby, the JWK set that was last read from the main site's store.
    main_site_set: ArcSwapOption<String>,
    metadata: ArcSwapOption<Metadata>,
    rounds: watch::Sender<Rounds>,
    waiters: Semaphore,
    /// Held during a round. A round that began before the server was sealed may still run after
    /// unsealing, and must not overwrite the keys of a later round.
    running: Arc<Mutex<()>>,
    reviews: token_review::Reviews,
}

#[derive(Default)]
struct Rounds {
    requested: u64,
    started: u64,
    finished: u64,
    paused_until: Option<Instant>,
    /// Why the last round failed.
    fault: Option<String>,
}

impl Discovery {
    /// Returns a provider without keys. They are not fetched yet.
    pub fn new(options: Options) -> Self {
        Self {
            options,
            keys: ArcSwap::default(),
            main_site_set: ArcSwapOption::empty(),
            metadata: ArcSwapOption::empty(),
            rounds: watch::Sender::new(Rounds::default()),
            waiters: Semaphore::new(WAITERS_MAX),
            running: Arc::default(),
            reviews: token_review::Reviews::default(),
        }
    }

    /// Returns the last valid metadata.
    pub fn metadata(&self) -> Option<Arc<Metadata>> {
        self.metadata.load_full()
    }

    /// Waits for a refresh, if one has been requested or the rate limit allows one. Returns false
    /// if the rate limit prevents a refresh.
    pub async fn refresh_if_allowed(&self) -> bool {
        let mut is_requested = false;
        self.rounds.send_if_modified(|rounds| {
            let now = Instant::now();
            let is_allowed = rounds.requested <= rounds.finished
                && rounds.paused_until.is_none_or(|end| end <= now);
            if is_allowed {
                rounds.requested = rounds.started + 1;
                rounds.paused_until = Some(now + REQUEST_PAUSE);
            }
            is_requested = rounds.requested > rounds.finished;
            is_allowed
        });
        if let Ok(_permit) = self.waiters.try_acquire() {
            self.wait_for_requested().await;
        }
        is_requested
    }

    /// Requests a refresh regardless of the rate limit, and waits for it. Single sign-on uses this
    /// for a token that came from the provider itself, and not from a client.
    pub async fn refresh(&self) {
        self.request();
        self.wait_for_requested().await;
    }

    pub(super) fn keys(&self) -> Arc<Vec<Key>> {
        self.keys.load_full()
    }

    /// Returns whether the last round succeeded, and no other is awaited.
    pub(super) fn is_current(&self) -> bool {
        let rounds = self.rounds.borrow();
        rounds.fault.is_none() && rounds.requested <= rounds.finished
    }

    /// Replaces the keys with those of a JWK set, unless it is unusable.
    pub(crate) fn install(&self, set: &[u8]) -> Result<(), InvalidProvider> {
        self.keys.store(Arc::new(jwk::read_set(set)?));
        Ok(())
    }

    /// Refuses all tokens until a round succeeds.
    pub(crate) fn forget_keys(&self) {
        self.keys.store(Arc::default());
    }

    /// On a standby, drops the keys that the main site's JWK `set` lacks, once for each new set.
    /// Keys that only `set` has are not added, because the provider may have withdrawn them and
    /// this server may have seen that first. A round is requested, which fetches the current keys.
    pub(crate) fn narrow(&self, set: String) {
        let set = Arc::new(set);
        if self.main_site_set.swap(Some(Arc::clone(&set))).as_ref() == Some(&set) {
            return;
        }
        let kept = jwk::read_set(set.as_bytes()).unwrap_or_default();
        self.keys
            .rcu(|keys| Vec::from_iter(keys.iter().filter(|key| kept.contains(key)).cloned()));
        self.request();
    }

    /// Replaces the keys with those of `predecessor`, and requests a round.
    ///
    /// The predecessor is the same provider as this server had it before its promotion from a
    /// standby. Without one, no keys are left, so tokens wait for that round.
    pub(crate) fn reset(&self, predecessor: Option<&Self>) {
        self.keys
            .rcu(|_| predecessor.map(Self::keys).unwrap_or_default());
        self.rounds.send_modify(|rounds| rounds.fault = None);
        self.request();
    }

    /// Waits until a round is requested.
    pub(crate) async fn requested(&self) {
        self.wait_until(|rounds| rounds.requested > rounds.started)
            .await;
    }

    pub(crate) async fn start_round(&self) -> OwnedMutexGuard<()> {
        let guard = Arc::clone(&self.running).lock_owned().await;
        self.rounds.send_modify(|rounds| rounds.started += 1);
        guard
    }

    pub(crate) fn finish_round(&self, fault: Option<String>) {
        self.rounds.send_modify(|rounds| {
            rounds.finished += 1;
            if fault.is_some() {
                rounds.paused_until = Some(Instant::now() + REQUEST_PAUSE);
            }
            rounds.fault = fault;
        });
    }

    /// Returns the health condition, if the last round or the last Kubernetes token review failed.
    pub fn finding(&self) -> Option<Finding> {
        let Some(fault) = self.rounds.borrow().fault.clone() else {
            return self.review_finding();
        };
        let (condition, effect) = match self.keys().is_empty() {
            true => (Condition::OidcKeysMissing, "its tokens are refused"),
            false => (
                Condition::OidcRefreshFailing,
                "its last keys stay trusted for up to three days",
            ),
        };
        Some(condition.found(
            format!("cannot fetch the keys of {}: {fault}", self.options.issuer),
            format!("check the provider, [proxy], and its [[oidc]] table if it has one; until a retry succeeds, {effect}"),
        ))
    }

    fn request(&self) {
        self.rounds
            .send_modify(|rounds| rounds.requested = rounds.started + 1);
    }

    async fn wait_for_requested(&self) {
        let round = self.rounds.borrow().requested;
        let finished = self.wait_until(move |rounds| rounds.finished >= round);
        // After a timeout, the caller continues with the present keys.
        let _late = timeout(WAIT_MAX, finished).await;
    }

    async fn wait_until(&self, condition: impl FnMut(&Rounds) -> bool) {
        let mut rounds = self.rounds.subscribe();
        // It cannot fail while `self` holds the sender.
        drop(rounds.wait_for(condition).await);
    }
}
