//! TCP and TLS connections to members. Certificate files are read for each connection, so a
//! renewed certificate needs no restart.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use strongroom_base::FileFault;
use strongroom_health::{Condition, Finding};
use strongroom_http_client::{certificates, private_key};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use x509_cert::Certificate;
use x509_cert::der::{DateTime, Decode};

use crate::certificates::{Chain, announce};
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
    /// Returns a connection, and the certificates that the member presented.
    pub(crate) async fn connect(
        &self,
        member: &Member,
        lease: Duration,
    ) -> Result<(Channel, Chain), Failure> {
        match self {
            Self::Loopback => {
                let stream = connect_tcp(member).await?;
                // The name `localhost` may resolve to anything.
                if !stream.peer_addr().map_err(unreachable)?.ip().is_loopback() {
                    let cause = "the name does not resolve to a loopback address";
                    return Err(Failure::Unreachable(cause.to_owned()));
                }
                let channel = Channel::open(stream, format!("http://{member}"), lease).await?;
                Ok((channel, Chain::default()))
            }
            Self::Tls(files) => {
                let (stream, chain) = files.handshake(member).await?;
                let channel = Channel::open(stream, format!("https://{member}"), lease).await?;
                Ok((channel, chain))
            }
        }
    }

    /// The failure when a member closes a new connection without any response.
    pub(crate) fn closed_early(&self) -> Failure {
        let Self::Tls(files) = self else {
            return Failure::ClosedPlain;
        };
        // Unlike rustls, etcd also rejects a chain whose root has expired.
        let mut findings = files.announce(&[]).into_iter();
        let expired = findings.find(|one| one.condition == Condition::EtcdCertificateExpired);
        expired.map_or(Failure::ClosedTls, |one| Failure::Credentials(one.cause))
    }

    /// Returns the address in a `url` that a member advertises, if this transport may use it.
    pub(crate) fn address_in(&self, url: &str) -> Option<Member> {
        let address = |scheme: &str| Member::parse(url.strip_prefix(scheme)?).ok();
        match self {
            Self::Loopback => address("http://").filter(Member::is_loopback),
            Self::Tls(_) => address("https://").filter(|address| !address.is_unspecified()),
        }
    }
}

impl TlsFiles {
    pub(crate) async fn handshake(
        &self,
        member: &Member,
    ) -> Result<(TlsStream<TcpStream>, Chain), Failure> {
        let config = self.load().map_err(Failure::Credentials)?;
        let name = ServerName::try_from(member.host().to_owned());
        let name = name.map_err(|error| Failure::Handshake(error.to_string()))?;
        let stream = connect_tcp(member).await?;
        let stream = TlsConnector::from(Arc::new(config)).connect(name, stream);
        let stream = stream.await.map_err(handshake_failure)?;
        let (_, session) = stream.get_ref();
        let chain = Chain::parse(session.peer_certificates().unwrap_or_default());
        Ok((stream, chain))
    }

    /// Announces the expiry of the client certificate, and of the authorities that issued it and
    /// the chains of `members`.
    pub(crate) fn announce(&self, members: &[&Chain]) -> Vec<Finding> {
        // Each new connection reports a file that cannot be read.
        let read = |path: &Path| Chain::parse(&certificates(path).unwrap_or_default());
        let (roots, own) = (read(&self.ca), read(&self.certificate));
        let what = format!("the client certificate {}", self.certificate.display());
        let next_step = "renew it in place; the node needs no restart";
        let client = own
            .expiry()
            .and_then(|until| announce(&what, until, next_step));
        let chains = members.iter().copied().chain([&own]);
        let authorities = chains.filter_map(|chain| chain.announce_authority(&roots, &self.ca));
        client.into_iter().chain(authorities).collect()
    }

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
    if let Some(rustls::Error::InvalidCertificate(invalid)) = cause
        && let CertificateError::ExpiredContext { not_after, .. } = invalid
        && let Ok(until) = DateTime::from_unix_duration(Duration::from_secs(not_after.as_secs()))
    {
        return Failure::Expired(until);
    }
    cause.map_or(Failure::ClosedTls, |cause| {
        Failure::Handshake(cause.to_string())
    })
}

fn unparsable(path: &Path) -> String {
    FileFault::new(path, "the file contains an invalid certificate").to_string()
}

fn unreachable(error: io::Error) -> Failure {
    Failure::Unreachable(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::{TlsFiles, Transport};

    #[test]
    fn an_advertised_url_never_changes_the_protection() {
        let tls = Transport::Tls(TlsFiles {
            ca: "ca.pem".into(),
            certificate: "node.pem".into(),
            key: "node.key".into(),
        });
        for (url, with_tls, without) in [
            ("https://etcd.invalid:1", true, false),
            ("https://127.0.0.1:1", true, false),
            ("https://0.0.0.0:1", false, false),
            ("http://etcd.invalid:1", false, false),
            ("http://localhost:1", false, true),
            ("unixs://localhost:1", false, false),
            ("localhost:1", false, false),
        ] {
            assert_eq!(tls.address_in(url).is_some(), with_tls, "{url}");
            assert_eq!(
                Transport::Loopback.address_in(url).is_some(),
                without,
                "{url}"
            );
        }
    }
}
