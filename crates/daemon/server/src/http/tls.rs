//! TLS for the endpoint: rustls with its default versions (1.2 and 1.3) and cipher suites. The
//! certificate can be replaced while the server runs, without affecting open connections.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientHello, NoClientAuth, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{Error, InconsistentKeys, ProtocolVersion, ServerConfig};
use strongroom_audit::Tls;
use strongroom_base::{Env, FileFault};
use strongroom_http_client::{certificates, private_key};
use tokio_rustls::server::TlsStream;

use crate::server::expiry::{Expiry, Role};
use crate::server::renewal::Renewal;
use crate::server::tls_review::{CA_FILE, Review};

pub use tokio_rustls::TlsAcceptor as Acceptor;

/// A PEM certificate chain and its private key, in files that may be replaced.
pub struct Certificate {
    chain: PathBuf,
    key: PathBuf,
    /// How errors refer to the key file if it cannot be opened.
    key_setting: &'static str,
    shown: Arc<CurrentCertificate>,
    /// The review of the current chain.
    review: ArcSwap<Review>,
    /// The chain in the file, if the last reload refused it. A restart would present it.
    refused: ArcSwap<Vec<CertificateDer<'static>>>,
}

/// The chain and key that are presented to new connections.
struct CurrentCertificate(ArcSwap<CertifiedKey>);

impl fmt::Debug for CurrentCertificate {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("CurrentCertificate")
    }
}

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.load_full())
    }
}

impl Certificate {
    /// Reads the chain and the private key.
    ///
    /// # Errors
    /// Fails if a file is unusable. The error names the file and the problem, but never quotes its
    /// content.
    pub fn read(chain: &Path, key: &Path) -> io::Result<Self> {
        Self::read_for("the file named by [tls] key", chain, key)
    }

    /// Reads the chain and the private key. If the key file cannot be opened, the error refers to
    /// it as `key_setting`.
    ///
    /// # Errors
    /// As [`Certificate::read`].
    pub fn read_for(key_setting: &'static str, chain: &Path, key: &Path) -> io::Result<Self> {
        let shown = ArcSwap::from_pointee(certified(chain, key, key_setting)?);
        let review = Review::new(chain, &shown.load().cert, &Review::default());
        Ok(Self {
            chain: chain.to_owned(),
            key: key.to_owned(),
            key_setting,
            shown: Arc::new(CurrentCertificate(shown)),
            review: ArcSwap::from_pointee(review),
            refused: ArcSwap::default(),
        })
    }

    /// Reloads both files for new connections.
    ///
    /// # Errors
    /// As [`Certificate::read`], or if a chain that no client accepts would replace one that works.
    /// The previous certificate then remains in use.
    pub fn renew(&self) -> io::Result<()> {
        let certified = certified(&self.chain, &self.key, self.key_setting)?;
        let (previous, now) = (self.review.load(), Env::system().clock.now());
        let review = Review::new(&self.chain, &certified.cert, &previous);
        if let (Some(cause), None) = (review.rejection(now), previous.rejection(now)) {
            self.refused.store(Arc::new(certified.cert));
            let file = self.chain.display();
            let text = format!("{file}: no client would accept the certificate, which {cause}");
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        self.refused.store(Arc::default());
        self.review.store(Arc::new(review));
        self.shown.0.store(Arc::new(certified));
        Ok(())
    }

    /// Returns a renewal that reloads the files, and reports the chain's expiry `notice` in
    /// advance.
    pub fn renewal(self: Arc<Self>, notice: Duration) -> Renewal {
        let mut files = self.files().map(Path::to_owned).to_vec();
        files.extend(Some(self.chain.with_file_name(CA_FILE)).filter(|file| file.is_file()));
        let renewed = Arc::clone(&self);
        let renew = move || renewed.renew().map_err(|error| error.to_string());
        let expiry = move || {
            let chains = [self.shown(), self.refused.load().to_vec()].concat();
            let review = Review::clone(&self.review.load());
            Expiry::new(&self.chain, Role::Listener, &chains, notice).with_review(review)
        };
        Renewal::new(files, Box::new(renew)).with_expiry(expiry)
    }

    /// Returns the paths of the chain and of the key.
    pub fn files(&self) -> [&Path; 2] {
        [&self.chain, &self.key]
    }

    /// Returns the current chain, with the server's own certificate first.
    pub(super) fn shown(&self) -> Vec<CertificateDer<'static>> {
        self.shown.0.load().cert.clone()
    }

