//! Limits the requests in flight, and keeps room for other accounts. A transfer lasts as long as its
//! client likes, so an account's excess is refused instead of queued.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_aws::s3::{Code, Error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The requests in flight that any account may have. Each uses at most one megabyte of memory.
const COMMON: usize = 512;
/// Further requests, for accounts that have fewer than are left.
const RESERVE: usize = 128;
/// The most bucket operations of all access keys together, since a client can name any key.
const BUCKET_OPERATIONS_MAX: usize = COMMON + RESERVE / 2;
/// How long a request waits while those before it are admitted or refused.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a request may wait for its client without being counted for any share.
const GRACE: Duration = Duration::from_millis(250);

/// What a request is counted for.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Share {
    /// An account ID, or `None` for all anonymous requests.
    Account(Option<String>),
    /// The bucket operations that name one access key. Only the service learns their account.
    Buckets(Option<String>),
    /// All requests that are slow to send what their authorization needs.
    Slow,
}

/// The permits of one listener.
pub(crate) struct Permits {
    free: Arc<Semaphore>,
    charged: Mutex<HashMap<Share, usize>>,
}

/// The permit of one request, until it is dropped or released.
pub(crate) struct Permit {
    permits: Arc<Permits>,
    state: Mutex<State>,
}

struct State {
    slot: Option<OwnedSemaphorePermit>,
    charged: Option<Share>,
}

impl Permits {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            free: Arc::new(Semaphore::new(COMMON + RESERVE)),
            charged: Mutex::default(),
        })
    }

    /// Waits for a permit for a request whose account is not yet known.
    pub(crate) async fn acquire(self: &Arc<Self>) -> Option<Arc<Permit>> {
        let slot = timeout(WAIT_MAX, Arc::clone(&self.free).acquire_owned()).await;
        let slot = Some(slot.ok()?.ok()?);
        Some(Arc::new(Permit {
            permits: Arc::clone(self),
            state: Mutex::new(State {
                slot,
                charged: None,
            }),
        }))
    }
}

impl Permit {
    /// Counts the request, once, for its authenticated account. Fails with SlowDown.
    pub(crate) fn charge(&self, account: Option<String>) -> Result<(), Error> {
        self.move_to(Share::Account(account))
    }

    /// Counts a bucket operation for the access key that it names. Fails with SlowDown.
    pub(crate) fn charge_bucket_operation(&self, access_key: Option<String>) -> Result<(), Error> {
        self.move_to(Share::Buckets(access_key))
    }

    /// Awaits input that precedes authorization. Fails with SlowDown if too many clients are slow.
    pub(crate) async fn receive<T>(
        &self,
        mut input: Pin<&mut impl Future<Output = Result<T, Error>>>,
    ) -> Result<T, Error> {
        if let Ok(received) = timeout(GRACE, input.as_mut()).await {
            return received;
        }
        self.move_to(Share::Slow)?;
        input.await
    }

    /// Frees the request's place.
    pub(crate) fn release(&self) {
        let mut state = lock(&self.state);
        self.discharge(&mut state);
        state.slot = None;
    }

    fn move_to(&self, share: Share) -> Result<(), Error> {
        let mut state = lock(&self.state);
        if matches!(state.charged, Some(Share::Account(_))) {
            return Ok(());
        }
        self.discharge(&mut state);
        let mut charged = lock(&self.permits.charged);
        let total: usize = charged.values().sum();
        let own = charged.get(&share).copied().unwrap_or(0);
        if state.slot.is_none() || (total >= COMMON && total + own >= COMMON + RESERVE) {
            return Err(Code::SlowDown.into());
        }
        let bucket_operations = (charged.iter())
            .filter_map(|(share, count)| matches!(share, Share::Buckets(_)).then_some(count));
        if matches!(share, Share::Buckets(_))
            && bucket_operations.sum::<usize>() >= BUCKET_OPERATIONS_MAX
        {
            return Err(Code::SlowDown.into());
        }
        charged.insert(share.clone(), own + 1);
        state.charged = Some(share);
        Ok(())
    }

    fn discharge(&self, state: &mut State) {
        let Some(share) = state.charged.take() else {
            return;
        };
        let mut charged = lock(&self.permits.charged);
        if let Some(count @ 2..) = charged.remove(&share) {
            charged.insert(share, count - 1);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.release();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::Permits;

    #[tokio::test]
    async fn busy_accounts_leave_room_for_others() {
        let permits = Permits::new();
        for _ in 0..2 {
            let mut held = Vec::new();
            for (account, expected) in [("a", 512), ("b", 64), ("c", 32), ("a", 0)] {
                let mut admitted = 0;
                for _ in 0..1000 {
                    let permit = permits.acquire().await.unwrap();
                    let is_admitted = || permit.charge(Some(account.to_owned())).is_ok();
                    match is_admitted() && is_admitted() {
                        true => admitted += 1,
                        false => permit.release(),
                    }
                    held.push(permit);
                }
                assert_eq!(admitted, expected, "{account}");
            }
        }
    }
}
