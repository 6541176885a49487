//! Runs long-lived background work, and handles its pauses, back-off, suspension on hold and
//! shutdown.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::restriction::Activity;
use crate::unsealed::Core;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a failed round lasts at least as long as that round took, up to this limit.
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

/// Work that is done in rounds while the server is unsealed, which is as long as its [`Core`]
/// exists.
pub trait Routine<K = Core>: Send {
    /// The pause before the first round.
    const FIRST_PAUSE: Duration = Duration::ZERO;

    /// Does one round. Sealing waits until every reference to `core` is dropped, so [`release`] it
    /// before waiting for another system.
    fn round(&mut self, core: Arc<K>) -> impl Future<Output = Next> + Send;
}

/// A pause that doubles with each failure in a row.
#[derive(Default)]
pub struct Backoff(Duration);

impl Backoff {
    /// Counts a failure, and returns the pause after it.
    pub fn after_failure(&mut self, min: Duration, max: Duration) -> Duration {
        self.0 = self.0.saturating_mul(2).min(max).max(min);
        self.0
    }

    /// Returns the latest pause, or zero if there is no failure.
    pub fn latest(&self) -> Duration {
        self.0
    }

    /// Forgets the failures.
    pub fn reset(&mut self) {
        self.0 = Duration::ZERO;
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
    let mut backoff = Backoff::default();
    loop {
        let start = Instant::now();
        let pause = match worker.round().await {
            Next::After(pause) => {
                backoff.reset();
                pause
            }
            Next::Retry { min, max } => {
                let pause = backoff.after_failure(min, max);
                pause.max(start.elapsed().min(SLOW_FAILURE_PAUSE_MAX))
            }
            Next::Stop => return,
        };
        let _elapsed = timeout(pause, worker.woken()).await;
    }
}

/// Runs rounds until `core` is dropped or a round returns [`Next::Stop`]. No strong reference to
/// `core` is held during a pause.
pub async fn repeat<K: Send + Sync, R: Routine<K>>(core: Weak<K>, routine: R) {
    if !R::FIRST_PAUSE.is_zero() {
        sleep(R::FIRST_PAUSE).await;
    }
    run(WhileOpen { core, routine }).await;
}

struct WhileOpen<K, R> {
    core: Weak<K>,
    routine: R,
}

impl<K: Send + Sync, R: Routine<K>> Worker for WhileOpen<K, R> {
    async fn round(&mut self) -> Next {
        match self.core.upgrade() {
            Some(core) => self.routine.round(core).await,
            None => Next::Stop,
        }
    }
}

/// Exchanges `core` for a weak reference, so that the server can seal during the rest of a round.
pub fn release(core: Arc<Core>) -> Weak<Core> {
    let weak = Arc::downgrade(&core);
    drop(core);
    weak
}

/// Runs `work`, but abandons it once the caller has the only reference to `core`, which means that
/// the server has been sealed. The next unsealing waits until the last reference is dropped, so
/// long work must not keep one.
pub async fn unless_closed<T>(core: &Arc<Core>, work: impl Future<Output = T>) -> Option<T> {
    let mut work = pin!(work);
    poll_fn(|context| match Arc::strong_count(core) {
        1 => Poll::Ready(None),
        _ => work.as_mut().poll(context).map(Some),
    })
    .await
}

/// Runs `task` to its end, but only while the server may do `activity`.
///
/// A restriction that forbids the activity, such as the hold after a restore, cancels the task. A
/// new task starts when the restriction ends, so that nothing read before it is used afterwards.
pub async fn while_allowed<F: Future<Output = ()>>(
    core: &Weak<Core>,
    activity: Activity,
    task: impl Fn() -> F,
) {
    let may_start = || async {
        let core = core.upgrade()?;
        core.records.wait_for_journal_check().await;
        // A new node cannot know whether the cluster is on hold until its copy of the store is
        // current, so it starts nothing before that.
        Some(core.is_current() && core.may(activity))
    };
    let is_held = || core.upgrade().is_some_and(|core| !core.may(activity));
    supervise(may_start, is_held, task).await;
}

/// Starts `task` when `may_start` allows it, and cancels it when `is_held` becomes true, until the
/// task ends by itself. `may_start` returns `None` once the server is sealed, which ends the loop.
async fn supervise<S: Future<Output = Option<bool>>, F: Future<Output = ()>>(
    may_start: impl Fn() -> S,
    is_held: impl Fn() -> bool,
    task: impl Fn() -> F,
) {
    while let Some(may_start) = may_start().await {
        if !may_start {
            sleep(POLL_INTERVAL).await;
            continue;
        }
        let held = async {
            while !is_held() {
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

#[cfg(test)]
mod tests;
