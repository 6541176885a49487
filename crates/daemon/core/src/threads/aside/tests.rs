use std::sync::mpsc;
use std::time::Duration;

use super::{aside, is_request_thread};
use crate::threads::unbroken::RunToCompletion;
use crate::threads::workers::Threads;

const LONG: Duration = Duration::from_secs(60);

fn thread() -> String {
    std::thread::current().name().unwrap_or_default().to_owned()
}

#[test]
fn long_work_leaves_the_thread_that_serves_others() {
    let threads = Threads::for_processors().unwrap();
    let (say, hear) = mpsc::channel();
    threads.workers().spawn(async move {
        let work = RunToCompletion::new(async {
            let before = (thread(), is_request_thread());
            aside().await;
            let there = (thread(), is_request_thread());
            aside().await;
            (before, there, thread())
        });
        say.send((thread(), work.await)).unwrap();
    });
    let (worker, told) = hear.recv_timeout(LONG).unwrap();
    let (before, there, then) = told.unwrap();
    assert_eq!(before, (worker, true));
    assert_eq!(there, ("aside".to_owned(), false));
    assert_eq!(then, "aside");
}

#[test]
fn other_work_stays_where_it_is() {
    let threads = Threads::for_processors().unwrap();
    let (say, hear) = mpsc::channel();
    threads.workers().spawn(async move {
        // Outside a `RunToCompletion`, the request to move has no effect. It must not move the next
        // `RunToCompletion` on this thread either.
        aside().await;
        let next = RunToCompletion::new(async {
            tokio::task::yield_now().await;
            thread()
        });
        say.send((thread(), next.await)).unwrap();
    });
    let (worker, next) = hear.recv_timeout(LONG).unwrap();
    assert_eq!(next, Ok(worker.clone()));
    assert!(worker.starts_with("worker"), "{worker}");
}
