use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_base::Env;

use super::{Folder, MoveSpace, OpenError};
use crate::store::contract::{
    Subject, all, bucket, counted, counts, find, new_object, piece, put, put_under, read, rewrite,
};
use crate::store::{
    DeleteCondition, DeleteRequest, ListOptions, Lookup, PAGE_ENTRIES_MAX, Store, Summary,
};
use crate::store::{count, read_all};

fn open(path: &Path) -> Arc<Folder> {
    Arc::new(Folder::open(path, &Env::system()).unwrap())
}

#[tokio::test]
async fn a_folder_satisfies_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    all(&Subject {
        store: open(&folder.path().join("store")),
        has_versions: true,
        has_exact_write_times: true,
    })
    .await;
}

fn files(folder: &Path) -> Vec<std::path::PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.path() {
            path if path.is_dir() => files.extend(self::files(&path)),
            path => files.push(path),
        }
    }
    files
}

#[tokio::test]
async fn reopening_keeps_objects_and_removes_orphans() {
    let folder = tempfile::tempdir().unwrap();
    let orders = bucket("orders", Versioning::Never);
    let long = vec![7; 100_000];
    {
        let store = open(folder.path());
        put(&*store, &orders, "short", &piece(0, 0)).await.unwrap();
        put(&*store, &orders, "long", &long).await.unwrap();
    }
    let objects = folder.path().join("objects");
    assert_eq!(files(&objects).len(), 1);
    // Simulate a process that was killed before its commit.
    std::fs::write(objects.join("1/0/77"), b"half").unwrap();
    std::fs::write(objects.join("1/0/not ours"), b"x").unwrap();
    let store = open(folder.path());
    assert_eq!(files(&objects).len(), 2);
    assert_eq!(read(&*store, "orders", "short").await, piece(0, 0));
    assert_eq!(read(&*store, "orders", "long").await, long);
}

#[tokio::test]
async fn a_rewrite_keeps_the_versions_and_the_readers_of_an_object() {
    let folder = tempfile::tempdir().unwrap();
    let (store, objects) = (open(folder.path()), folder.path().join("objects"));
    let orders = bucket("orders", Versioning::Enabled);
    put(&*store, &orders, "a", &piece(100_000, 7))
        .await
        .unwrap();
    let before = find(&*store, &orders, "a", None).await;
    put_under(&*store, &orders, ("a", "later"), "old").await;
    let list = async || {
        let options = ListOptions {
            bucket: "orders".to_owned(),
            max: 10,
            ..ListOptions::default()
        };
        store.list_versions(options, String::new()).await.unwrap()
    };
    let (listed, former) = (list().await, files(&objects));

    assert!(
        rewrite(&*store, (&orders, "a"), &before, true)
            .await
            .is_err()
    );
    assert_eq!(files(&objects), former);
    rewrite(&*store, (&orders, "a"), &before, false)
        .await
        .unwrap();
    assert_eq!(list().await, listed);
    let after = find(&*store, &orders, "a", Some(&before.version)).await;
    for (stored, byte) in [(before, 7), (after, 8)] {
        let bytes = read_all(stored.data.read(0..stored.stored_size)).await;
        assert_eq!(bytes.unwrap(), piece(100_000, byte));
    }
    let removal = async {
        while former[0].exists() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), removal)
        .await
        .unwrap();
    assert_eq!(files(&objects).len(), 1);
}

#[test]
fn concurrent_rewrites_leave_space_for_applications() {
    let space = MoveSpace::default();
    let claim = || space.claim(30 << 20, 300 << 20);
    let first = claim().unwrap();
    assert!(claim().is_err());
    drop(first);
    assert!(claim().is_ok());
}

#[tokio::test]
async fn files_are_removed_only_after_their_last_reader() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let orders = bucket("orders", Versioning::Never);
    let long = vec![7; 1_000_000];
    put(&*store, &orders, "a", &long).await.unwrap();
    let Lookup::Object(found) = store.find("orders", "a", None).await.unwrap() else {
        panic!("the object is missing");
    };
    put(&*store, &orders, "a", &piece(0, 1)).await.unwrap();
    // Another write gives the remover a chance to run.
    put(&*store, &orders, "b", b"x").await.unwrap();
    let mut reader = found.data.read(0..1_000_000);
    let mut bytes = Vec::new();
    while let Some(part) = reader.next().await.unwrap() {
        bytes.extend_from_slice(&part);
    }
    assert!(bytes == long);
    drop((reader, found));
    let objects = folder.path().join("objects");
    let counts = std::iter::repeat_with(|| files(&objects).len());
    for count in counts.take(5000) {
        if count == 0 {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
    }
    panic!("the file of a replaced object was not removed");
}

#[tokio::test]
async fn a_small_object_is_overwritten_in_place_and_copied_from_its_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let orders = bucket("orders", Versioning::Never);
    put(&*store, &orders, "a", &piece(0, 2)).await.unwrap();
    let Lookup::Object(found) = store.find("orders", "a", None).await.unwrap() else {
        panic!("the object is missing");
    };
    put(&*store, &orders, "a", &piece(0, 3)).await.unwrap();
    let copy = new_object(&orders, "b");
    store.copy(copy, &found, Summary::default()).await.unwrap();
    assert_eq!(read(&*store, "orders", "a").await, piece(0, 3));
    assert_eq!(read(&*store, "orders", "b").await, piece(0, 2));
    // The content moves from the database to a file and back.
    for content in [&*vec![7; 100_000], &piece(0, 4)] {
        put(&*store, &orders, "a", content).await.unwrap();
        assert_eq!(read(&*store, "orders", "a").await, content);
    }
    let index = rusqlite::Connection::open(folder.path().join("index.db")).unwrap();
    let unneeded = "SELECT count(*) FROM contents WHERE users>0 AND number NOT IN (SELECT content FROM objects)";
    let unneeded = index.query_row(unneeded, [], |row| row.get::<_, i64>(0));
    assert_eq!(unneeded.unwrap(), 0);
}

