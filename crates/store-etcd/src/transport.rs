//! TCP and TLS connections to members. Certificate files are read for each connection, so a
//! renewed certificate needs no restart.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use strongroom_base::FileFault;
use strongroom_client::{certificates, private_key};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use x509_cert::Certificate;
use x509_cert::der::Decode;

use crate::failure::Failure;
use crate::grpc::Channel;
use crate::location::Member;

/// How connections are protected.
pub(crate) enum Transport {
    /// Plain TCP, for members on loopback.
    Loopback,
    Tls(TlsFiles),
}

/// The PEM files for mutual TLS.
pub(crate) struct TlsFiles {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Transport {
    pub(crate) async fn connect(&self, member: &Member) -> Result<Channel, Failure> {
        match self {
            Self::Loopback => {
                let stream = connect_tcp(member).await?;
                // The name `localhost` may resolve to anything.
                if !stream.peer_addr().map_err(unreachable)?.ip().is_loopback() {
                    let cause = "the name does not resolve to a loopback address";
                    return Err(Failure::Unreachable(cause.to_owned()));
                }
                Channel::open(stream, format!("http://{member}")).await
            }
            Self::Tls(files) => {
                let config = files.load().map_err(Failure::Credentials)?;
                let name = ServerName::try_from(member.host().to_owned());
                let name = name.map_err(|error| Failure::Handshake(error.to_string()))?;
                let stream = connect_tcp(member).await?;
                let stream = TlsConnector::from(Arc::new(config)).connect(name, stream);
                let stream = stream.await.map_err(handshake_failure)?;
                Channel::open(stream, format!("https://{member}")).await
            }
        }
    }

    /// The failure when a member closes a new connection without any response.
    pub(crate) fn closed_early(&self) -> Failure {
        match self {
            Self::Loopback => Failure::ClosedPlain,
            Self::Tls(_) => Failure::ClosedTls,
        }
    }
}

impl TlsFiles {
    fn load(&self) -> Result<ClientConfig, String> {
        let text = |fault: FileFault| fault.to_string();
        let mut roots = RootCertStore::empty();
        for root in certificates(&self.ca).map_err(text)? {
            roots.add(root).map_err(|_| unparsable(&self.ca))?;
        }
        let chain = certificates(&self.certificate).map_err(text)?;
        if let Some(leaf) = chain.first() {
            check_validity(&self.certificate, leaf)?;
        }
        let key = private_key(&self.key, "[cluster.etcd] key").map_err(text)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(|error| {
                let (key, certificate) = (self.key.display(), self.certificate.display());
                format!("the key {key} does not work with the certificate {certificate}: {error}")
            })?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(config)
    }
}

async fn connect_tcp(member: &Member) -> Result<TcpStream, Failure> {
    let stream = TcpStream::connect(member.authority().as_str()).await;
    let stream = stream.map_err(unreachable)?;
    stream.set_nodelay(true).map_err(unreachable)?;
    Ok(stream)
}

/// etcd does not tell a client why it rejects a certificate, so the dates are checked here, with
/// the clock that rustls uses for etcd's certificate.
fn check_validity(path: &Path, der: &CertificateDer<'_>) -> Result<(), String> {
    let certificate = Certificate::from_der(der).map_err(|_| unparsable(path))?;
    let validity = certificate.tbs_certificate().validity();
    let (from, until) = (validity.not_before, validity.not_after);
    let (now, path) = (UnixTime::now().as_secs(), path.display());
    if now > until.to_unix_duration().as_secs() {
        return Err(format!("the client certificate {path} expired at {until}"));
    }
    if now < from.to_unix_duration().as_secs() {
        return Err(format!(
            "the client certificate {path} is not valid before {from}"
        ));
    }
    Ok(())
}

fn handshake_failure(error: io::Error) -> Failure {
    let cause = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<rustls::Error>());
    match cause {
        Some(rustls::Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => Failure::Handshake("its certificate has expired".to_owned()),
        Some(cause) => Failure::Handshake(cause.to_string()),
        None => Failure::ClosedTls,
    }
}

fn unparsable(path: &Path) -> String {
    FileFault::new(path, "the file contains an invalid certificate").to_string()
}

fn unreachable(error: io::Error) -> Failure {
    Failure::Unreachable(error.to_string())
}
