//! The contract of `SharedStore`, against real etcd processes on loopback.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test's fixture fails by panicking"
)]

mod cluster;
mod failover;
mod membership;
mod misconfiguration;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;
mod tls;
mod transactions;

use std::time::Duration;

use strongroom_health::{Condition, Finding};
use strongroom_store::{
    Feed, Revision, SharedCommit, SharedError, SharedStore, SharedTransaction, SharedWrite,
};
use strongroom_store_etcd::Etcd;

const DEADLINE: Duration = Duration::from_secs(120);

fn put(key: &str, value: impl AsRef<[u8]>) -> SharedWrite {
    (key.into(), Some(value.as_ref().to_vec()))
}

fn transaction(guard: &str, guard_revision: Revision, writes: &[SharedWrite]) -> SharedTransaction {
    SharedTransaction {
        guard: guard.into(),
        guard_revision,
        writes: writes.to_vec(),
    }
}

/// Commits `writes` with a guard that always holds.
async fn try_write(etcd: &Etcd, writes: &[SharedWrite]) -> Result<Revision, SharedError> {
    let outcome = etcd.commit(&transaction("unwritten", 0, writes)).await;
    outcome.map(Option::unwrap)
}

async fn write(etcd: &Etcd, writes: &[SharedWrite]) -> Revision {
    try_write(etcd, writes).await.unwrap()
}

async fn next(feed: &mut dyn Feed) -> Result<SharedCommit, SharedError> {
    let next = tokio::time::timeout(DEADLINE, feed.next());
    next.await.expect("the feed delivers or ends")
}

/// Repeats `call` until it succeeds.
async fn eventually<T>(mut call: impl AsyncFnMut() -> Result<T, SharedError>) -> T {
    let deadline = tokio::time::Instant::now() + DEADLINE;
    loop {
        match call().await {
            Ok(value) => return value,
            Err(error) => assert!(tokio::time::Instant::now() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until the survey has found exactly these conditions, each with this text in its cause.
async fn finds(etcd: &Etcd, expected: &[(Condition, &str)]) -> Vec<Finding> {
    eventually(async || {
        let found = etcd.health();
        let is_found = |(condition, text): &(Condition, &str)| {
            let mut found = found.iter();
            found.any(|one| one.condition == *condition && one.cause.contains(*text))
        };
        match found.len() == expected.len() && expected.iter().all(is_found) {
            true => Ok(found),
            false => Err(SharedError::Unavailable(format!("{found:?}"))),
        }
    })
    .await
}

#[track_caller]
fn assert_rejected<T: std::fmt::Debug>(outcome: Result<T, SharedError>, expected: &[&str]) {
    let Err(SharedError::Rejected(message)) = &outcome else {
        panic!("not rejected: {outcome:?}");
    };
    for text in expected {
        assert!(message.contains(text), "{message}");
    }
}

/// A connection that merely closes may be a member that restarts, so the error is transient.
#[track_caller]
fn assert_closed<T: std::fmt::Debug>(outcome: Result<T, SharedError>, remedy: &str) {
    let Err(SharedError::Unavailable(message)) = &outcome else {
        panic!("not unavailable: {outcome:?}");
    };
    assert!(message.contains("closed the connection"), "{message}");
    assert!(message.contains(remedy), "{message}");
}
