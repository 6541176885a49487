//! Runs long-lived background work, and gives it its pauses, back-off, hold and end.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::kms::Kms;
use crate::restriction::Activity;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A failed round is followed by a pause of its own length, up to this.
const SLOW_FAILURE_PAUSE_MAX: Duration = Duration::from_secs(10);

/// Work that is done in rounds.
pub trait Worker: Send {
    /// Does one round.
    fn round(&mut self) -> impl Future<Output = Next> + Send;

    /// Completes when a pause should end early.
    fn woken(&mut self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }
}

/// The step after a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Another round follows this pause.
    After(Duration),
    /// The round has failed. The pause doubles with each failure in a row.
    Retry {
        /// The first pause.
        min: Duration,
        /// The longest pause.
        max: Duration,
    },
    /// The work has ended.
    Stop,
}

/// Runs rounds until one returns [`Next::Stop`].
pub async fn run(mut worker: impl Worker) {
    let mut backoff = Duration::ZERO;
    loop {
        let start = Instant::now();
        let pause = match worker.round().await {
            Next::After(pause) => {
                backoff = Duration::ZERO;
                pause
            }
            Next::Retry { min, max } => {
                backoff = backoff.saturating_mul(2).min(max).max(min);
                backoff.max(start.elapsed().min(SLOW_FAILURE_PAUSE_MAX))
            }
            Next::Stop => return,
        };
        let _elapsed = timeout(pause, worker.woken()).await;
    }
}

/// Runs `task` while the server is not on hold. A hold that begins later, as on a superseded
/// server, cancels it until the hold ends.
pub async fn unless_held<F: Future<Output = ()>>(kms: &Weak<Kms>, task: impl Fn() -> F) {
    while wait(kms).await.is_some() {
        let held = async {
            while !kms
                .upgrade()
                .is_some_and(|kms| !kms.may(Activity::RunSchedules))
            {
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = held => {}
            () = task() => return,
        }
    }
}

/// Waits until the server is not on hold. Returns `None` if it is sealed first.
pub async fn wait(kms: &Weak<Kms>) -> Option<Arc<Kms>> {
    loop {
        let kms = kms.upgrade()?;
        kms.records.wait_for_journal_check().await;
        // A new node does not have the record until it is current.
        if kms.is_current() && kms.may(Activity::RunSchedules) {
            return Some(kms);
        }
        drop(kms);
        sleep(POLL_INTERVAL).await;
    }
}
