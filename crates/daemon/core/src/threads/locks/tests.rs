use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use super::{LockClass, LockTable};

const CLASS: LockClass = LockClass("test");

/// Polls once, and returns the guard if the lock was acquired. A waiter keeps its position.
fn try_now<T>(acquiring: Pin<&mut impl Future<Output = T>>) -> Option<T> {
    match acquiring.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(guard) => Some(guard),
        Poll::Pending => None,
    }
}

#[test]
fn writers_of_one_resource_run_in_arrival_order() {
    let locks = LockTable::default();
    let (text, same) = ("key".to_owned(), "key");
    let first = try_now(pin!(locks.write(CLASS, &text)));
    assert!(first.is_some());
    let mut second = pin!(locks.write(CLASS, &same));
    let mut third = pin!(locks.write(CLASS, &text));
    assert!(try_now(second.as_mut()).is_none());
    assert!(try_now(third.as_mut()).is_none());
    drop(first);
    assert!(try_now(third.as_mut()).is_none(), "the second is before it");
    let guard = try_now(second.as_mut());
    assert!(guard.is_some());
    assert!(try_now(third.as_mut()).is_none());
    drop(guard);
    assert!(try_now(third.as_mut()).is_some());
}

#[test]
fn a_writer_waits_for_all_readers() {
    let locks = LockTable::default();
    let first = try_now(pin!(locks.read(CLASS, &1)));
    let second = try_now(pin!(locks.read(CLASS, &1)));
    assert!(first.is_some() && second.is_some());
    let mut change = pin!(locks.write(CLASS, &1));
    assert!(try_now(change.as_mut()).is_none());
    let mut late = pin!(locks.read(CLASS, &1));
    assert!(try_now(late.as_mut()).is_none(), "the change is before it");
    drop(first);
    assert!(try_now(change.as_mut()).is_none());
    drop(second);
    let guard = try_now(change.as_mut());
    assert!(guard.is_some());
    assert!(try_now(late.as_mut()).is_none());
    drop(guard);
    assert!(try_now(late.as_mut()).is_some());
}

#[test]
fn a_cancelled_waiter_leaves_the_queue() {
    let locks = LockTable::default();
    let first = try_now(pin!(locks.write(CLASS, &1)));
    let mut gone = Box::pin(locks.write(CLASS, &1));
    let mut third = pin!(locks.write(CLASS, &1));
    assert!(try_now(gone.as_mut()).is_none());
    assert!(try_now(third.as_mut()).is_none());
    drop(first);
    drop(gone);
    assert!(try_now(third.as_mut()).is_some());
}

#[test]
fn different_resources_and_classes_never_share_a_lock() {
    let locks = LockTable::default();
    let mut held = Vec::new();
    for class in [CLASS, LockClass("other")] {
        for resource in 0..200 {
            held.push(try_now(pin!(locks.write(class, &resource))).unwrap());
        }
    }
    assert!(try_now(pin!(locks.write(CLASS, &7))).is_none());
}

#[test]
fn released_locks_are_removed() {
    let locks = LockTable::default();
    for resource in 0..200 {
        assert!(try_now(pin!(locks.write(CLASS, &resource))).is_some());
    }
    assert_eq!(locks.locks.lock().unwrap().len(), 1);
}
