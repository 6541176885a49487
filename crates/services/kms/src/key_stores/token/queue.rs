//! Spreads requests over connections to `strongroom-token`. That program runs the requests of one
//! connection in order, so a slow token needs one connection for each concurrent request. With a
//! fast token, the round trip costs as much as the operation, so requests go in batches.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_core::threads::sharded::locked;
use strongroom_token_api::protocol::BATCH_BYTES_MAX;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::link::Link;
use super::{CALL_TIME_MAX, TokenError};

/// The most requests that wait for a connection.
const WAITING_MAX: usize = 1024;
/// The target duration of one batch in the token.
const BATCH_TIME: Duration = Duration::from_millis(2);
const BATCH_REQUESTS_MAX: usize = 32;

type Body = Secret<Vec<u8>>;

pub(super) struct Queue {
    socket: Arc<Path>,
    senders_max: usize,
    state: Mutex<State>,
}

struct State {
    waiting: VecDeque<Request>,
    /// The number of requests that senders have taken.
    in_flight: usize,
    senders: usize,
    idle: Vec<Link>,
    /// An estimate of the token's time for one request. It follows the fastest recent batch,
    /// because the times of slower batches also include the load on this machine.
    request_time: Duration,
}

struct Request {
    frame: Body,
    reply: oneshot::Sender<Result<Body, TokenError>>,
}

/// A task that sends one batch after another until no request waits.
struct Sender {
    queue: Arc<Queue>,
    link: Option<Link>,
    /// This sender's share of `State::in_flight`.
    taken: usize,
    is_counted: bool,
}

impl Queue {
    pub(super) fn new(socket: Arc<Path>, senders_max: usize) -> Self {
        let state = State {
            waiting: VecDeque::new(),
            in_flight: 0,
            senders: 0,
            idle: Vec::new(),
            request_time: BATCH_TIME,
        };
        Self {
            socket,
            senders_max,
            state: Mutex::new(state),
        }
    }

    /// Sends a request, and returns the body of its reply. The request is sent a second time if a
    /// reused connection turns out to be closed.
    pub(super) async fn exchange(self: &Arc<Self>, frame: Body) -> Result<Body, TokenError> {
        let (reply, receiver) = oneshot::channel();
        if let Some(sender) = self.push(Request { frame, reply })? {
            // The sender is a task of its own, so it starts only after the tasks that are already
            // runnable have queued their requests. Those requests can then share its batch.
            strongroom_workers::spawn(sender.run());
        }
        receiver.await.unwrap_or(Err(TokenError::Closed))
    }

    /// Queues `request`. Returns a new sender to start if there is more than one batch of work for
    /// each running sender.
    fn push(self: &Arc<Self>, request: Request) -> Result<Option<Sender>, TokenError> {
        let mut state = locked(&self.state);
        if state.waiting.len() >= WAITING_MAX {
            return Err(TokenError::QueueFull);
        }
        state.waiting.push_back(request);
        let is_covered =
            state.waiting.len() + state.in_flight <= state.senders * state.batch_size();
        if is_covered || state.senders >= self.senders_max {
            return Ok(None);
        }
        state.senders += 1;
        Ok(Some(Sender {
            queue: Arc::clone(self),
            link: state.idle.pop(),
            taken: 0,
            is_counted: true,
        }))
    }
}

impl State {
    fn batch_size(&self) -> usize {
        let size = BATCH_TIME.as_nanos() / self.request_time.as_nanos().max(1);
        usize::try_from(size)
            .unwrap_or(usize::MAX)
            .clamp(1, BATCH_REQUESTS_MAX)
    }

    /// Updates the estimate `request_time`, which falls at once but rises slowly. Otherwise a busy
    /// machine would get smaller batches, which make it busier.
    fn note_request_time(&mut self, measured: Duration) {
        let raised = self.request_time + self.request_time / 1024;
        self.request_time = measured
            .min(raised)
            .clamp(Duration::from_micros(1), BATCH_TIME);
    }
}

impl Sender {
    async fn run(mut self) {
        let mut batch = VecDeque::new();
        while self.take_batch(&mut batch) {
            let (start, count) = (Instant::now(), u32::try_from(batch.len()).unwrap_or(1));
            match timeout(CALL_TIME_MAX, self.deliver(&mut batch)).await {
                Ok(Ok(())) => locked(&self.queue.state).note_request_time(start.elapsed() / count),
                failed => {
                    let error = failed.ok().and_then(Result::err);
                    let error = error.unwrap_or(TokenError::TimedOut);
                    for request in batch.drain(..) {
                        // The caller may have given up.
                        let _sent = request.reply.send(Err(error.clone()));
                    }
                }
            }
        }
    }

    /// Fills `batch`, or returns false if no request waits. The sender is then deregistered under
    /// the same lock, so that `push` never relies on a sender that is about to exit.
    fn take_batch(&mut self, batch: &mut VecDeque<Request>) -> bool {
        let mut state = locked(&self.queue.state);
        let (size, mut bytes) = (state.batch_size(), 0);
        while batch.len() < size
            && let Some(request) = state.waiting.pop_front()
        {
            if request.reply.is_closed() {
                continue;
            }
            bytes += request.frame.expose().len();
            if bytes > BATCH_BYTES_MAX && !batch.is_empty() {
                state.waiting.push_front(request);
                break;
            }
            batch.push_back(request);
        }
        state.in_flight = state.in_flight - self.taken + batch.len();
        self.taken = batch.len();
        if batch.is_empty() {
            state.idle.extend(self.link.take());
            state.senders -= 1;
            self.is_counted = false;
        }
        !batch.is_empty()
    }

    /// Sends the requests of `batch`, and removes each as its reply is delivered. The connection is
    /// kept only if all were answered.
    async fn deliver(&mut self, batch: &mut VecDeque<Request>) -> Result<(), TokenError> {
        if let Some(link) = self.link.take() {
            match self.deliver_on(link, batch).await {
                // `strongroom-token` may have restarted since the connection was last used, so try
                // again on a new connection.
                Err(TokenError::Closed) => {}
                result => return result,
            }
        }
        let link = Link::open(&self.queue.socket).await?;
        self.deliver_on(link, batch).await
    }

    async fn deliver_on(
        &mut self,
        mut link: Link,
        batch: &mut VecDeque<Request>,
    ) -> Result<(), TokenError> {
        let length = batch
            .iter()
            .map(|request| request.frame.expose().len())
            .sum();
        let mut frames = Secret::new(Vec::with_capacity(length));
        for request in &*batch {
            frames
                .expose_mut()
                .extend_from_slice(request.frame.expose());
        }
        link.send(frames.expose()).await?;
        while !batch.is_empty() {
            let body = link.receive().await?;
            if let Some(request) = batch.pop_front() {
                let _sent = request.reply.send(Ok(body));
            }
        }
        link.wipe();
        self.link = Some(link);
        Ok(())
    }
}

impl Drop for Sender {
    /// Deregisters a sender that did not finish, because it was cancelled when its runtime ended.
    fn drop(&mut self) {
        if self.is_counted {
            let mut state = locked(&self.queue.state);
            state.senders -= 1;
            state.in_flight -= self.taken;
        }
    }
}

#[cfg(test)]
mod tests;
