//! An accept loop for the operators' listeners, which have few connections and run each in its own
//! task.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::Semaphore;

/// The pause after a failed accept, for example when the process is out of file descriptors.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Runs `converse` for each connection that `poll_accept` yields, at most `connections_max` at a
/// time, until the future is dropped.
pub async fn serve_each<S, A, C>(
    connections_max: usize,
    poll_accept: impl Fn(&mut Context<'_>) -> Poll<io::Result<(S, A)>>,
    converse: impl Fn(S) -> C,
) where
    C: Future<Output = ()> + Send + 'static,
{
    let room = Arc::new(Semaphore::new(connections_max));
    loop {
        let Ok(permit) = Arc::clone(&room).acquire_owned().await else {
            return;
        };
        let Ok((stream, _)) = poll_fn(&poll_accept).await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let conversation = converse(stream);
        strongroom_workers::spawn(async move {
            conversation.await;
            drop(permit);
        });
    }
}
