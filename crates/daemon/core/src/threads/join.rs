//! Runs futures concurrently in one task, so that they can borrow from it.

use std::future::poll_fn;
use std::task::Poll;

/// Returns the outputs of `futures` in their order. Each wake-up polls every unfinished future.
pub fn join_all<F: Future>(
    futures: impl Iterator<Item = F>,
) -> impl Future<Output = Vec<F::Output>> {
    let mut all: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    poll_fn(move |context| {
        for (future, output) in &mut all {
            if output.is_none()
                && let Poll::Ready(ready) = future.as_mut().poll(context)
            {
                *output = Some(ready);
            }
        }
        match all.iter().all(|(_, output)| output.is_some()) {
            true => Poll::Ready(all.drain(..).filter_map(|(_, output)| output).collect()),
            false => Poll::Pending,
        }
    })
}

#[cfg(test)]
mod tests {
    use tokio::time::{Duration, Instant, sleep};

    #[tokio::test(start_paused = true)]
    async fn waits_overlap_and_outputs_keep_their_order() {
        let start = Instant::now();
        let waits = [3, 0, 2].map(|seconds| async move {
            sleep(Duration::from_secs(seconds)).await;
            start.elapsed().as_secs()
        });
        assert_eq!(super::join_all(waits.into_iter()).await, [3, 0, 2]);
    }
}
