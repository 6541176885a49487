//! Limits this server's calls to the identity provider's token endpoint. Anyone can make the server
//! send such a call, by presenting a made-up authorization code.
//!
//! Calls get permits in the order of their arrival, and a failed call keeps its permit for a while.

use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{sleep, timeout};

use super::health::{Fault, Health};
use super::{Interruption, failure};

const PERMITS: usize = 16;
const FAILURE_PAUSE: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(20);
/// The maximum number of calls that wait for a permit. It bounds memory, because a request keeps
/// waiting after its client has disconnected.
const WAITERS_MAX: usize = 1024;

pub(super) struct Pacing {
    permits: Semaphore,
    waiters: Semaphore,
}

impl Pacing {
    pub(super) fn new() -> Self {
        Self {
            permits: Semaphore::new(PERMITS),
            waiters: Semaphore::new(WAITERS_MAX),
        }
    }

    /// Runs `call` when it has a permit.
    pub(super) async fn run<T>(
        &self,
        health: Health<'_>,
        call: impl Future<Output = Result<T, Interruption>>,
    ) -> Result<T, Interruption> {
        if self.permits.available_permits() > 0 {
            health.clear(Fault::Overload);
        }
        let Some(_permit) = self.acquire().await else {
            health.report(Fault::Overload, "too many sign-ins wait for the provider");
            return Err(failure("too many sign-ins are in progress; try again"));
        };
        let outcome = call.await;
        if outcome.is_err() {
            sleep(FAILURE_PAUSE).await;
        }
        outcome
    }

    async fn acquire(&self) -> Option<SemaphorePermit<'_>> {
        let _waiter = self.waiters.try_acquire().ok()?;
        timeout(WAIT_MAX, self.permits.acquire()).await.ok()?.ok()
    }
}
