//! Runs work that can hang, such as any use of a backup target.

use std::io;

use strongroom_base::affinity;
use tokio::sync::oneshot;

/// Starts `work` at once on a thread of its own, because the runtime would wait for a blocking task
/// when the server stops. The future yields its result, and can be dropped.
pub(super) fn detach<T, F>(work: F) -> impl Future<Output = io::Result<T>> + Send
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    let (sender, receiver) = oneshot::channel();
    let thread = std::thread::Builder::new().name("backup".into());
    let spawned = affinity::unpinned(|| thread.spawn(move || drop(sender.send(work()))));
    async move {
        drop(spawned?);
        receiver
            .await
            .map_err(|_| io::Error::other("a thread ended unexpectedly"))
    }
}