#[tokio::test]
async fn other_schema_versions_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    drop(open(folder.path()));
    let index = rusqlite::Connection::open(folder.path().join("index.db")).unwrap();
    let refused = |version: i64| {
        index.pragma_update(None, "user_version", version).unwrap();
        Folder::open(folder.path(), &Env::system()).err()
    };
    assert!(matches!(refused(1), Some(OpenError::Unreleased)));
    assert!(matches!(refused(3), Some(OpenError::Newer)));
    assert!(refused(2).is_none());
}

#[tokio::test]
async fn a_foreign_index_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("index.db"), b"no database").unwrap();
    let refused = Folder::open(folder.path(), &Env::system());
    assert!(matches!(refused.err(), Some(OpenError::Corrupt(_))));
}

#[tokio::test]
async fn a_copy_succeeds_after_its_source_was_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let orders = bucket("orders", Versioning::Never);
    put(&*store, &orders, "a", &piece(100_000, 1))
        .await
        .unwrap();
    let Lookup::Object(found) = store.find("orders", "a", None).await.unwrap() else {
        panic!("the object is missing");
    };
    put(&*store, &orders, "a", &piece(0, 2)).await.unwrap();
    let mut copy = new_object(&orders, "b");
    copy.size = found.size;
    store.copy(copy, &found, Summary::default()).await.unwrap();
    drop((found, store));
    assert!(read(&*open(folder.path()), "orders", "b").await == piece(100_000, 1));
}

#[tokio::test]
async fn files_without_their_index_are_not_swept() {
    let folder = tempfile::tempdir().unwrap();
    let orders = bucket("orders", Versioning::Never);
    put(&*open(folder.path()), &orders, "a", &piece(100_000, 1))
        .await
        .unwrap();
    std::fs::remove_file(folder.path().join("index.db")).unwrap();
    for _ in 0..2 {
        let refused = Folder::open(folder.path(), &Env::system());
        assert!(matches!(refused.err(), Some(OpenError::StaleIndex(_))));
    }
    assert_eq!(files(&folder.path().join("objects")).len(), 1);
}

#[tokio::test]
async fn an_index_without_the_extensions_is_upgraded() {
    let folder = tempfile::tempdir().unwrap();
    let orders = bucket("orders", Versioning::Enabled);
    put(&*open(folder.path()), &orders, "a", &piece(1, 1))
        .await
        .unwrap();
    let index = rusqlite::Connection::open(folder.path().join("index.db")).unwrap();
    let downgrade = "DROP TABLE tombstones; DROP INDEX version_ids;
        ALTER TABLE buckets DROP account; ALTER TABLE buckets DROP region;
        ALTER TABLE buckets DROP versioning";
    index.execute_batch(downgrade).unwrap();
    let binding = || super::bindings(folder.path()).unwrap().remove(0).1;
    assert_eq!(
        (binding().account, binding().versioning),
        (None, Versioning::Enabled)
    );
    let store = open(folder.path());
    assert_eq!(read(&*store, "orders", "a").await, piece(1, 1));
    put(&*store, &orders, "b", &piece(1, 2)).await.unwrap();
    assert_eq!(binding().account, Some(orders.account));
}

async fn create(store: &Folder, bucket: &Bucket) {
    let created = store.create_bucket(&bucket.name, Box::pin(async { Ok(bucket.clone()) }));
    created.await.unwrap();
}

#[tokio::test]
async fn a_folder_counts_objects_and_uploads_by_key() {
    let folder = tempfile::tempdir().unwrap();
    let (store, orders) = (open(folder.path()), bucket("orders", Versioning::Never));
    create(&store, &orders).await;
    counts(&*store, &orders).await;
}

#[tokio::test]
async fn a_count_includes_all_earlier_versions_and_no_delete_marker() {
    let folder = tempfile::tempdir().unwrap();
    let (store, orders) = (open(folder.path()), bucket("orders", Versioning::Enabled));
    create(&store, &orders).await;
    // Concurrent writes share their commits.
    let mut writes = tokio::task::JoinSet::new();
    for version in 0..=PAGE_ENTRIES_MAX {
        let (store, orders, version) = (Arc::clone(&store), orders.clone(), version.to_string());
        writes.spawn(
            async move { put_under(&*store, &orders, ("a", version.as_str()), "old").await },
        );
    }
    let written = writes.join_all().await.len() as u64;
    put_under(&*store, &orders, ("a", "copy"), "new").await;
    let deletion = DeleteRequest {
        bucket: &orders,
        key: "a",
        version: None,
        marker: "marker".to_owned(),
        condition: DeleteCondition::default(),
    };
    assert!(store.delete(deletion).await.unwrap().is_marker);
    assert_eq!(counted(&*store, &orders).await, (written, 0, 0));
}

#[tokio::test]
async fn a_bucket_that_was_created_in_another_folder_is_not_counted() {
    let folder = tempfile::tempdir().unwrap();
    let orders = bucket("orders", Versioning::Never);
    {
        let store = open(folder.path());
        assert!(count(&*store, &orders, Vec::new()).await.is_err());
        put_under(&*store, &orders, ("a", "v"), "new").await;
        store.ensure_bucket(&orders).await.unwrap();
        assert!(count(&*store, &orders, Vec::new()).await.is_err());
    }
    let store = open(folder.path());
    assert!(count(&*store, &orders, Vec::new()).await.is_err());
}
