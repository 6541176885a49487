//! An in-process gateway with a mock service and a test client.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode, Version};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use strongroom_aws::s3::admission::Versioning;
use strongroom_base::Env;
use strongroom_s3_gateway::http::{Listener, serve};
use strongroom_s3_gateway::store::Store;
use strongroom_s3_gateway::store::folder::Folder;
use strongroom_s3_gateway::{Gateway, Options};
use strongroom_workers::Workers;
use tempfile::TempDir;
use tokio::net::{UnixListener, UnixStream};

use crate::service::{PEER, Rule, Service};

/// A running gateway, which stops on drop.
pub(crate) struct TestGateway {
    pub(crate) folder: TempDir,
    pub(crate) service: Service,
    /// The protocol of the client's requests.
    pub(crate) version: Version,
    socket: PathBuf,
    serving: tokio::task::JoinHandle<()>,
}

/// A buffered response.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl TestGateway {
    /// Starts a gateway with a folder store and an SSE-S3 bucket named `orders`.
    pub(crate) async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let service = Service::start(folder.path());
        service
            .state()
            .create_bucket("orders", Versioning::Never, Rule::Owned);
        let store = Folder::open(&folder.path().join("store"), &Env::system()).unwrap();
        Self::with(folder, service, Arc::new(store)).await
    }

    async fn with(folder: TempDir, service: Service, store: Arc<dyn Store>) -> Self {
        let env = Env::system();
        let gateway = Gateway::new(Options {
            service: strongroom_s3_gateway::Service::new(
                service.socket.clone(),
                Arc::clone(&env.clock),
            ),
            env,
            store,
            domains: vec!["s3.example.com".to_owned()],
        });
        let socket = folder.path().join("gateway.sock");
        let listener = Listener::Unix(UnixListener::bind(&socket).unwrap());
        let serving = tokio::spawn(serve(
            Arc::new(gateway),
            listener,
            Workers::default(),
            Box::pin(std::future::pending()),
        ));
        Self {
            folder,
            service,
            version: Version::HTTP_11,
            socket,
            serving,
        }
    }

    /// Sends a request, by default as `alice` over a secure transport.
    pub(crate) async fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Reply {
        let usual = [("authorization", "alice"), ("x-strongroom-secure", "true")];
        let is_other = |(name, _): &(&str, &str)| headers.iter().all(|(other, _)| other != name);
        let mut all: Vec<_> = usual.into_iter().filter(is_other).collect();
        all.extend_from_slice(headers);
        let body = Full::new(body.into());
        self.send_raw(
            method,
            target,
            &all,
            body.map_err(|never| match never {}).boxed_unsync(),
        )
        .await
        .unwrap()
    }

    /// Sends a request without default headers. Returns `None` if the response is cut short.
    pub(crate) async fn send_raw(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: UnsyncBoxBody<Bytes, std::io::Error>,
    ) -> Option<Reply> {
        let stream = UnixStream::connect(&self.socket).await.unwrap();
        let connected = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = connected.unwrap();
        let connection = tokio::spawn(connection);
        let mut request = http::Request::builder()
            .method(Method::from_bytes(method.as_bytes()).unwrap())
            .uri(target)
            .version(self.version)
            .header("host", "localhost")
            .header("x-strongroom-peer", PEER.to_string());
        for (name, value) in headers {
            request = request.header(
                *name,
                http::HeaderValue::from_bytes(value.as_bytes()).unwrap(),
            );
        }
        let reply = sender.send_request(request.body(body).unwrap()).await;
        let (parts, body) = reply.ok()?.into_parts();
        let body = body.collect().await.ok()?.to_bytes();
        connection.abort();
        Some(Reply {
            status: parts.status,
            headers: parts.headers,
            body,
        })
    }

    /// Sends a PUT that must succeed.
    pub(crate) async fn put(&self, target: &str, headers: &[(&str, &str)], body: &[u8]) -> Reply {
        let mut headers = headers.to_vec();
        if body.is_empty() {
            headers.push(("content-length", "0"));
        }
        let reply = self.send("PUT", target, &headers, body.to_vec()).await;
        assert_eq!(reply.status, 200, "{target}: {}", reply.text());
        reply
    }

    /// Sends a GET that must succeed.
    pub(crate) async fn get(&self, target: &str, headers: &[(&str, &str)]) -> Reply {
        let reply = self.send("GET", target, headers, "").await;
        assert!(reply.status.is_success(), "{target}: {}", reply.text());
        reply
    }

    /// Returns the contents of every file in the store.
    pub(crate) fn stored(&self) -> Vec<Vec<u8>> {
        let files = files(&self.folder.path().join("store"));
        files
            .iter()
            .map(|path| std::fs::read(path).unwrap())
            .collect()
    }

    /// Returns the path of the largest object file.
    pub(crate) fn largest_file(&self) -> PathBuf {
        let files = files(&self.folder.path().join("store/objects"));
        let largest = files
            .into_iter()
            .max_by_key(|path| path.metadata().unwrap().len());
        largest.unwrap()
    }
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap();
    let entries = entries.map(|entry| entry.unwrap().path());
    let below = |path: PathBuf| match path.is_dir() {
        true => files(&path),
        false => vec![path],
    };
    entries.flat_map(below).collect()
}

impl Drop for TestGateway {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl Reply {
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }

    /// Returns the text of the first element with this name.
    pub(crate) fn element(&self, name: &str) -> Option<String> {
        self.elements(name).into_iter().next()
    }

    /// Returns the texts of all elements with this name.
    pub(crate) fn elements(&self, name: &str) -> Vec<String> {
        let (open, close) = (format!("<{name}>"), format!("</{name}>"));
        let text = self.text();
        let parts = text.split(&open).skip(1);
        parts
            .map(|part| part.split(&close).next().unwrap().to_owned())
            .collect()
    }

    /// Returns the status and the error code.
    pub(crate) fn error(&self) -> (u16, String) {
        (
            self.status.as_u16(),
            self.element("Code").unwrap_or_default(),
        )
    }
}
