//! A future wrapper that runs its work to completion, even if the caller stops waiting.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::task::futures::TaskLocalFuture;

use super::abandonment::IS_ABANDONED;
use super::aside;

pub(crate) use super::abandonment::is_abandoned;

/// A future that polls its work inline, unless the work moves to another thread with
/// [`aside`](super::aside::aside). If the future is dropped early, the work continues in its own
/// task. Only a shutdown of the runtime cancels it.
pub struct RunToCompletion<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    work: Work<F>,
    is_abandoned: Arc<AtomicBool>,
}

type Inner<F> = Pin<Box<TaskLocalFuture<Arc<AtomicBool>, F>>>;

/// The work, either polled inline or spawned as a task.
enum Work<F: Future> {
    Here(Inner<F>),
    Aside(JoinHandle<F::Output>),
    Ended,
}

/// The work panicked. The panic affects no other task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Panicked;

impl<F> RunToCompletion<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    pub fn new(work: F) -> Self {
        let is_abandoned = Arc::<AtomicBool>::default();
        let work = IS_ABANDONED.scope(Arc::clone(&is_abandoned), work);
        Self {
            work: Work::Here(Box::pin(work)),
            is_abandoned,
        }
    }

    /// Spawns the work on `runtime`, if it is still polled inline.
    fn leave(&mut self, runtime: &Handle) {
        if let Work::Here(work) = std::mem::replace(&mut self.work, Work::Ended) {
            self.work = Work::Aside(runtime.spawn(work));
        }
    }
}

impl<F> Future for RunToCompletion<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    type Output = Result<F::Output, Panicked>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = match &mut self.work {
            Work::Here(work) => {
                aside::clear_move_request();
                // A future that has panicked is never polled again, so its broken state is not
                // observed.
                let polled = catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(context)));
                polled.map_or(Poll::Ready(Err(Panicked)), |polled| polled.map(Ok))
            }
            Work::Aside(task) => {
                let ended = std::task::ready!(Pin::new(task).poll(context));
                Poll::Ready(ended.map_err(|_| Panicked))
            }
            Work::Ended => Poll::Ready(Err(Panicked)),
        };
        if polled.is_ready() {
            self.work = Work::Ended;
            return polled;
        }
        match aside::requested_runtime() {
            Some(elsewhere) => {
                self.leave(&elsewhere);
                // Poll the new task, so that it registers the waker.
                self.poll(context)
            }
            None => Poll::Pending,
        }
    }
}

impl<F> Drop for RunToCompletion<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    fn drop(&mut self) {
        if let Work::Ended = self.work {
            return;
        }
        self.is_abandoned.store(true, Ordering::Relaxed);
        // No caller waits for the work, so it must not delay other requests.
        let runtime = aside::long_work_runtime().or_else(|| Handle::try_current().ok());
        if let Some(runtime) = runtime {
            self.leave(&runtime);
        }
    }
}

#[cfg(test)]
mod tests;
