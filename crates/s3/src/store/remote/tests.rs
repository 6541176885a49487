use std::net::SocketAddr;
use std::sync::Arc;

use strongroom_aws::s3::admission::Versioning;
use strongroom_base::{Env, Secret};
use strongroom_client::Credentials;
use strongroom_workers::Workers;
use tokio::net::TcpListener;

use super::{Remote, RemoteOptions};
use crate::Gateway;
use crate::Options;
use crate::Service;
use crate::http::{Listener, serve};
use crate::store::contract::{Subject, all};
use crate::store::folder::Folder;
use crate::store::{Store, StoreError};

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
        std::future::pending(),
    ));
    all(&Subject {
        store: Arc::new(remote(address)),
        has_versions: false,
    })
    .await;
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
