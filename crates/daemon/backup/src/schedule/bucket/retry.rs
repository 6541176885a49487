//! Repeats a request that fails or stalls, on a new connection (S3 User Guide, "Timeouts and retries
//! for latency-sensitive applications").
//!
//! A silent attempt keeps running beside the next one, so a store that is merely slow still works.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use strongroom_http_client::{Backoff, Unreachable};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::document::Refused;
use super::exchange::{Activity, Request, Response, Store};

/// The limit for all attempts together, apart from the time of an upload.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);
/// An upload that is slower on average times out.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 128 << 10;
/// Each running attempt adds this to the silence that starts another. AWS suggests two seconds, but
/// a call waits only five for its copy.
const SILENCE_STEP: Duration = Duration::from_secs(1);
/// So much of an upload can wait in buffers, where its progress cannot be seen.
const UNSEEN_BYTES_MAX: u64 = 4 << 20;
/// The rate at which those buffers are assumed to drain.
const UNSEEN_BYTES_PER_MILLI: u64 = 256;
/// How long failures are retried if the last request worked.
const OUTAGE_TIME_MAX: Duration = Duration::from_secs(10);
/// Otherwise, how long error responses are. Callers that wait five seconds then learn the cause.
const REFUSAL_TIME_MAX: Duration = Duration::from_secs(3);

impl Store {
    /// Blocks until `request` has succeeded or failed for good.
    pub(super) fn send(self: &Arc<Self>, request: Request) -> io::Result<Response> {
        self.runtime()?.block_on(Arc::clone(self).complete(request))
    }

    /// As [`Self::send`], on [`Self::runtime`].
    pub(super) async fn complete(self: Arc<Self>, request: Request) -> io::Result<Response> {
        let length = request.upload.as_ref().map_or(0, |upload| upload.length);
        let time_max = REQUEST_TIME_MAX + Duration::from_secs(length / UPLOAD_BYTES_PER_SECOND_MIN);
        let drain_time =
            Duration::from_millis(length.min(UNSEEN_BYTES_MAX) / UNSEEN_BYTES_PER_MILLI);
        let outcome = timeout(time_max, self.repeat(&request, drain_time)).await;
        let outcome = outcome.unwrap_or_else(|_| Err(io::Error::other(Unreachable::Timeout)));
        self.was_working
            .store(!outcome.as_ref().is_err_and(is_transient), Relaxed);
        outcome
    }

    async fn repeat(
        self: &Arc<Self>,
        request: &Request,
        drain_time: Duration,
    ) -> io::Result<Response> {
        let (mut attempts, activity) = (JoinSet::new(), Activity::new());
        let attempt = |flow| {
            activity.note();
            Arc::clone(self).attempt(request.clone(), flow, activity.clone())
        };
        attempts.spawn(attempt(self.take_idle()));
        let (mut backoff, mut first_failure, mut retry_at) = (Backoff::default(), None, None);
        loop {
            let running = u32::try_from(attempts.len()).unwrap_or(u32::MAX);
            let due =
                retry_at.unwrap_or_else(|| activity.last() + (SILENCE_STEP + drain_time) * running);
            if due <= Instant::now() {
                attempts.spawn(attempt(None));
                retry_at = None;
                continue;
            }
            let outcome = tokio::select! {
                Some(joined) = attempts.join_next() => joined?,
                () = sleep_until(due) => continue,
            };
            let error = match outcome {
                Err(error) if is_transient(&error) => error,
                outcome => return outcome,
            };
            let failing = first_failure.get_or_insert_with(Instant::now).elapsed();
            if !backoff.is_exhausted() || failing < self.patience(&error) {
                tracing::debug!(%error, "retrying a request to the backup bucket");
                retry_at = Some(Instant::now() + backoff.next_pause());
            } else if attempts.is_empty() {
                return Err(error);
            }
        }
    }

    /// Returns how long to go on after the usual number of retries.
    fn patience(&self, error: &io::Error) -> Duration {
        match Refused::code_of(error) {
            _ if self.was_working.load(Relaxed) => OUTAGE_TIME_MAX,
            Some(_) => REFUSAL_TIME_MAX,
            None => Duration::ZERO,
        }
    }
}

pub(super) fn is_transient(error: &io::Error) -> bool {
    error
        .get_ref()
        .is_some_and(|cause| match cause.downcast_ref() {
            Some(Unreachable::Timeout) => true,
            Some(unreachable) => unreachable.is_transient(),
            None => cause.downcast_ref().is_some_and(Refused::is_transient),
        })
}
