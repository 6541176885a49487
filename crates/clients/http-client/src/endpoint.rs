//! An endpoint and connections to it: HTTP/1.1, one request at a time.

use std::convert::Infallible;
use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::uri::Scheme;
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::proxy::{self, Proxy};
use crate::tls::{TlsFault, Trusted, connector, invalid};

/// How long connecting may take, TLS and all.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// Where an API is served.
#[derive(Clone)]
pub struct Endpoint {
    uri: Uri,
    host: String,
    port: u16,
    tls: Option<(TlsConnector, ServerName<'static>)>,
}

impl Endpoint {
    /// The endpoint at `uri`, `http://host:port` or `https://host`, perhaps with a path; nothing is sent yet. Without
    /// `trusted` the certificates of the system are trusted.
    ///
    /// # Errors
    /// When `uri` is none of these, or there are no certificates to trust.
    pub fn new(uri: Uri, trusted: Option<Trusted>) -> io::Result<Self> {
        let is_tls = match uri.scheme() {
            Some(scheme) if *scheme == Scheme::HTTPS => true,
            Some(scheme) if *scheme == Scheme::HTTP => false,
            _ => return Err(invalid("the endpoint is not a valid http or https URL")),
        };
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        if host.is_empty() || uri.query().is_some() {
            return Err(invalid("the endpoint is not a valid http or https URL"));
        }
        // `Uri` reports an invalid port as absent, which would select the default port.
        let authority = uri.authority().map_or("", |authority| authority.as_str());
        let has_port = !authority
            .trim_end_matches(':')
            .ends_with(uri.host().unwrap_or_default());
        if has_port && uri.port_u16().is_none() {
            return Err(invalid("the port must be a number from 1 to 65535"));
        }
        let host = host.to_owned();
        let tls = match is_tls {
            true => {
                let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
                Some((connector(trusted)?, name))
            }
            false => None,
        };
        let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
        Ok(Self {
            uri,
            host,
            port,
            tls,
        })
    }

    /// Returns the endpoint whose URL has this `host`, and that trusts the same certificates.
    pub(crate) fn with_host(&self, host: &str) -> io::Result<Self> {
        let authority = match self.uri.port_u16() {
            Some(port) => format!("{host}:{port}"),
            None => host.to_owned(),
        };
        let mut parts = self.uri.clone().into_parts();
        parts.authority = Some(authority.parse().map_err(io::Error::other)?);
        let host = host.trim_matches(['[', ']']).to_owned();
        let tls = match &self.tls {
            Some((connector, _)) => {
                let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
                Some((connector.clone(), name))
            }
            None => None,
        };
        Ok(Self {
            uri: Uri::from_parts(parts).map_err(io::Error::other)?,
            host,
            port: self.port,
            tls,
        })
    }

    /// Connects to `host` and `port` instead. The URL still names the server for TLS and HTTP.
    #[must_use]
    pub fn with_address(self, host: &str, port: u16) -> Self {
        let host = host.trim_matches(['[', ']']).to_owned();
        Self { host, port, ..self }
    }

    /// Presents a client certificate.
    ///
    /// # Errors
    /// If the URL is not https, or `key` does not belong to the first certificate.
    pub fn with_identity(
        mut self,
        certificates: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> io::Result<Self> {
        let Some((connector, _)) = &mut self.tls else {
            return Err(invalid("a client certificate needs an https URL"));
        };
        let mut config = ClientConfig::clone(connector.config());
        let identity = CertifiedKey::from_der(certificates, key, config.crypto_provider());
        let reason = "the private key is of an unsupported type or does not match the certificate";
        let identity = SingleCertAndKey::from(identity.map_err(|_| invalid(reason))?);
        config.client_auth_cert_resolver = Arc::new(identity);
        *connector = TlsConnector::from(Arc::new(config));
        Ok(self)
    }

    /// The URL as it was given.
    pub fn uri(&self) -> &Uri {
        &self.uri
    }

    /// What the Host header says.
    pub fn authority(&self) -> &str {
        self.uri
            .authority()
            .map_or("", |authority| authority.as_str())
    }

    /// A new connection.
    ///
    /// # Errors
    /// [`Unreachable`], as it says.
    pub async fn connect(&self) -> Result<Connection, Unreachable> {
        let stream = self.open_in_time().await?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| Unreachable::Ended(error.to_string()))?;
        // It never ends by itself: that the connection ended, a request learns from its own part of it.
        let driver = Box::pin(async move {
            let _ended = connection.await;
            std::future::pending::<Infallible>().await
        });
        Ok(Connection { sender, driver })
    }

