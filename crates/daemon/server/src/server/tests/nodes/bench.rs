//! Whole servers as nodes in one process: a shared store in memory, and the real link on loopback.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::{HeaderMap, Method, Uri};
use serde_json::Value;
use strongroom_aws::sigv4::{self, Credentials};
use strongroom_base::{Env, Secret};
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::nodes::files::NodeFile;
use strongroom_core::nodes::{Handlers, NodeOptions, Nodes};
use strongroom_core::operation::Service;
use strongroom_crypto::digest::sha256;
use strongroom_service_kms as kms;
use strongroom_store::replica::transfer;
use strongroom_store::{
    Feed, Folder, Kind, MemoryShared, Revision, SharedCall, SharedPage, SharedStore,
    SharedTransaction, SharedUsage, Sqlite, SqliteOptions,
};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use super::super::{Cores, KEY, LONG, make_domain, start_as};
use crate::accounts::{self, NewAccount};
use crate::protocol::{self, Channel, Peer, Reply, Request};
use crate::server::{Server, Unsealing};

/// The lease is short, so that tests which wait for it to expire are fast.
const LEASE: Duration = Duration::from_secs(3);

pub(super) struct Cluster {
    shared: MemoryShared,
    /// The first node is the initial leader.
    pub(super) nodes: Vec<Node>,
    root: NewAccount,
}

pub(super) struct Node {
    pub(super) server: Arc<Server>,
    pub(super) view: Arc<View>,
    /// The task that relays connections from other nodes to this node.
    pub(super) relay: JoinHandle<()>,
    _folder: tempfile::TempDir,
}

/// The shared store as one node sees it.
pub(super) struct View(Mutex<MemoryShared>);

impl View {
    fn shown(&self) -> MemoryShared {
        self.0.lock().unwrap().clone()
    }

    /// From now on, shows the node a separate copy of the shared store, which gets no further
    /// commits of the other nodes.
    pub(super) async fn fork(&self) {
        let (original, fork) = (self.shown(), MemoryShared::default());
        let mut feed = original.watch(0);
        while fork.revision() < original.revision() {
            let copy = SharedTransaction {
                guard: Vec::new(),
                guard_revision: 0,
                writes: feed.next().await.unwrap().writes,
            };
            fork.commit(&copy).await.unwrap();
        }
        *self.0.lock().unwrap() = fork;
    }
}

/// A feed that reads whichever store its node is shown.
struct ViewFeed(Arc<View>, Revision);

impl Feed for ViewFeed {
    fn next(&mut self) -> SharedCall<'_, strongroom_store::SharedCommit> {
        Box::pin(async move {
            while self.0.shown().revision() <= self.1 {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            let commit = self.0.shown().watch(self.1).next().await?;
            self.1 = commit.revision;
            Ok(commit)
        })
    }
}

struct Shown(Arc<View>);

impl SharedStore for Shown {
    fn commit<'s>(&'s self, sent: &'s SharedTransaction) -> SharedCall<'s, Option<Revision>> {
        Box::pin(async move { self.0.shown().commit(sent).await })
    }

    fn confirm<'s>(&'s self, keys: &'s [&'s [u8]]) -> SharedCall<'s, SharedPage> {
        Box::pin(async move { self.0.shown().confirm(keys).await })
    }

    fn read<'s>(
        &'s self,
        from: &'s [u8],
        until: &'s [u8],
        at: Revision,
        limit: usize,
    ) -> SharedCall<'s, SharedPage> {
        Box::pin(async move { self.0.shown().read(from, until, at, limit).await })
    }

    fn watch(&self, revision: Revision) -> Box<dyn Feed> {
        Box::new(ViewFeed(Arc::clone(&self.0), revision))
    }

    fn compact(&self, revision: Revision) -> SharedCall<'_, ()> {
        Box::pin(async move { self.0.shown().compact(revision).await })
    }

    fn usage(&self) -> SharedCall<'_, SharedUsage> {
        Box::pin(async move { self.0.shown().usage().await })
    }
}

impl Node {
    pub(super) fn nodes(&self) -> Arc<Nodes> {
        self.server.nodes().unwrap()
    }

