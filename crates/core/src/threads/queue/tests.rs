use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::Queue;
use crate::threads::unbroken::Unbroken;

const LONG: Duration = Duration::from_secs(600);

#[tokio::test]
async fn whoever_has_waited_too_long_gets_no_turn() {
    let queue = Queue::new(2, Duration::ZERO);
    let turns = (queue.turn().await, queue.turn().await);
    assert!(turns.0.is_some() && turns.1.is_some());
    assert!(queue.turn().await.is_none());
    drop(turns);
    assert!(queue.turn().await.is_some());
}

#[tokio::test]
async fn whoever_has_gone_gets_no_turn() {
    let queue = Arc::new(Queue::new(1, LONG));
    let turn = queue.turn().await;
    let (told, is_told) = oneshot::channel();
    let waiting = Arc::clone(&queue);
    let mut work = Unbroken::new(async move {
        told.send(waiting.turn().await.is_some()).unwrap();
    });
    tokio::select! {
        biased;
        _ = &mut work => unreachable!("it is another's turn"),
        () = ready(()) => {}
    }
    drop(work);
    drop(turn);
    assert_eq!(is_told.await, Ok(false));
    assert!(queue.turn().await.is_some());
}
