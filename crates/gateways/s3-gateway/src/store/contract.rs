//! The contract tests that every [`Store`] must pass.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use strongroom_aws::s3::admission::{Bucket, KeyCount, Versioning};
use strongroom_base::Secret;

use super::{
    Attributes, Completion, Condition, DeleteCondition, DeleteRequest, DeleteResult, Entry,
    ListOptions, Lookup, NewObject, PageMarker, Rewrite, SealedStream, Store, StoreError,
    StoreFuture, StoredObject, Summary, Upload, WriteResult,
};
use crate::object::{Envelope, ObjectName, Wrapped, content_bytes, stored_bytes};
use crate::store::count;

/// A store under test, and its capabilities.
pub(crate) struct Subject {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) has_versions: bool,
    /// S3 does not return the time of a write, so a remote store reports that of the response.
    pub(crate) has_exact_write_times: bool,
}

/// Runs all contract tests.
pub(crate) async fn all(subject: &Subject) {
    objects(subject).await;
    conditions(&*subject.store).await;
    copies(&*subject.store).await;
    lists(&*subject.store).await;
    rewrites(&*subject.store).await;
    uploads(&*subject.store).await;
    buckets(&*subject.store).await;
    if subject.has_versions {
        versions(&*subject.store).await;
    }
}

/// Returns a bucket whose ID is derived from its name.
pub(crate) fn bucket(name: &str, versioning: Versioning) -> Bucket {
    Bucket {
        name: name.to_owned(),
        id: format!("{name} 1"),
        account: "111122223333".to_owned(),
        region: "us-east-1".to_owned(),
        partition: "aws".to_owned(),
        requires_binding: false,
        versioning,
    }
}

/// A stream that yields its bytes in two halves, and optionally fails at the end.
struct Parts {
    parts: Vec<Bytes>,
    is_broken: bool,
}

impl Parts {
    fn of(bytes: &[u8]) -> Self {
        let (first, second) = bytes.split_at(bytes.len() / 2);
        let parts = [second, first].map(Bytes::copy_from_slice).to_vec();
        let is_broken = false;
        Self { parts, is_broken }
    }
}

impl SealedStream for Parts {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async {
            match self.parts.pop() {
                None if self.is_broken => {
                    let code = strongroom_aws::s3::Code::IncompleteBody;
                    Err(StoreError::Client(code.into()))
                }
                next => Ok(next),
            }
        })
    }

    fn summary(&mut self) -> Summary {
        Summary {
            etag: "etag".to_owned(),
            checksum: vec![1, 2],
        }
    }
}

pub(crate) fn new_object<'w>(bucket: &'w Bucket, key: &'w str) -> NewObject<'w> {
    NewObject {
        bucket,
        key,
        version: String::new(),
        attributes: Attributes {
            headers: vec![("content-type".to_owned(), "text/plain".to_owned())],
            tags: vec![("a".to_owned(), "b & c".to_owned())],
            envelope: vec![9; 100],
            ..Attributes::default()
        },
        size: 0,
        condition: Condition::default(),
    }
}

/// Writes `bytes` as the stored form of an object.
pub(crate) async fn put(
    store: &dyn Store,
    bucket: &Bucket,
    key: &str,
    bytes: &[u8],
) -> Result<WriteResult, StoreError> {
    let new_object = NewObject {
        size: content_bytes(bytes.len() as u64).unwrap_or_default(),
        ..new_object(bucket, key)
    };
    store.put(new_object, &mut Parts::of(bytes)).await
}

/// Reads all stored bytes of an object.
pub(crate) async fn read(store: &dyn Store, bucket: &str, key: &str) -> Vec<u8> {
    let Lookup::Object(found) = store.find(bucket, key, None).await.unwrap() else {
        panic!("there is no {key}");
    };
    let mut reader = found.data.read(0..found.stored_size);
    let mut bytes = Vec::new();
    while let Some(part) = reader.next().await.unwrap() {
        bytes.extend_from_slice(&part);
    }
    bytes
}