    pub(crate) async fn open_in_time(&self) -> Result<Box<dyn Stream>, Unreachable> {
        let connecting = timeout(CONNECT_TIME_MAX, self.open());
        connecting.await.map_err(|_| Unreachable::Timeout)?
    }

    fn proxy(&self) -> Option<&'static Proxy> {
        let proxy = proxy::current().filter(|_| self.tls.is_some())?;
        // `with_address` gives a server a second name.
        let named_port = self.uri.port_u16().unwrap_or(443);
        let is_exempt =
            proxy.is_exempt(&self.host, self.port) || proxy.is_exempt(self.uri.host()?, named_port);
        (!is_exempt).then_some(proxy)
    }

    async fn open(&self) -> Result<Box<dyn Stream>, Unreachable> {
        let (host, port) = (self.host.as_str(), self.port);
        let tcp = match self.proxy() {
            Some(proxy) => proxy.tunnel(host, port).await.map_err(Unreachable::Proxy)?,
            None => TcpStream::connect((host, port))
                .await
                .map_err(Unreachable::Connect)?,
        };
        // Requests are small and waited for.
        tcp.set_nodelay(true).map_err(Unreachable::Connect)?;
        let Some((connector, name)) = &self.tls else {
            return Ok(Box::new(tcp));
        };
        let stream = connector.connect(name.clone(), tcp).await;
        Ok(Box::new(stream.map_err(Unreachable::Tls)?))
    }
}

/// Why there was no answer. Whether the request was heeded is not known.
#[derive(Debug, thiserror::Error)]
pub enum Unreachable {
    /// Nobody listens, or the name is unknown.
    #[error("{0}")]
    Connect(io::Error),
    /// The proxy opened no tunnel.
    #[error("{0}")]
    Proxy(io::Error),
    /// TLS failed: most likely the certificate is not trusted.
    #[error(
        "TLS failed: {}",
        TlsFault::of(.0).map_or_else(|| .0.to_string(), |fault| fault.to_string())
    )]
    Tls(io::Error),
    /// It took too long.
    #[error("the request timed out")]
    Timeout,
    /// The connection ended, or what came is no HTTP.
    #[error("the connection was closed: {0}")]
    Ended(String),
}

/// A connection; it ends with this value.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// Moves the bytes while a request is waited for.
    driver: Pin<Box<dyn Future<Output = Infallible> + Send>>,
}

impl Connection {
    /// Whether another request can be sent.
    pub fn is_open(&self) -> bool {
        !self.sender.is_closed()
    }

    /// Sends a request, and reads the answer up to `body_bytes_max` bytes.
    ///
    /// # Errors
    /// [`Unreachable::Ended`] when the connection ends first, or the answer is longer.
    pub async fn send(
        &mut self,
        request: Request<Full<Bytes>>,
        body_bytes_max: usize,
    ) -> Result<Response<Bytes>, Unreachable> {
        let Self { sender, driver } = self;
        let ended = |error: &dyn fmt::Display| Unreachable::Ended(error.to_string());
        let exchange = async {
            sender.ready().await.map_err(|error| ended(&error))?;
            let answer = sender.send_request(request).await;
            let (parts, body) = answer.map_err(|error| ended(&error))?.into_parts();
            let body = Limited::new(body, body_bytes_max).collect().await;
            let body = body.map_err(|error| ended(&error))?.to_bytes();
            Ok(Response::from_parts(parts, body))
        };
        tokio::select! {
            outcome = exchange => outcome,
            never = driver => match never {},
        }
    }
}

/// What requests are sent over.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

#[cfg(test)]
mod tests;
