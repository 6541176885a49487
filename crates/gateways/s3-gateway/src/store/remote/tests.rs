use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use http::Method;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::admission::Versioning;
use strongroom_base::{Env, Secret};
use strongroom_http_client::Credentials;
use strongroom_workers::Workers;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::query::{Kind, Row};
use super::target::Target;
use super::{BINDING_KEY, PARTIAL_KEY, Remote, RemoteOptions, listing, writes};
use crate::Gateway;
use crate::Options;
use crate::Service;
use crate::http::{Listener, serve};
use crate::store::contract::{Subject, all, bucket, counts};
use crate::store::count;
use crate::store::folder::Folder;
use crate::store::{
    Attributes, Condition, DeleteCondition, DeleteRequest, Entry, ListOptions, NewObject, Page,
    PageMarker, Store, StoreError,
};

#[allow(dead_code, reason = "the integration tests use the rest of the mock")]
#[path = "../../../tests/it/service.rs"]
mod service;

fn remote(address: SocketAddr) -> Remote {
    let options = RemoteOptions {
        endpoint: format!("http://{address}").parse().unwrap(),
        region: "us-east-1".to_owned(),
        credentials: Credentials {
            access_key_id: "a".to_owned(),
            secret_access_key: Secret::new(b"b".to_vec()),
            session_token: None,
        },
        trusted: None,
    };
    Remote::new(options, &Env::system()).unwrap()
}

/// The remote store is a second gateway, with a folder and a mock service that allows everything.
#[tokio::test]
async fn a_remote_store_satisfies_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    let mock = service::Service::start(folder.path());
    mock.state()
        .create_bucket("orders", Versioning::Never, service::Rule::Owned);
    let env = Env::system();
    let gateway = Gateway::new(Options {
        service: Service::new(mock.socket.clone(), Arc::clone(&env.clock)),
        store: Arc::new(Folder::open(&folder.path().join("store"), &env).unwrap()),
        env: env.clone(),
        domains: Vec::new(),
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let listener = Listener::Tcp(listener, None);
    tokio::spawn(serve(
        Arc::new(gateway),
        listener,
        Workers::default(),
        Box::pin(std::future::pending()),
    ));
    all(&Subject {
        store: Arc::new(remote(address)),
        has_versions: false,
        has_exact_write_times: false,
    })
    .await;
    Box::pin(a_replaced_bucket_is_counted_only_without_its_mark(address)).await;
}

async fn a_replaced_bucket_is_counted_only_without_its_mark(address: SocketAddr) {
    let store = remote(address);
    let [moved, restored] = ["moved", "restored"].map(|name| bucket(name, Versioning::Never));
    let is_counted = async |bucket| count(&remote(address), bucket, Vec::new()).await.is_ok();
    for bucket in [&moved, &restored] {
        store.ensure_bucket(bucket).await.unwrap();
        assert!(!is_counted(bucket).await);
        let mark = Target::new(&bucket.name, PARTIAL_KEY);
        store.0.client.call(Method::DELETE, &mark).await.unwrap();
        assert!(is_counted(bucket).await);
    }
    counts(&store, &restored).await;

    let binding = store.binding(&moved.name).await.unwrap().unwrap();
    store.bind(&moved.name, binding).await.unwrap();
    assert!(!is_counted(&moved).await);

    // A bucket that needs no binding gets one from the first request, also in another store.
    let older = bucket("older", Versioning::Never);
    let target = Target::new(&older.name, "");
    store.0.client.call(Method::PUT, &target).await.unwrap();
    assert!(!is_counted(&older).await);

    // `store` has cached a binding that the replaced bucket lacks.
    let target = Target::new(&restored.name, BINDING_KEY);
    store.0.client.call(Method::DELETE, &target).await.unwrap();
    assert!(count(&store, &restored, Vec::new()).await.is_err());
    // With its objects, it is bound again without a mark.
    assert!(is_counted(&restored).await);
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_or_unresponsive_store_fails() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    // The listener never responds, and the paused clock skips ahead to the timeout.
    let slow = remote(address).find("orders", "a", None).await;
    assert!(matches!(slow, Err(StoreError::Failed(_))));
    drop(listener);
    let unreachable = remote(address).find("orders", "a", None).await;
    assert!(matches!(unreachable, Err(StoreError::Failed(_))));
}

/// The request lines that a mock store has received.
type Requests = Arc<Mutex<Vec<String>>>;

/// Starts a store that finds the binding under any spelling, as SeaweedFS does. It lists keys only
/// for the prefix `full/`, and never reports a truncated listing.
async fn path_like_store() -> (Remote, Requests) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let store = remote(listener.local_addr().unwrap());
    let requests = Requests::default();
    let received = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(stream, Arc::clone(&received)));
        }
    });
    (store, requests)
}

