//! Tests of markers, the rows that record the stored version. The transaction that writes a marker
//! must also raise the format numbers that older programs check.

use std::path::Path;
use std::sync::Arc;

use strongroom_base::env::SystemRandom;
use strongroom_base::{Secret, UnixMillis};
use strongroom_store::StoreVersion::{V1, V2, V3, V5};
use strongroom_store::replica::transfer;
use strongroom_store::{
    BackupReader, BackupWriter, Commit, Engine, Expect, Head, Marker, Memory, MemoryShared, Name,
    Outcome, SealedStore, SharedStore, Snapshot, StoreKeys, Table, Transaction, make_store,
};

use crate::replica::cluster::{HISTORY, Node, anchored, cluster};
use crate::scratch::{open, scratch};

const FINALIZED: Marker = Marker::Finalized(V2);
const RESTORED: Marker = Marker::Restored;

fn sealed(engine: Arc<dyn Engine>) -> SealedStore {
    let keys = StoreKeys {
        seal: Secret::new([3; 32]),
        name: Secret::new([4; 32]),
    };
    SealedStore::new(engine, &keys, Arc::new(SystemRandom))
}

/// Returns changes in order, each with the version that a program needs afterwards.
fn steps() -> [(Transaction, u8); 7] {
    let record =
        |name| Transaction::new().put(Name::new(Table::Keys, &[&[name]]), Expect::Absent, vec![]);
    [
        (record(1), 1),
        (Transaction::new().set_marker(RESTORED), 2),
        (record(3), 2),
        (Transaction::new().set_marker(FINALIZED), 2),
        (record(2), 2),
        (Transaction::new().set_marker(Marker::Finalized(V3)), 3),
        (record(4), 3),
    ]
}

fn schema(folder: &Path) -> u8 {
    let connection = rusqlite::Connection::open(folder.join("store.db")).unwrap();
    connection
        .pragma_query_value(None, "user_version", |row| row.get(0))
        .unwrap()
}

async fn head_format(shared: &MemoryShared, node: &Node) -> u8 {
    let row = shared.confirm(&[b"head"]).await.unwrap().rows.remove(0);
    let (index, head) = row.value.split_at(8);
    let purpose = [b"strongroom head v1".as_slice(), &HISTORY, index].concat();
    node.replica.records().open_value(&purpose, head).unwrap()[0]
}

#[test]
fn the_schema_and_the_backup_format_follow_the_markers() {
    let folder = scratch();
    for (transaction, needed) in steps() {
        let store = sealed(Arc::new(open(folder.path())));
        store.commit(transaction).wait().unwrap();
        assert_eq!(schema(folder.path()), needed + 1);

        let head = Head {
            made: UnixMillis(0),
            program: String::new(),
            store: Snapshot::take(folder.path()).unwrap().inventory().clone(),
        };
        let mut backup = Vec::new();
        BackupWriter::begin(&mut backup, &head).unwrap();
        assert_eq!(backup[8..10], [0, needed]);
        let (reader, restored) = (BackupReader::open(backup.as_slice()).unwrap(), scratch());
        make_store(restored.path(), &reader.head().store, |_| {
            Ok::<_, std::io::Error>(())
        })
        .unwrap();
        assert_eq!(schema(restored.path()), needed + 1);
    }
}

#[test]
fn a_conflict_leaves_the_version_alone() {
    let folder = scratch();
    let store = sealed(Arc::new(open(folder.path())));
    let transaction = Transaction::new()
        .set_marker(FINALIZED)
        .read(Name::new(Table::Keys, &[]), Expect::At(1));
    let outcome = store.commit(transaction).wait();
    assert!(matches!(outcome, Ok(Outcome::Conflict { .. })));
    assert_eq!((store.version(), schema(folder.path())), (Ok(V1), 2));
}

#[test]
fn a_restore_does_not_finalize_an_upgrade() {
    let store = sealed(Arc::new(Memory::new()));
    store
        .commit(Transaction::new().set_marker(RESTORED))
        .wait()
        .unwrap();
    assert_eq!(
        (store.version(), store.initial_commit()),
        (Ok(V1), Ok(None))
    );
}

#[tokio::test]
async fn the_head_and_every_copy_follow_the_markers() {
    let ((shared, [leader]), folder) = (cluster().await, scratch());
    let follower = Node::start(&shared, 2, anchored(open(folder.path())).await);
    for (transaction, needed) in steps() {
        let commit = leader.replica.records().seal_transaction(transaction);
        leader.replica.commit(commit.unwrap()).await.unwrap();
        follower.catch_up().await.unwrap();
        assert_eq!(head_format(&shared, &leader).await, needed);
        assert_eq!(schema(folder.path()), needed + 1);
    }
    follower.lead().await;
    assert_eq!(head_format(&shared, &follower).await, 3);
}

#[tokio::test]
async fn a_new_store_keeps_the_newest_version_when_it_is_moved_and_copied() {
    let (shared, copy) = (MemoryShared::default(), anchored(Memory::new()).await);
    let initial = sealed(Arc::clone(&copy)).initial_commit().unwrap();
    copy.commit(initial.unwrap()).await.unwrap();
    transfer::upload(&*copy, &shared, &HISTORY).await.unwrap();
    let first = Node::start(&shared, 1, copy);
    first
        .replica
        .begin_history(Commit::default())
        .await
        .unwrap();
    assert_eq!(head_format(&shared, &first).await, 5);

    let folder = scratch();
    let joined = Node::start(&shared, 2, anchored(open(folder.path())).await);
    joined.catch_up().await.unwrap();
    assert_eq!(joined.replica.records().version(), Ok(V5));
    assert_eq!(schema(folder.path()), 6);
}
