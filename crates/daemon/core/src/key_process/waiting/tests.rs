use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use tokio::time::Instant;

use super::{CALLS_WAITING_MAX, Refused, Reply, Waiting};

#[derive(Default)]
struct Woken(AtomicUsize);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn reply(status: u16) -> Reply {
    Reply {
        status,
        body: vec![7],
    }
}

fn poll(waiting: &mut Waiting, id: u64) -> Poll<Option<u16>> {
    let polled = waiting.poll(id, &Context::from_waker(Waker::noop()));
    polled.map(|reply| reply.map(|reply| reply.status))
}

#[test]
fn each_call_gets_its_own_reply() {
    let mut waiting = Waiting::default();
    let now = Instant::now();
    let [first, second] = [(); 2].map(|()| waiting.begin(now).unwrap());
    assert_eq!(poll(&mut waiting, first), Poll::Pending);
    assert!(waiting.answer(second, reply(2)).is_some());
    assert!(waiting.answer(first, reply(1)).is_some());
    assert_eq!(waiting.count(), 0);
    assert_eq!(poll(&mut waiting, first), Poll::Ready(Some(1)));
    assert_eq!(poll(&mut waiting, second), Poll::Ready(Some(2)));
    // A reply can be taken only once.
    assert_eq!(poll(&mut waiting, first), Poll::Ready(None));
}

#[test]
fn the_last_who_asked_is_woken() {
    let mut waiting = Waiting::default();
    let id = waiting.begin(Instant::now()).unwrap();
    let (earlier, later) = (Arc::new(Woken::default()), Arc::new(Woken::default()));
    for woken in [&earlier, &later] {
        let waker = Waker::from(Arc::clone(woken));
        let polled = waiting.poll(id, &Context::from_waker(&waker));
        assert!(polled.is_pending());
    }
    let (_, waker) = waiting.answer(id, reply(0)).unwrap();
    waker.unwrap().wake();
    assert_eq!(earlier.0.load(Ordering::Relaxed), 0);
    assert_eq!(later.0.load(Ordering::Relaxed), 1);
}

#[test]
fn a_late_reply_reaches_nobody() {
    let mut waiting = Waiting::default();
    let left = waiting.begin(Instant::now()).unwrap();
    assert!(waiting.leave(left).is_none());
    // The next call reuses the slot of the call that has left.
    let next = waiting.begin(Instant::now()).unwrap();
    assert!(waiting.answer(left, reply(1)).is_none());
    assert_eq!(poll(&mut waiting, next), Poll::Pending);
    assert!(waiting.answer(next, reply(2)).is_some());
    assert!(waiting.answer(next, reply(3)).is_none());
    assert_eq!(poll(&mut waiting, next), Poll::Ready(Some(2)));
}

#[test]
fn unknown_ids_are_nobodys() {
    let mut waiting = Waiting::default();
    for id in [0, 1, u64::MAX] {
        assert!(waiting.answer(id, reply(0)).is_none());
        assert_eq!(poll(&mut waiting, id), Poll::Ready(None));
        assert!(waiting.leave(id).is_none());
    }
}

#[test]
fn places_are_bounded_and_used_again() {
    let mut waiting = Waiting::default();
    let now = Instant::now();
    let ids: Vec<u64> = (0..CALLS_WAITING_MAX)
        .map(|_| waiting.begin(now).unwrap())
        .collect();
    assert_eq!(waiting.begin(now), Err(Refused::Full));
    for id in ids {
        waiting.leave(id);
    }
    assert!(waiting.begin(now).is_ok());
    assert_eq!(waiting.places.len(), CALLS_WAITING_MAX);
}

#[test]
fn the_end_wakes_all_and_nothing_begins_after_it() {
    let mut waiting = Waiting::default();
    let id = waiting.begin(Instant::now()).unwrap();
    assert_eq!(poll(&mut waiting, id), Poll::Pending);
    assert_eq!(waiting.end().len(), 1);
    assert_eq!(poll(&mut waiting, id), Poll::Ready(None));
    assert_eq!(waiting.begin(Instant::now()), Err(Refused::Ended));
}

#[test]
fn silence_is_told_from_calls_that_have_just_come() {
    let mut waiting = Waiting::default();
    let before = waiting.begun();
    let id = waiting.begin(Instant::now()).unwrap();
    assert!(!waiting.any_of_first(before));
    assert!(waiting.any_of_first(waiting.begun()));
    waiting.answer(id, reply(0));
    assert!(!waiting.any_of_first(waiting.begun()));
}