/// Returns bytes with the stored length of a piece, for stores that derive sizes from lengths.
pub(crate) fn piece(content: u64, byte: u8) -> Vec<u8> {
    vec![byte; usize::try_from(stored_bytes(content)).unwrap()]
}

async fn objects(subject: &Subject) {
    let store = &*subject.store;
    let orders = bucket("orders", Versioning::Never);
    store.ensure_bucket(&orders).await.unwrap();
    for (key, content) in [("short", 10), ("a/../b", 0), ("long", 300_000)] {
        let bytes = piece(content, 7);
        let started = tokio::time::Instant::now();
        let written = put(store, &orders, key, &bytes).await.unwrap();
        let seconds = i64::try_from(started.elapsed().as_secs()).unwrap() + 1;
        assert_eq!(read(store, "orders", key).await, bytes);
        let Lookup::Object(found) = store.find("orders", key, None).await.unwrap() else {
            panic!("{key}");
        };
        assert_eq!(found.etag, written.etag);
        if subject.has_exact_write_times {
            assert_eq!(found.modified, written.modified);
        }
        let lag = written.modified.seconds() - found.modified.seconds();
        assert!((0..=seconds).contains(&lag), "{lag}");
        assert_eq!(found.stored_size, bytes.len() as u64);
        assert_eq!(found.attributes.envelope, [9; 100]);
        assert_eq!(
            found.attributes.tags,
            new_object(&orders, key).attributes.tags
        );
        let kind = ("content-type".to_owned(), "text/plain".to_owned());
        assert!(found.attributes.headers.contains(&kind));
        let end = found.stored_size;
        let mut middle = found.data.read(end / 2..end / 2 + 3);
        assert_eq!(middle.next().await.unwrap().unwrap(), [7; 3][..]);
        assert!(middle.next().await.unwrap().is_none());
    }
    let mut broken = Parts {
        is_broken: true,
        ..Parts::of(&piece(300_000, 1))
    };
    let half = NewObject {
        size: 300_000,
        ..new_object(&orders, "short")
    };
    let refused = store.put(half, &mut broken).await;
    assert!(matches!(refused, Err(StoreError::Client(_))));
    assert_eq!(read(store, "orders", "short").await, piece(10, 7));
    let tags = vec![("x".to_owned(), "ä".to_owned())];
    let Lookup::Object(short) = store.find("orders", "short", None).await.unwrap() else {
        panic!("the object is missing");
    };
    let set = store.set_tags(&orders, "short", &short, tags.clone()).await;
    set.unwrap();
    let Lookup::Object(found) = store.find("orders", "short", None).await.unwrap() else {
        panic!("the object is missing");
    };
    assert_eq!(found.attributes.tags, tags);
    for key in ["short", "a/../b", "long", "long"] {
        let deleted = delete(store, &orders, key, None).await.unwrap();
        assert_eq!(deleted, DeleteResult::default());
        assert!(matches!(
            store.find("orders", key, None).await,
            Ok(Lookup::Missing)
        ));
    }
}

async fn delete(
    store: &dyn Store,
    bucket: &Bucket,
    key: &str,
    version: Option<&str>,
) -> Result<DeleteResult, StoreError> {
    let deletion = DeleteRequest {
        bucket,
        key,
        version,
        marker: "marker".to_owned(),
        condition: DeleteCondition::default(),
    };
    store.delete(deletion).await
}

async fn conditions(store: &dyn Store) {
    let orders = bucket("orders", Versioning::Never);
    let put = async |is_absent: bool, etag: Option<&str>| {
        let new_object = NewObject {
            condition: Condition {
                is_absent,
                etag: etag.map(str::to_owned),
            },
            size: 1,
            ..new_object(&orders, "c")
        };
        store.put(new_object, &mut Parts::of(&piece(1, 1))).await
    };
    assert!(matches!(
        put(false, Some("x")).await,
        Err(StoreError::NoSuchObject)
    ));
    let written = put(true, None).await.unwrap();
    assert!(matches!(
        put(true, None).await,
        Err(StoreError::PreconditionFailed)
    ));
    assert!(matches!(
        put(false, Some("x")).await,
        Err(StoreError::PreconditionFailed)
    ));
    put(false, Some(&written.etag)).await.unwrap();
    delete(store, &orders, "c", None).await.unwrap();
}

