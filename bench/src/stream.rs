//! A connection to a server under measurement: TCP, or TLS on it. Trusts only the certificates it is given.

use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::{Outcome, fault};

/// How long connecting, and each call of the set-up, may take.
const CALL_TIME_MAX: Duration = Duration::from_secs(60);

/// A server under measurement.
#[derive(Clone)]
pub struct Endpoint {
    /// What the Host header says.
    pub host: String,
    address: SocketAddr,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
}

impl Endpoint {
    /// Reads `http://HOST:PORT`, or `https://HOST:PORT` with a PEM file of the certificates that vouch for it.
    pub fn read(url: &str, roots: Option<&Path>) -> Outcome<Self> {
        let split = url
            .split_once("://")
            .filter(|(scheme, _)| ["http", "https"].contains(scheme));
        let (scheme, host) = split.ok_or_else(|| format!("{url}: not http://HOST:PORT"))?;
        let host = host.trim_end_matches('/').to_owned();
        let mut addresses = host.to_socket_addrs().map_err(fault(&host))?;
        let address = addresses.find(|address| address.ip().is_loopback());
        let address = address.ok_or_else(|| format!("{host}: only loopback is put under load"))?;
        let tls = match scheme {
            "https" => Some(tls(&host, roots)?),
            _ => None,
        };
        Ok(Self { host, address, tls })
    }

    /// Connects, and shakes hands.
    pub fn connect(&self) -> io::Result<Stream> {
        let stream = TcpStream::connect_timeout(&self.address, CALL_TIME_MAX)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(CALL_TIME_MAX))?;
        let Some((config, name)) = &self.tls else {
            return Ok(Stream::Plain(stream));
        };
        let session = ClientConnection::new(Arc::clone(config), name.clone());
        let session = session.map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(session, stream);
        while stream.conn.is_handshaking() {
            stream.conn.complete_io(&mut stream.sock)?;
        }
        Ok(Stream::Tls(Box::new(stream)))
    }
}

fn tls(host: &str, roots: Option<&Path>) -> Outcome<(Arc<ClientConfig>, ServerName<'static>)> {
    let path = roots.ok_or("https needs --ca FILE")?;
    let pem = fs::read(path).map_err(fault(path.display()))?;
    let mut store = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&pem) {
        let certificate = certificate.map_err(fault(path.display()))?;
        store.add(certificate).map_err(fault(path.display()))?;
    }
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(fault("TLS"))?
        .with_root_certificates(store)
        .with_no_client_auth();
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let name = ServerName::try_from(name.to_owned()).map_err(fault(host))?;
    Ok((Arc::new(config), name))
}

/// An open connection.
pub enum Stream {
    /// In clear.
    Plain(TcpStream),
    /// TLS.
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Stream {
    /// From now on nothing waits.
    pub fn set_nonblocking(&self) -> io::Result<()> {
        self.socket().set_nonblocking(true)
    }

    /// Whether something that was written waits for room in the socket.
    pub fn wants_write(&self) -> bool {
        match self {
            Self::Plain(_) => false,
            Self::Tls(stream) => stream.conn.wants_write(),
        }
    }

    fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => &stream.sock,
        }
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket().as_fd()
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.read(buffer),
            Self::Tls(stream) => stream.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.write(buffer),
            Self::Tls(stream) => stream.write(buffer),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(stream) => stream.flush(),
            Self::Tls(stream) => stream.flush(),
        }
    }
}

/// Whether an error says only that there is nothing to do now.
pub fn would_block(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
