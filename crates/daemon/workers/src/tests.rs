use std::sync::mpsc;
use std::time::Duration;

use tokio::sync::watch;

use super::{PerWorker, Threads, Workers, number};

const LONG: Duration = Duration::from_secs(60);

#[test]
fn what_is_to_do_goes_to_who_has_the_least() {
    let threads = Threads::start(2, || {}).unwrap();
    let workers = threads.workers();
    let (say, hear) = mpsc::channel();
    let (hold, _) = watch::channel(());
    for expected in [1, 2, 1, 2] {
        let (say, mut held) = (say.clone(), hold.subscribe());
        workers.spawn(async move {
            say.send(number()).unwrap();
            let _ = held.changed().await;
        });
        assert_eq!(hear.recv_timeout(LONG), Ok(expected));
    }
    assert_eq!(number(), 0);
}

#[test]
fn nothing_goes_on_once_they_are_gone() {
    let threads = Threads::start(1, || {}).unwrap();
    let workers = threads.workers();
    let (say, hear) = mpsc::channel::<()>();
    workers.spawn(async move {
        std::future::pending::<()>().await;
        drop(say);
    });
    drop(threads);
    assert_eq!(
        hear.recv_timeout(LONG),
        Err(mpsc::RecvTimeoutError::Disconnected)
    );
}

#[tokio::test]
async fn without_any_the_caller_does_it() {
    let workers = Workers::default();
    let (say, hear) = tokio::sync::oneshot::channel();
    workers.spawn(async move { say.send(std::thread::current().id()).unwrap() });
    assert_eq!(hear.await.unwrap(), std::thread::current().id());
}

#[test]
fn each_worker_has_its_own() {
    let threads = Threads::start(1, || {}).unwrap();
    let places = std::sync::Arc::new(PerWorker::new(number));
    let (say, hear) = mpsc::channel();
    let there = std::sync::Arc::clone(&places);
    threads
        .workers()
        .spawn(async move { say.send(std::ptr::from_ref(there.here()).addr()).unwrap() });
    let of_worker = hear.recv_timeout(LONG).unwrap();
    assert_ne!(of_worker, std::ptr::from_ref(places.here()).addr());
}