async fn copies(store: &dyn Store) {
    let (orders, letters) = (
        bucket("orders", Versioning::Never),
        bucket("letters", Versioning::Never),
    );
    store.ensure_bucket(&letters).await.unwrap();
    let bytes = piece(100_000, 3);
    put(store, &orders, "a b", &bytes).await.unwrap();
    let Lookup::Object(from) = store.find("orders", "a b", None).await.unwrap() else {
        panic!("the object is missing");
    };
    let mut copy = new_object(&letters, "c");
    copy.size = from.size;
    copy.attributes.envelope = vec![8; 50];
    let summary = Summary {
        etag: "other".to_owned(),
        checksum: vec![5],
    };
    store.copy(copy, &from, summary).await.unwrap();
    drop(from);
    delete(store, &orders, "a b", None).await.unwrap();
    assert!(read(store, "letters", "c").await == bytes);
    let Lookup::Object(copied) = store.find("letters", "c", None).await.unwrap() else {
        panic!("the object is missing");
    };
    assert_eq!(copied.attributes.envelope, [8; 50]);
    delete(store, &letters, "c", None).await.unwrap();
}

async fn lists(store: &dyn Store) {
    let orders = bucket("orders", Versioning::Never);
    let keys = ["a", "a/1", "a/2", "b c", "\u{e4}"];
    for key in keys {
        put(store, &orders, key, &piece(70_000, 1)).await.unwrap();
    }
    let options = |delimiter: &str, after: PageMarker, max: usize| ListOptions {
        bucket: "orders".to_owned(),
        prefix: String::new(),
        delimiter: delimiter.to_owned(),
        after,
        max,
    };
    for max in 1..=5 {
        for (delimiter, all) in [("", &keys[..]), ("/", &["a", "b c", "\u{e4}", "a/"])] {
            let (mut found, mut after) = (Vec::new(), PageMarker::Start);
            loop {
                let page = store.list(options(delimiter, after, max)).await.unwrap();
                assert!(page.entries.len() <= max);
                found.extend(page.entries.into_iter().map(|entry| match entry {
                    Entry::Item(object) => {
                        assert_eq!(object.size, 70_000);
                        object.key
                    }
                    Entry::Prefix(prefix) => prefix,
                }));
                match page.next {
                    Some(next) => after = next,
                    None => break,
                }
            }
            found.sort_by_key(|name| name.ends_with('/'));
            assert_eq!(found, all, "{max}");
        }
    }
    for key in keys {
        delete(store, &orders, key, None).await.unwrap();
    }
}

fn upload(key: &str) -> Upload {
    Upload {
        id: "upload".to_owned(),
        bucket: "orders".to_owned(),
        key: key.to_owned(),
        initiated: 0,
        initiator: "arn:aws:iam::111122223333:user/a".to_owned(),
        attributes: new_object(&bucket("orders", Versioning::Never), key).attributes,
        checksums: (1, 1),
        policy_headers: None,
        has_receipts: None,
        index_envelope: None,
    }
}

