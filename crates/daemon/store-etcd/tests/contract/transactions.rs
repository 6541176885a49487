//! Commits, reads, feeds and compaction on one healthy member.

use std::time::Duration;

use strongroom_health::Condition;
use strongroom_store::{
    SHARED_BYTES_MAX, SHARED_WRITES_MAX, SharedError, SharedPage, SharedStore, SharedWrite,
};

use crate::cluster::Cluster;
use crate::skip::skip_without;
use crate::{finds, next, put, transaction, try_write, write};

fn contents(page: &SharedPage) -> Vec<SharedWrite> {
    let rows = page.rows.iter();
    rows.map(|row| (row.key.clone(), Some(row.value.clone())))
        .collect()
}

#[tokio::test]
async fn a_commit_takes_effect_only_while_its_guard_is_unchanged() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &[]).await;
    let etcd = cluster.client(&[0], "a");
    let first = transaction("head", 0, &[put("head", "1"), put("x", ""), put("y", "1")]);
    let revision = etcd.commit(&first).await.unwrap().unwrap();
    assert_eq!(etcd.commit(&first).await, Ok(None));

    let writes = [put("head", "2"), ("y".into(), None)];
    let stale = transaction("head", revision - 1, &writes);
    assert_eq!(etcd.commit(&stale).await, Ok(None));
    let second = transaction("head", revision, &writes);
    assert_eq!(etcd.commit(&second).await, Ok(Some(revision + 1)));

    let page = etcd.confirm(&[b"x", b"y", b"head"]).await.unwrap();
    assert_eq!(contents(&page), [put("x", ""), put("head", "2")]);
    assert_eq!(
        (page.revision, page.rows[0].revision),
        (revision + 1, revision)
    );
}

#[tokio::test]
async fn reads_return_pages_of_one_revision_and_one_prefix() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &[]).await;
    let etcd = cluster.client(&[0], "a");
    let revision = write(&etcd, &[put("c", "3"), put("a", "1"), put("b", "2")]).await;
    write(&etcd, &[put("a", "changed")]).await;
    let last = write(&cluster.client(&[0], "a0"), &[put("a", "foreign")]).await;

    let page = etcd.read(b"", b"\xff", revision, 2).await.unwrap();
    assert_eq!(contents(&page), [put("a", "1"), put("b", "2")]);
    assert_eq!((page.revision, page.more), (revision, true));
    let page = etcd.read(b"", b"c", 0, usize::MAX).await.unwrap();
    assert_eq!(contents(&page), [put("a", "changed"), put("b", "2")]);
    assert_eq!((page.revision, page.more), (last, false));
    assert_eq!(etcd.read(b"b", b"", 0, 9).await.unwrap().rows, []);
}

#[tokio::test]
async fn the_largest_transactions_arrive_whole_in_feeds_and_reads() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &[]).await;
    let etcd = cluster.client(&[0], &"p".repeat(128));
    let writes = |round: usize| -> Vec<SharedWrite> {
        let value = vec![7; SHARED_BYTES_MAX / SHARED_WRITES_MAX - 5];
        let keys = (0..SHARED_WRITES_MAX).map(|key| format!("{round:02}{key:03}"));
        keys.map(|key| put(&key, &value)).collect()
    };
    // Together they exceed the limit of one response, and etcd sends the feed in fragments.
    let rounds = 0..28;
    for round in rounds.clone() {
        write(&etcd, &writes(round)).await;
    }
    let mut feed = etcd.watch(0);
    for round in rounds {
        assert!(next(&mut *feed).await.unwrap().writes == writes(round));
    }
    let page = etcd.read(b"", b"\xff", 0, 20_000).await.unwrap();
    assert!(page.more && contents(&page).starts_with(&writes(0)));
}

#[tokio::test]
async fn a_feed_delivers_later_commits_of_its_prefix_even_if_calls_are_dropped() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &[]).await;
    let etcd = cluster.client(&[0], "a");
    let start = write(&etcd, &[put("x", "1")]).await;
    let mut feed = etcd.watch(start);
    for round in 0..20 {
        let waited = tokio::time::timeout(Duration::from_millis(round), feed.next()).await;
        assert!(waited.is_err(), "{waited:?}");
        write(&cluster.client(&[0], "a0"), &[put("x", "foreign")]).await;
        let writes = match round % 2 {
            0 => [("x".into(), None), put("y", "")],
            _ => [put("x", "2"), put("y", "3")],
        };
        let revision = write(&etcd, &writes).await;
        let commit = next(&mut *feed).await.unwrap();
        assert_eq!((commit.revision, commit.writes), (revision, writes.into()));
    }
}

#[tokio::test]
async fn compacted_and_future_revisions_are_reported() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &[]).await;
    let etcd = cluster.client(&[0], "a");
    let first = write(&etcd, &[put("x", "1")]).await;
    let deletion = write(&etcd, &[("x".into(), None)]).await;
    let last = write(&etcd, &[put("y", "1")]).await;
    for revision in [deletion, deletion, first] {
        assert_eq!(etcd.compact(revision).await, Ok(()));
    }
    for revision in [first, last + 1] {
        let read = etcd.read(b"", b"z", revision, 1).await;
        assert_eq!(read, Err(SharedError::Compacted));
        let commit = next(&mut *etcd.watch(revision)).await;
        assert_eq!(commit, Err(SharedError::Compacted));
    }
    assert_eq!(
        next(&mut *etcd.watch(deletion)).await.unwrap().revision,
        last
    );
}

#[tokio::test]
async fn a_full_etcd_rejects_commits_and_still_confirms() {
    if skip_without("etcd") {
        return;
    }
    let cluster = Cluster::start(1, &["--quota-backend-bytes=1000000"]).await;
    let etcd = cluster.client(&[0], "a");
    write(&etcd, &[put("head", "1")]).await;
    let usage = etcd.usage().await.unwrap();
    assert!((1..usage.quota_bytes).contains(&usage.used_bytes));

    let filler = [put("filler", vec![0; 400_000])];
    let mut outcome = Ok(0);
    for _ in 0..1000 {
        outcome = try_write(&etcd, &filler).await;
        if outcome.is_err() {
            break;
        }
    }
    let is_explained = |text: &str| text.contains("is full") && text.contains("alarm disarm");
    assert!(
        matches!(&outcome, Err(SharedError::Full(text)) if is_explained(text)),
        "{outcome:?}"
    );
    let page = etcd.confirm(&[b"head", b"other"]).await.unwrap();
    assert_eq!(contents(&page), [put("head", "1")]);
    let usage = etcd.usage().await.unwrap();
    assert!(usage.used_bytes >= usage.quota_bytes);
    assert!(matches!(etcd.check().await, Err(SharedError::Full(_))));
    etcd.start_survey();
    finds(&etcd, &[(Condition::EtcdAlarm, "NOSPACE")]).await;
}