    async fn start(shared: &MemoryShared, file: NodeFile, seal: Option<&[u8]>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::create(directory.path(), Kind::Server).unwrap();
        let engine = Sqlite::open(&folder, SqliteOptions::default()).unwrap();
        match seal {
            Some(seal) => folder.replace_file(SEAL_FILE, seal).unwrap(),
            None => {
                make_domain(&folder).await;
                transfer::upload(&engine, shared, &file.history)
                    .await
                    .unwrap();
            }
        }
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let public = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = public.local_addr().unwrap().to_string();
        let relay = tokio::spawn(relay(public, listener.local_addr().unwrap()));
        let view = Arc::new(View(Mutex::new(shared.clone())));
        let options = NodeOptions {
            name: format!("n{}", file.id),
            address,
            zone: None,
            lease: LEASE,
            serves_without_store: true,
            copies_audit_log: true,
            boot_id: Some(b"boot".to_vec()),
            listener,
            shared: Arc::new(Shown(Arc::clone(&view))),
            settings: Box::new(BTreeMap::new),
            handlers: Handlers::default(),
            file,
        };
        let (engine, unsealing) = (Arc::new(engine), Unsealing::Automatic(Secret::new(KEY)));
        let server = start_as(folder, engine, Cores::default(), unsealing, Some(options)).await;
        protocol::forwarding::register(&server);
        Self {
            server,
            view,
            relay,
            _folder: directory,
        }
    }
}

impl Cluster {
    pub(super) async fn of(count: usize) -> Self {
        let shared = MemoryShared::default();
        let first = Node::start(
            &shared,
            NodeFile::first(&Env::system(), String::new()),
            None,
        )
        .await;
        first.nodes().wait_until_serving().await.unwrap();
        let core = first.server.core().unwrap();
        let root = accounts::create(&core, "111122223333".parse().unwrap()).await;
        let mut cluster = Self {
            shared,
            nodes: vec![first],
            root: root.unwrap(),
        };
        for _ in 1..count {
            let node = cluster.join(cluster.invite().await).await;
            node.nodes().wait_until_serving().await.unwrap();
            cluster.nodes.push(node);
        }
        cluster
    }

    pub(super) async fn invite(&self) -> NodeFile {
        self.nodes[0].nodes().invite(None).await.ok().unwrap().0
    }

    pub(super) async fn join(&self, file: NodeFile) -> Node {
        let (_, seal) = self.nodes[0].server.hold_seal().await.unwrap();
        Node::start(&self.shared, file, Some(&seal)).await
    }

    /// Calls KMS at a node as the account's root user. Returns the response, or the name of the
    /// error.
    pub(super) async fn kms(
        &self,
        node: usize,
        operation: &str,
        input: Value,
    ) -> Result<Value, String> {
        let reply = self
            .send(node, &kms::SERVICE, operation, &input)
            .await
            .unwrap();
        let body: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        match body["__type"].as_str() {
            Some(error) => Err(error.rsplit('#').next().unwrap().to_owned()),
            None => Ok(body),
        }
    }

    /// Sends a signed request, or returns `None` if the service speaks neither JSON nor Query. A
    /// Query request is sent without `input`.
    pub(super) async fn send(
        &self,
        node: usize,
        service: &Service,
        operation: &str,
        input: &Value,
    ) -> Option<Reply> {
        let mut headers = HeaderMap::new();
        let mut set = |name, value: &str| headers.insert(name, value.parse().unwrap());
        set("host", "localhost");
        let body = match &service.json {
            Some(json) => {
                set("content-type", json.content_type);
                set(
                    "x-amz-target",
                    &format!("{}.{operation}", json.target_prefix),
                );
                input.to_string()
            }
            None => {
                set("content-type", "application/x-www-form-urlencoded");
                format!("Action={operation}&Version={}", service.query?.version)
            }
        };
        let credentials = Credentials {
            access_key_id: &self.root.access_key_id,
            secret_access_key: self.root.secret_access_key.expose().as_bytes(),
            session_token: None,
        };
        let (method, uri) = (Method::POST, Uri::from_static("/"));
        let (digest, scope) = (sha256(&[body.as_bytes()]), ("us-east-1", service.name));
        let now = Env::system().clock.now().seconds();
        sigv4::sign(
            &method,
            &uri,
            &mut headers,
            digest,
            &credentials,
            scope,
            now,
        )
        .unwrap();
        let request = Request {
            method,
            uri,
            headers,
            body: body.into(),
            peer: Peer {
                address: [192, 0, 2, 7].into(),
                channel: Channel::Clear,
            },
        };
        Some(protocol::answer(&self.nodes[node].server, request).await)
    }
}

/// Relays each connection to `public` to `target`, until the future is dropped.
async fn relay(public: TcpListener, target: SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((mut outer, _)) = public.accept().await {
        let mut inner = TcpStream::connect(target).await.unwrap();
        outer
            .set_nodelay(true)
            .and(inner.set_nodelay(true))
            .unwrap();
        connections.spawn(async move { copy_bidirectional(&mut outer, &mut inner).await });
    }
}

/// Waits until `condition` holds.
pub(super) async fn until(condition: impl Fn() -> bool) {
    let polling = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(LONG, polling).await.unwrap();
}