async fn uploads(store: &dyn Store) {
    let orders = bucket("orders", Versioning::Never);
    let created = store.create_upload(&orders, upload("u p")).await.unwrap();
    let found = store
        .find_upload("orders", "u p", &created.id)
        .await
        .unwrap();
    assert_eq!(found, created);
    let other = store.find_upload("orders", "other", &created.id).await;
    assert!(matches!(other, Err(StoreError::NoSuchUpload)));
    // Only the last part may be below the minimum size.
    let (long, short) = (5 << 20, 100);
    for (number, content, byte) in [(4, short, 2), (2, long, 9), (2, long, 1), (3, short, 5)] {
        let mut parts = Parts::of(&piece(content, byte));
        let part = store.put_part(&created, number, content, &mut parts).await;
        assert_eq!(part.unwrap().size, content);
    }
    let parts = store.list_parts(&created, 0, 10).await.unwrap();
    let summary: Vec<_> = parts.iter().map(|part| (part.number, part.size)).collect();
    assert_eq!(summary, [(2, long), (3, short), (4, short)]);
    assert_eq!(store.list_parts(&created, 2, 1).await.unwrap(), parts[1..2]);
    let options = ListOptions {
        bucket: "orders".to_owned(),
        max: 10,
        ..ListOptions::default()
    };
    let listed = store.list_uploads(options, String::new()).await.unwrap();
    let [Entry::Item(one)] = &*listed.entries else {
        panic!("expected exactly one upload");
    };
    let summary = |upload: &Upload| (upload.id.clone(), upload.key.clone(), upload.initiated);
    assert_eq!(summary(one), summary(&created));
    let chosen = [parts[0].clone(), parts[2].clone()];
    let completion = Completion {
        new_object: NewObject {
            size: long + short,
            ..new_object(&orders, "u p")
        },
        parts: &chosen,
        tail: Bytes::from(vec![6; 100_000]),
        etag: "etag-2".to_owned(),
    };
    store.complete_upload(&created, completion).await.unwrap();
    let whole = [piece(long, 1), piece(short, 2), vec![6; 100_000]].concat();
    assert!(read(store, "orders", "u p").await == whole);
    for _ in 0..2 {
        // A store may cache a completed upload for retried completions, but must not list its
        // parts.
        let gone = match store.find_upload("orders", "u p", &created.id).await {
            Ok(known) => store.list_parts(&known, 0, 1).await.map(drop),
            Err(error) => Err(error),
        };
        assert!(matches!(gone, Err(StoreError::NoSuchUpload)));
        let another = store.create_upload(&orders, upload("x")).await.unwrap();
        store.abort_upload(&another).await.unwrap();
        let mut parts = Parts::of(&piece(1, 1));
        let late = store.put_part(&another, 1, 1, &mut parts).await;
        assert!(matches!(late, Err(StoreError::NoSuchUpload)));
    }
    delete(store, &orders, "u p", None).await.unwrap();
}

async fn buckets(store: &dyn Store) {
    let short = bucket("short-lived", Versioning::Never);
    store.ensure_bucket(&short).await.unwrap();
    put(store, &short, "a", &piece(1, 1)).await.unwrap();
    assert!(matches!(
        store
            .delete_bucket(&short, Box::pin(async { Ok(()) }))
            .await,
        Err(StoreError::NotEmpty)
    ));
    delete(store, &short, "a", None).await.unwrap();
    let pending = Upload {
        bucket: short.name.clone(),
        ..upload("u")
    };
    let pending = store.create_upload(&short, pending).await.unwrap();
    let refused = store
        .delete_bucket(&short, Box::pin(async { Err(StoreError::Full) }))
        .await;
    assert!(matches!(refused, Err(StoreError::Full)));
    store
        .put_part(&pending, 1, 1, &mut Parts::of(&piece(1, 1)))
        .await
        .unwrap();
    store
        .delete_bucket(&short, Box::pin(async { Ok(()) }))
        .await
        .unwrap();
    // This write was admitted before the bucket was deleted.
    let late = put(store, &short, "a", &piece(1, 1)).await;
    assert!(matches!(late, Err(StoreError::NoSuchBucket)));
    store.ensure_bucket(&short).await.unwrap();
    put(store, &short, "a", &piece(1, 1)).await.unwrap();
    delete(store, &short, "a", None).await.unwrap();
    store
        .delete_bucket(&short, Box::pin(async { Ok(()) }))
        .await
        .unwrap();
}