async fn respond(mut stream: TcpStream, requests: Requests) {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).lines();
    while let Ok(Some(request)) = lines.next_line().await {
        while let Ok(Some(header)) = lines.next_line().await {
            if header.is_empty() {
                break;
            }
        }
        let body = if request.contains("?versioning") {
            "<VersioningConfiguration></VersioningConfiguration>"
        } else if request.contains("max-keys=1&prefix=full%2F") {
            "<ListBucketResult><Contents><Key>full/</Key></Contents></ListBucketResult>"
        } else if request.contains("prefix=full%2F") {
            "<ListBucketResult><Contents><Key>full/</Key></Contents>\
             <Contents><Key>full/a</Key></Contents></ListBucketResult>"
        } else if request.starts_with("GET") {
            "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        } else {
            ""
        };
        requests.lock().unwrap().push(request);
        let length = body.len();
        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}");
        writer.write_all(response.as_bytes()).await.unwrap();
    }
}

fn refusal<T>(result: Result<T, StoreError>) -> Option<Code> {
    match result {
        Err(StoreError::Client(error)) => Some(error.code),
        _ => None,
    }
}

#[tokio::test]
async fn a_version_id_does_not_reach_the_store_as_a_path() {
    let (store, requests) = path_like_store().await;
    let orders = bucket("orders", Versioning::Enabled);
    for version in ["/../../../other/a", "1/", "1/.", "1\\", "1\0"] {
        let found = store.find("orders", "a", Some(version)).await;
        assert_eq!(refusal(found), Some(Code::InvalidArgument), "{version}");
        let deletion = DeleteRequest {
            bucket: &orders,
            key: "a",
            version: Some(version),
            marker: String::new(),
            condition: DeleteCondition::default(),
        };
        let deleted = store.delete(deletion).await;
        assert_eq!(refusal(deleted), Some(Code::InvalidArgument), "{version}");
    }
    let requests = requests.lock().unwrap();
    assert!(!requests.iter().any(|it| it.contains("versionId")));
}

/// Lists a page of one entry with the delimiter `/`.
async fn list_keys(store: &Remote, prefix: &str, marker: &str) -> Page<String> {
    let options = ListOptions {
        bucket: "orders".to_owned(),
        prefix: prefix.to_owned(),
        delimiter: "/".to_owned(),
        after: PageMarker::Key(marker.to_owned()),
        max: 1,
    };
    let convert = |row: Row| std::future::ready(Ok::<_, StoreError>(Some(row.key)));
    let page = listing::page(&store.0, Kind::Objects, &options, String::new(), convert);
    page.await.unwrap()
}

#[tokio::test]
async fn a_marker_does_not_make_the_store_list_another_directory() {
    let (store, requests) = path_like_store().await;
    for marker in [
        "secret/a",
        "pub/../secret/a",
        "pub//a",
        "pub/.uploads/a",
        "pub/.uploads/",
    ] {
        list_keys(&store, "pub/", marker).await;
    }
    let mut listings = requests.lock().unwrap().clone();
    listings.retain(|it| it.contains("prefix="));
    assert!(!listings.is_empty());
    for listing in listings {
        let (_, marker) = listing.split_once("&start-after=pub%2F").unwrap();
        assert!(listing.contains("prefix=pub%2F&"), "{listing}");
        assert!(!marker.contains("%2F"), "{listing}");
    }
}

#[tokio::test]
async fn a_marker_that_equals_the_prefix_does_not_skip_the_directory() {
    let (store, _) = path_like_store().await;
    let page = list_keys(&store, "full/", "full/").await;
    assert_eq!(page.entries, [Entry::Item("full/a".to_owned())]);
}

#[tokio::test]
async fn a_page_with_only_the_directory_is_not_the_last() {
    let (store, _) = path_like_store().await;
    let page = list_keys(&store, "full/", "").await;
    assert_eq!(page.entries, [Entry::Item("full/".to_owned())]);
    assert_eq!(page.next, Some(PageMarker::Key("full/".to_owned())));
}

#[tokio::test]
async fn an_object_cannot_take_the_name_of_a_directory_of_the_store() {
    let (store, _) = path_like_store().await;
    for (key, versioning) in [
        (".uploads", Versioning::Never),
        (".strongroom", Versioning::Never),
        ("a/.uploads/b", Versioning::Never),
        ("a.versions", Versioning::Suspended),
        (".uploads2/a", Versioning::Enabled),
        ("a\u{1}", Versioning::Enabled),
    ] {
        let orders = bucket("orders", versioning);
        let new_object = NewObject {
            bucket: &orders,
            key,
            version: String::new(),
            attributes: Attributes::default(),
            size: 0,
            condition: Condition::default(),
        };
        let prepared = writes::prepare(&store.0, &new_object).await;
        assert_eq!(refusal(prepared), Some(Code::InvalidRequest), "{key}");
    }
}
