//! Starts tasks without compiling the runtime again for each.
//!
//! Tokio generates its task machinery for every type of future or closure that it is given. These
//! functions box their argument, so it is generated once for each type of result.

use tokio::task::JoinHandle;

use crate::BoxFuture;

/// Runs `work` on the current runtime, as [`tokio::spawn`] does.
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn::<BoxFuture<'static, T>>(Box::pin(work))
}

/// Runs `work` on a thread that may block, as [`tokio::task::spawn_blocking`] does.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    tokio::task::spawn_blocking::<Box<dyn FnOnce() -> T + Send>, T>(Box::new(work))
}
