//! Limits the requests in flight, and keeps room for other accounts. A transfer lasts as long as its
//! client likes, so an account's excess is refused instead of queued.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_aws::s3::{Code, Error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The requests in flight that any account may have. Each uses at most one megabyte of memory.
const COMMON: usize = 512;
/// Further requests, for accounts that have fewer than are left.
const RESERVE: usize = 128;
/// How long a request waits while those before it are admitted or refused.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// An account ID, or `None` for all anonymous requests.
type Account = Option<String>;

/// The permits of one listener.
pub(crate) struct Permits {
    free: Arc<Semaphore>,
    charged: Mutex<HashMap<Account, usize>>,
}

/// The permit of one request, until it is dropped or refused.
pub(crate) struct Permit {
    permits: Arc<Permits>,
    state: Mutex<State>,
}

struct State {
    slot: Option<OwnedSemaphorePermit>,
    charged: Option<Account>,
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
    pub(crate) fn charge(&self, account: Account) -> Result<(), Error> {
        let mut state = lock(&self.state);
        if state.charged.is_some() {
            return Ok(());
        }
        let mut charged = lock(&self.permits.charged);
        let total: usize = charged.values().sum();
        let own = charged.get(&account).copied().unwrap_or(0);
        if state.slot.is_none() || (total >= COMMON && total + own >= COMMON + RESERVE) {
            // Draining the body of a refused upload must not occupy the reserve.
            state.slot = None;
            return Err(Code::SlowDown.into());
        }
        charged.insert(account.clone(), own + 1);
        state.charged = Some(account);
        Ok(())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let Some(account) = lock(&self.state).charged.take() else {
            return;
        };
        let mut charged = lock(&self.permits.charged);
        if let Some(count @ 2..) = charged.remove(&account) {
            charged.insert(account, count - 1);
        }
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
                    admitted += usize::from(is_admitted() && is_admitted());
                    held.push(permit);
                }
                assert_eq!(admitted, expected, "{account}");
            }
        }
    }
}