    /// Returns an acceptor that presents this certificate.
    ///
    /// # Errors
    /// Never fails in practice, because the crypto provider supports the default protocol versions.
    pub fn acceptor(&self) -> io::Result<Acceptor> {
        self.acceptor_with(Arc::new(NoClientAuth), &[b"h2", b"http/1.1"])
    }

    /// Returns an acceptor that verifies clients with `verifier` and offers the ALPN `protocols`.
    ///
    /// # Errors
    /// As [`Certificate::acceptor`].
    pub fn acceptor_with(
        &self,
        verifier: Arc<dyn ClientCertVerifier>,
        protocols: &[&[u8]],
    ) -> io::Result<Acceptor> {
        let shown: Arc<dyn ResolvesServerCert> = self.shown.clone();
        let mut config =
            ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
                .with_safe_default_protocol_versions()
                .map_err(io::Error::other)?
                .with_client_cert_verifier(verifier)
                .with_cert_resolver(shown);
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(Acceptor::from(Arc::new(config)))
    }
}

/// Loads the chain and the key, and checks that the key matches the certificate.
fn certified(chain: &Path, key: &Path, key_setting: &'static str) -> io::Result<CertifiedKey> {
    let provider = aws_lc_rs::default_provider();
    let certified = CertifiedKey::new(
        certificates(chain)?,
        signing_key(&provider, key, key_setting)?,
    );
    match certified.keys_match() {
        // A key that does not expose its public key cannot be compared.
        Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(certified),
        Err(Error::InconsistentKeys(_)) => {
            let (key, chain) = (key.display(), chain.display());
            Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "{key}: the key does not match the certificate in {chain}; use the key of that \
                     certificate, which must come first in its file"
                ),
            ))
        }
        Err(_) => {
            let reason = "its first certificate cannot be parsed";
            Err(FileFault::new(chain, reason).into())
        }
    }
}

/// Returns the TLS parameters that the handshake of `stream` negotiated. The host is left empty.
pub(crate) fn negotiated<S>(stream: &TlsStream<S>) -> Tls {
    let (_, connection) = stream.get_ref();
    let suite = connection.negotiated_cipher_suite();
    let suite = suite.and_then(|suite| suite.suite().as_str());
    let group = connection.negotiated_key_exchange_group();
    let version = match connection.protocol_version() {
        Some(ProtocolVersion::TLSv1_3) => "TLSv1.3",
        Some(ProtocolVersion::TLSv1_2) => "TLSv1.2",
        _ => "",
    };
    let key_exchange = group.and_then(|group| group.name().as_str());
    Tls {
        version: version.to_owned(),
        cipher_suite: cipher_suite(suite.unwrap_or_default()),
        key_exchange: key_exchange.unwrap_or_default().to_owned(),
        host: String::new(),
    }
}

/// Returns the name of a cipher suite as AWS writes it: the standard name for TLS 1.3, and
/// OpenSSL's name for TLS 1.2.
fn cipher_suite(name: &str) -> String {
    if let Some(suite) = name.strip_prefix("TLS13_") {
        return format!("TLS_{suite}");
    }
    let name = name.strip_prefix("TLS_").unwrap_or(name);
    let name = name
        .replace("_WITH_", "_")
        .replace("AES_", "AES")
        .replace('_', "-");
    match name.strip_suffix("-SHA256") {
        Some(short) if short.ends_with("POLY1305") => short.to_owned(),
        _ => name,
    }
}

fn signing_key(
    provider: &CryptoProvider,
    path: &Path,
    setting: &'static str,
) -> Result<Arc<dyn SigningKey>, FileFault> {
    let key = private_key(path, setting)?;
    let loaded = provider.key_provider.load_private_key(key);
    loaded.map_err(|_| FileFault::new(path, "the private key must be an RSA, ECDSA or Ed25519 key"))
}

#[cfg(test)]
mod tests;
