//! The XKS proxies that the configuration lists, and the connections to them. No other address is
//! ever called, and redirects are not followed.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use strongroom_core::threads::queue::{Queue, Resource};
use strongroom_core::threads::sharded::locked;
use strongroom_http_client::{Connection, Endpoint, Unreachable};
use strongroom_workers::PerWorker;
use strongroom_xks::BODY_BYTES_MAX;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

/// The maximum number of endpoints.
const ENDPOINTS_MAX: usize = 256;
/// The most connections to one endpoint that are being opened.
const OPENING_MAX: usize = 64;
/// The time allowed for connecting and the TLS handshake. It may exceed a request's own timeout,
/// because the connection is opened in a separate task.
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);
/// The most idle connections of one worker to one endpoint.
const IDLE_MAX: usize = 64;
/// How long an idle connection is kept. This is below the idle timeouts of common load balancers,
/// which may drop a connection silently.
const IDLE_TIME_MAX: Duration = Duration::from_secs(50);

/// The configured endpoints, by host name in lower case.
#[derive(Default)]
pub struct XksEndpoints(BTreeMap<String, Arc<XksEndpoint>>);

/// An endpoint that can be called.
pub struct XksEndpoint {
    endpoint: Endpoint,
    /// The name by which stores with VPC_ENDPOINT_SERVICE connectivity refer to it.
    pub vpc_service: Option<String>,
    /// Limits the concurrent requests to the endpoint. The time that a request waits here counts
    /// against its own timeout.
    requests: Queue,
    opening: Arc<Semaphore>,
    idle: PerWorker<Mutex<Vec<(Instant, Connection)>>>,
}

impl XksEndpoints {
    /// Adds an endpoint whose URL is `https://HOST`.
    ///
    /// # Errors
    /// A message that names the invalid setting.
    pub fn add(&mut self, endpoint: Endpoint, vpc_service: Option<String>) -> Result<(), String> {
        let (uri, host) = (endpoint.uri(), endpoint.authority().to_ascii_lowercase());
        let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
        if uri.scheme_str() != Some("https") || uri.path() != "/" || !host.bytes().all(is_letter) {
            return Err(
                "uri must be https://HOST, without a path; a port belongs in address".into(),
            );
        }
        if self.0.contains_key(&host) {
            return Err("the endpoint is configured twice".into());
        }
        if vpc_service
            .as_deref()
            .is_some_and(|name| self.has_vpc_service(name))
        {
            return Err("another endpoint has the same vpc_endpoint_service".into());
        }
        if self.0.len() == ENDPOINTS_MAX {
            return Err(format!(
                "at most {ENDPOINTS_MAX} endpoints can be configured"
            ));
        }
        let endpoint = XksEndpoint {
            endpoint,
            vpc_service,
            requests: Queue::new(Resource::XksRequests),
            opening: Arc::new(Semaphore::new(OPENING_MAX)),
            idle: PerWorker::new(Mutex::default),
        };
        self.0.insert(host, Arc::new(endpoint));
        Ok(())
    }

    /// Returns the endpoint with this XksProxyUriEndpoint.
    pub fn find(&self, uri: &str) -> Option<&Arc<XksEndpoint>> {
        self.0
            .get(&uri.strip_prefix("https://")?.to_ascii_lowercase())
    }

    pub fn has_vpc_service(&self, name: &str) -> bool {
        let mut all = self.0.values();
        all.any(|endpoint| endpoint.vpc_service.as_deref() == Some(name))
    }
}

impl XksEndpoint {
    /// Returns the value of the Host header.
    pub fn host(&self) -> &str {
        self.endpoint.authority()
    }

    /// Opens a connection for the next request of this worker.
    pub async fn connect(self: &Arc<Self>) -> Result<(), Unreachable> {
        self.release(self.open().await?);
        Ok(())
    }

    /// Sends a request that is safe to send twice. Dropping the future closes its connection.
    pub async fn send(
        self: &Arc<Self>,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Bytes>, Unreachable> {
        self.requests
            .run_assured(pin!(self.exchange(request)))
            .await
    }

    async fn exchange(
        self: &Arc<Self>,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Bytes>, Unreachable> {
        if let Some(connection) = self.take_idle() {
            match self.send_on(connection, request.clone()).await {
                Ok(response) => return Ok(response),
                // The proxy may have closed this idle connection. It has then probably closed the
                // older idle connections too, so drop them all.
                Err(_) => self.close_idle(),
            }
        }
        self.send_on(self.open().await?, request).await
    }

    /// Closes the idle connections of this worker.
    pub fn close_idle(&self) {
        locked(self.idle.here()).clear();
    }

    /// Opens a connection in its own task. If the caller stops waiting, the connection is kept for
    /// the next request.
    async fn open(self: &Arc<Self>) -> Result<Connection, Unreachable> {
        let permit = Arc::clone(&self.opening).acquire_owned().await;
        let (this, (sender, receiver)) = (Arc::clone(self), oneshot::channel());
        strongroom_workers::spawn(async move {
            let _permit = permit;
            if let Ok(result) = timeout(OPEN_TIMEOUT, this.endpoint.connect()).await
                && let Err(Ok(connection)) = sender.send(result)
            {
                this.release(connection);
            }
        });
        receiver.await.unwrap_or(Err(Unreachable::Timeout))
    }

    async fn send_on(
        &self,
        mut connection: Connection,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Bytes>, Unreachable> {
        let response = connection.send(request, BODY_BYTES_MAX).await?;
        self.release(connection);
        Ok(response)
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = locked(self.idle.here());
        idle.retain(|(since, _)| since.elapsed() < IDLE_TIME_MAX);
        idle.pop().map(|(_, connection)| connection)
    }

    fn release(&self, connection: Connection) {
        let mut idle = locked(self.idle.here());
        if connection.is_open() && idle.len() < IDLE_MAX {
            idle.push((Instant::now(), connection));
        }
    }
}