async fn versions(store: &dyn Store) {
    let versioned = bucket("kept", Versioning::Enabled);
    store
        .ensure_bucket(&bucket("kept", Versioning::Never))
        .await
        .unwrap();
    let put = async |version: &str, versioning, byte| {
        let bucket = Bucket {
            versioning,
            ..versioned.clone()
        };
        let new_object = NewObject {
            version: version.to_owned(),
            ..new_object(&bucket, "a")
        };
        let written = store.put(new_object, &mut Parts::of(&piece(0, byte))).await;
        written.unwrap().version
    };
    let found = async |version: Option<&str>| match store.find("kept", "a", version).await {
        Ok(Lookup::Object(found)) => {
            let mut reader = found.data.read(0..1);
            let byte = reader.next().await.unwrap().unwrap()[0];
            format!("{} {byte}", found.version)
        }
        Ok(Lookup::DeleteMarker(version)) => format!("{version} deleted"),
        other => format!("{}", matches!(other, Ok(Lookup::Missing))),
    };
    assert_eq!(put("v0", Versioning::Never, 0).await, None);
    assert_eq!(
        put("v1", Versioning::Enabled, 1).await.as_deref(),
        Some("v1")
    );
    assert_eq!(
        put("v2", Versioning::Enabled, 2).await.as_deref(),
        Some("v2")
    );
    assert_eq!(found(None).await, "v2 2");
    assert_eq!(found(Some("null")).await, "null 0");
    let deleted = delete(store, &versioned, "a", None).await.unwrap();
    assert_eq!(
        (deleted.version.as_deref(), deleted.is_marker),
        (Some("marker"), true)
    );
    assert_eq!(found(None).await, "marker deleted");
    let listed = store.list(ListOptions {
        bucket: "kept".to_owned(),
        max: 9,
        ..ListOptions::default()
    });
    assert_eq!(listed.await.unwrap().entries.len(), 0);
    assert_eq!(found(Some("v1")).await, "v1 1");
    delete(store, &versioned, "a", Some("marker"))
        .await
        .unwrap();
    assert_eq!(found(None).await, "v2 2");
    delete(store, &versioned, "a", Some("v2")).await.unwrap();
    assert_eq!(found(None).await, "v1 1");
    // Admitted without versioning, in a bucket whose state the store has not recorded.
    assert_eq!(
        put("late", Versioning::Never, 4).await.as_deref(),
        Some("late")
    );
    assert_eq!(found(Some("v1")).await, "v1 1");
    assert_eq!(
        put("v3", Versioning::Suspended, 3).await.as_deref(),
        Some("null")
    );
    assert_eq!(found(Some("null")).await, "null 3");
    assert_eq!(found(Some("v0")).await, "true");
}

/// Looks up a version that must exist.
pub(crate) async fn find(
    store: &dyn Store,
    bucket: &Bucket,
    key: &str,
    version: Option<&str>,
) -> StoredObject {
    match store.find(&bucket.name, key, version).await.unwrap() {
        Lookup::Object(found) => *found,
        Lookup::Missing | Lookup::DeleteMarker(_) => panic!("there is no {key}"),
    }
}

/// Replaces the single piece of `stored` with bytes of 8, under the envelope `[8; 100]`.
pub(crate) async fn rewrite(
    store: &dyn Store,
    (bucket, key): (&Bucket, &str),
    stored: &StoredObject,
    is_broken: bool,
) -> Result<(), StoreError> {
    let rewrite = Rewrite {
        bucket,
        key,
        stored,
        envelope: vec![8; 100],
        lengths: vec![stored.stored_size],
    };
    let mut stream = Parts {
        is_broken,
        ..Parts::of(&piece(stored.size, 8))
    };
    store.rewrite(rewrite, &mut stream).await
}

