//! One attempt of a request to an S3 store, over a pooled connection.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Bytes, BytesMut};
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, Method};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use strongroom_core::threads::sharded::locked;
use strongroom_crypto::digest::sha256;
use strongroom_http_client::{Flow, Flowing, S3Client, Unreachable};
use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

use super::document::{Refused, SKEWED};
use super::upload::Upload;

/// The most idle connections, and the most requests of one reader.
pub(super) const CONNECTIONS_MAX: usize = 64;
/// A firewall may have forgotten a connection that was idle for longer.
const IDLE_TIME_MAX: Duration = Duration::from_secs(15);
const BUFFERED_BYTES: usize = 64 << 10;

/// An S3 endpoint with its connections.
pub(super) struct Store {
    pub(super) client: S3Client,
    /// Whether the last request ended with a final answer.
    pub(super) was_working: AtomicBool,
    /// The oldest first, each with the time of its last use.
    idle: Mutex<VecDeque<(Flow, Instant)>>,
    runtime: OnceLock<Runtime>,
}

/// A request that is safe to repeat.
#[derive(Clone)]
pub(super) struct Request {
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) headers: HeaderMap,
    pub(super) upload: Option<Upload>,
    /// An attempt succeeds when it has this much of the response's body, or all.
    pub(super) buffered_bytes: usize,
}

/// A successful response.
pub(super) struct Response {
    pub(super) headers: HeaderMap,
    /// The part of the body that has arrived.
    pub(super) received: Bytes,
    rest: Option<(Incoming, Flow)>,
}

/// When the attempts of a request last moved any data.
#[derive(Clone)]
pub(super) struct Activity(Arc<Mutex<Instant>>);

impl Request {
    pub(super) fn new(method: Method, path: String) -> Self {
        Self {
            method,
            path,
            headers: HeaderMap::new(),
            upload: None,
            buffered_bytes: BUFFERED_BYTES,
        }
    }
}

impl Store {
    pub(super) fn new(client: S3Client) -> Self {
        Self {
            client,
            was_working: AtomicBool::new(false),
            idle: Mutex::default(),
            runtime: OnceLock::new(),
        }
    }

    /// Returns the runtime that drives the connections. Its thread starts with the first request.
    pub(super) fn runtime(&self) -> io::Result<&Runtime> {
        if let Some(runtime) = self.runtime.get() {
            return Ok(runtime);
        }
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("bucket")
            .enable_all()
            .build()?;
        Ok(self.runtime.get_or_init(|| runtime))
    }

    /// Takes the most recently used connection that is still open.
    pub(super) fn take_idle(&self) -> Option<Flow> {
        let mut idle = locked(&self.idle);
        idle.retain(|(_, since)| since.elapsed() < IDLE_TIME_MAX);
        let index = idle.iter().rposition(|(flow, _)| flow.is_ready())?;
        idle.remove(index).map(|(flow, _)| flow)
    }

    /// Sends `request` once, without a time limit, over `flow` or else a new connection.
    pub(super) async fn attempt(
        self: Arc<Self>,
        request: Request,
        flow: Option<Flow>,
        activity: Activity,
    ) -> io::Result<Response> {
        let mut flow = match flow {
            Some(flow) => flow,
            None => self
                .client
                .endpoint()
                .open_flow()
                .await
                .map_err(io::Error::other)?,
        };
        let buffered_bytes = request.buffered_bytes;
        let signed = self.sign(request, activity.clone())?;
        let (head, body) = flow
            .send(signed)
            .await
            .map_err(io::Error::other)?
            .into_parts();
        let mut response = Response {
            headers: head.headers,
            received: Bytes::new(),
            rest: Some((body, flow)),
        };
        let mut received = BytesMut::new();
        while received.len() < buffered_bytes
            && let Some(data) = self.receive(&mut response).await?
        {
            received.extend_from_slice(&data);
            activity.note();
        }
        if head.status.is_success() {
            response.received = received.freeze();
            return Ok(response);
        }
        let refused = Refused::new(head.status, &received);
        if refused.code == SKEWED {
            self.client.follow_clock(&response.headers);
        }
        Err(io::Error::other(refused))
    }

    /// Returns the next data of `response`. At its end, the connection becomes idle.
    pub(super) async fn receive(&self, response: &mut Response) -> io::Result<Option<Bytes>> {
        if let Some((body, _)) = &mut response.rest
            && let Some(frame) = body.frame().await
        {
            let frame =
                frame.map_err(|error| io::Error::other(Unreachable::Ended(error.to_string())))?;
            return Ok(Some(frame.into_data().unwrap_or_default()));
        }
        let mut idle = locked(&self.idle);
        idle.extend(response.rest.take().map(|(_, flow)| (flow, Instant::now())));
        if idle.len() > CONNECTIONS_MAX {
            idle.pop_front();
        }
        Ok(None)
    }

    fn sign(&self, request: Request, activity: Activity) -> io::Result<http::Request<Flowing>> {
        let builder = http::Request::builder()
            .method(request.method)
            .uri(request.path);
        let (built, hash) = match request.upload {
            Some(upload) => {
                let hash = upload.sha256;
                // S3 API, PutObject: a bucket with Object Lock requires a checksum.
                let builder = builder
                    .header("x-amz-checksum-sha256", STANDARD.encode(hash))
                    .header(CONTENT_LENGTH, upload.length);
                let body = upload.map_frame(move |frame| {
                    activity.note();
                    frame
                });
                (builder.body(Flowing::new(body)), hash)
            }
            None => {
                let empty = Empty::<Bytes>::new().map_err(Into::into);
                (builder.body(Flowing::new(empty)), sha256(&[]))
            }
        };
        let mut built = built.map_err(io::Error::other)?;
        built.headers_mut().extend(request.headers);
        self.client.sign(&mut built, hash)?;
        Ok(built)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // The last owner may be a task, which must not block.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Activity {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    pub(super) fn note(&self) {
        *locked(&self.0) = Instant::now();
    }

    pub(super) fn last(&self) -> Instant {
        *locked(&self.0)
    }
}
