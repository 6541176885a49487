//! Members that die, hang or lose their majority.

use std::time::Duration;

use rustix::process::Signal;
use strongroom_store::{SharedError, SharedStore};
use tokio::time::timeout;

use crate::cluster::{Cluster, Port, client};
use crate::skip::skip_without;
use crate::{eventually, next, put, transaction, try_write, write};

#[tokio::test]
async fn calls_and_feeds_leave_a_member_that_dies_or_hangs() {
    if skip_without("etcd") {
        return;
    }
    for signal in [Signal::KILL, Signal::STOP] {
        let cluster = Cluster::start(3, &[]).await;
        let (etcd, other) = (cluster.client(&[0, 1, 2], "a"), cluster.client(&[2], "a"));
        let mut feed = etcd.watch(0);
        let first = write(&other, &[put("x", "1")]).await;
        assert_eq!(next(&mut *feed).await.unwrap().revision, first);

        cluster.signal(0, signal);
        let second = transaction("x", first, &[put("x", "2")]);
        eventually(async || other.commit(&second).await).await;
        // A dropped call is enough to move on.
        let _dropped = timeout(Duration::from_millis(100), etcd.confirm(&[])).await;
        let commit = next(&mut *feed).await.unwrap();
        assert_eq!((commit.revision, commit.writes), (first + 1, second.writes));
        assert_eq!(
            eventually(async || etcd.confirm(&[]).await).await.revision,
            first + 1
        );
    }
}

#[tokio::test]
async fn a_commit_that_may_have_arrived_is_not_sent_again() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(3, &[]).await;
    let (etcd, other) = (cluster.client(&[0, 1, 2], "a"), cluster.client(&[2], "a"));
    let revision = write(&etcd, &[put("x", "1")]).await;
    cluster.signal(0, Signal::STOP);
    eventually(async || other.confirm(&[]).await).await;

    let outcome = try_write(&etcd, &[put("x", "2")]).await;
    assert!(
        matches!(outcome, Err(SharedError::Unavailable(_))),
        "{outcome:?}"
    );
    assert_eq!(etcd.confirm(&[]).await.unwrap().revision, revision);
}

#[tokio::test]
async fn a_commit_skips_members_that_it_cannot_connect_to() {
    if skip_without("etcd") {
        return;
    }
    let (cluster, closed) = (Cluster::start(1, &[]).await, Port::reserve());
    let etcd = client(&[&closed, &cluster.ports[0]], "a", &Default::default()).unwrap();
    let revision = write(&etcd, &[put("x", "1")]).await;
    let warnings = etcd.check().await.unwrap();
    let expected = format!("127.0.0.1:{} is unreachable", closed.number);
    let warning = warnings.iter().find(|warning| warning.contains(&expected));
    assert!(warning.unwrap().ends_with("start the rest afterwards"));
    assert_eq!(etcd.confirm(&[]).await.unwrap().revision, revision);
}

#[tokio::test]
async fn concurrent_calls_all_report_why_a_member_was_left() {
    let closed = Port::reserve();
    let etcd = client(&[&closed], "a", &Default::default()).unwrap();
    let (first, second) = tokio::join!(etcd.confirm(&[]), etcd.confirm(&[]));
    for outcome in [first, second] {
        let text = outcome.unwrap_err().to_string();
        assert!(text.contains("is unreachable"), "{text}");
    }
}

#[tokio::test]
async fn a_member_without_quorum_confirms_nothing_and_ends_feeds() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(3, &[]).await;
    let etcd = cluster.client(&[0], "a");
    write(&etcd, &[put("x", "1")]).await;
    let mut feed = etcd.watch(0);
    next(&mut *feed).await.unwrap();
    cluster.signal(1, Signal::KILL);
    cluster.signal(2, Signal::KILL);

    for error in [
        next(&mut *feed).await.unwrap_err(),
        etcd.confirm(&[b"x"]).await.unwrap_err(),
    ] {
        let is_explained = |text: &str| text.contains("has no quorum; start or reconnect");
        assert!(
            matches!(&error, SharedError::Unavailable(text) if is_explained(text)),
            "{error}"
        );
    }
}