/// A rewrite is atomic, and undoes no change that follows its lookup.
async fn rewrites(store: &dyn Store) {
    let moved = bucket("moved", Versioning::Never);
    store.ensure_bucket(&moved).await.unwrap();
    let name = (&moved, "a");
    let is_replaced = |result| matches!(result, Err(StoreError::Replaced));
    for size in [10, 1_100_000] {
        let fresh = async || {
            put(store, &moved, "a", &piece(size, 7)).await.unwrap();
            find(store, &moved, "a", None).await
        };
        let before = fresh().await;
        assert!(rewrite(store, name, &before, true).await.is_err());
        assert_eq!(read(store, "moved", "a").await, piece(size, 7));
        rewrite(store, name, &before, false).await.unwrap();
        assert_eq!(read(store, "moved", "a").await, piece(size, 8));
        let expected = Attributes {
            envelope: vec![8; 100],
            checksum: vec![1, 2],
            ..before.attributes
        };
        assert_eq!(find(store, &moved, "a", None).await.attributes, expected);

        let before = fresh().await;
        let tags = vec![("later".to_owned(), "tag".to_owned())];
        store
            .set_tags(&moved, "a", &before, tags.clone())
            .await
            .unwrap();
        let result = rewrite(store, name, &before, false).await;
        assert_eq!(is_replaced(result), !store.rewrites_in_place());
        assert_eq!(find(store, &moved, "a", None).await.attributes.tags, tags);

        let before = fresh().await;
        store
            .reseal(&moved, "a", &before, vec![6; 100])
            .await
            .unwrap();
        assert!(is_replaced(rewrite(store, name, &before, false).await));

        let before = fresh().await;
        put_under(store, &moved, ("a", "v"), "other").await;
        assert!(is_replaced(rewrite(store, name, &before, false).await));
        assert_eq!(read(store, "moved", "a").await, piece(0, 0));

        for (key, is_hidden) in [("ab", false), ("a", !store.rewrites_in_place())] {
            let before = fresh().await;
            let pending = Upload {
                bucket: moved.name.clone(),
                ..upload(key)
            };
            let pending = store.create_upload(&moved, pending).await.unwrap();
            let result = rewrite(store, name, &before, false).await;
            assert_eq!(result.is_err(), is_hidden);
            store.abort_upload(&pending).await.unwrap();
        }

        let before = fresh().await;
        delete(store, &moved, "a", None).await.unwrap();
        assert!(is_replaced(rewrite(store, name, &before, false).await));
        assert!(matches!(
            store.find("moved", "a", None).await,
            Ok(Lookup::Missing)
        ));
    }
}

fn envelope_under(key_arn: &str) -> Vec<u8> {
    let wrapped = Wrapped::Kms {
        key: key_arn.to_owned(),
        ciphertext: vec![1],
        context: BTreeMap::new(),
        is_bucket_key: false,
    };
    let name = ObjectName {
        bucket: "orders",
        key: "a",
    };
    let key = Arc::new(Secret::new([1; 32]));
    Envelope::seal([2; 16], name, wrapped, &key, &key).encode()
}

/// Writes an object under the KMS key `key_arn`.
pub(crate) async fn put_under(
    store: &dyn Store,
    bucket: &Bucket,
    (key, version): (&str, &str),
    key_arn: &str,
) {
    let mut object = new_object(bucket, key);
    object.version = version.to_owned();
    object.attributes.envelope = envelope_under(key_arn);
    let written = store.put(object, &mut Parts::of(&piece(0, 0))).await;
    written.unwrap();
}

/// Returns the versions and uploads under the KMS key `old`, and the unreadable ones.
pub(crate) async fn counted(store: &dyn Store, bucket: &Bucket) -> (u64, u64, u64) {
    let counts = count(store, bucket, vec!["old".to_owned()]).await.unwrap();
    let KeyCount { versions, uploads } = counts.keys["old"];
    (versions, uploads, counts.unreadable)
}

/// Tests the counts of `bucket`, which must be empty and without versioning.
pub(crate) async fn counts(store: &dyn Store, bucket: &Bucket) {
    assert_eq!(counted(store, bucket).await, (0, 0, 0));
    for (key, key_arn) in [("a", "old"), ("b/c", "old"), ("d", "new")] {
        put_under(store, bucket, (key, "v"), key_arn).await;
    }
    let mut pending = upload("u");
    pending.bucket.clone_from(&bucket.name);
    pending.attributes.envelope = envelope_under("old");
    let pending = store.create_upload(bucket, pending).await.unwrap();
    put(store, bucket, "damaged", &piece(0, 0)).await.unwrap();
    assert_eq!(counted(store, bucket).await, (2, 1, 1));

    put_under(store, bucket, ("a", "w"), "new").await;
    for key in ["b/c", "damaged"] {
        delete(store, bucket, key, None).await.unwrap();
    }
    store.abort_upload(&pending).await.unwrap();
    assert_eq!(counted(store, bucket).await, (0, 0, 0));

    let foreign = Bucket {
        id: "another".to_owned(),
        ..bucket.clone()
    };
    assert!(count(store, &foreign, Vec::new()).await.is_err());
}
