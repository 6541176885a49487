use std::future::ready;

use tokio::sync::oneshot;

use super::{Panicked, RunToCompletion, is_abandoned};

#[tokio::test]
async fn what_is_waited_for_answers() {
    assert_eq!(RunToCompletion::new(ready(7)).await, Ok(7));
}

#[tokio::test]
async fn what_nobody_waits_for_goes_on() {
    let (go, gone) = oneshot::channel::<()>();
    let (done, is_done) = oneshot::channel();
    let mut work = RunToCompletion::new(async move {
        gone.await.unwrap();
        done.send(7).unwrap();
    });
    tokio::select! {
        biased;
        _ = &mut work => unreachable!("nobody let it go on"),
        () = ready(()) => {}
    }
    drop(work);
    go.send(()).unwrap();
    assert_eq!(is_done.await, Ok(7));
}

#[tokio::test]
async fn work_can_ask_whether_anybody_waits_for_it() {
    let (go, gone) = oneshot::channel::<()>();
    let (done, is_done) = oneshot::channel();
    let mut work = RunToCompletion::new(async move {
        let before = is_abandoned();
        gone.await.unwrap();
        done.send([before, is_abandoned()]).unwrap();
    });
    tokio::select! {
        biased;
        _ = &mut work => unreachable!("nobody let it go on"),
        () = ready(()) => {}
    }
    drop(work);
    go.send(()).unwrap();
    assert_eq!(is_done.await, Ok([false, true]));
    assert!(!is_abandoned());
}

#[tokio::test]
async fn what_was_never_begun_is_done_too() {
    let (done, is_done) = oneshot::channel();
    drop(RunToCompletion::new(async move { done.send(7).unwrap() }));
    assert_eq!(is_done.await, Ok(7));
}

#[tokio::test]
async fn a_panic_ends_nothing_else() {
    async fn fail() -> u32 {
        panic!("a bug")
    }
    let mut work = RunToCompletion::new(fail());
    assert_eq!((&mut work).await, Err(Panicked));
    assert_eq!(work.await, Err(Panicked));
}
