//! TLS 1.3 for the node link. Both sides present a raw Ed25519 public key (RFC 7250), which the
//! stored list of nodes pins: there is no certificate authority, and nothing expires.

use std::fmt;
use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::{WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error,
    PeerIncompatible, ServerConfig, SignatureScheme,
};
use strongroom_base::Secret;
use strongroom_crypto::signature::Ed25519KeyPair;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The versions of the link protocol that this program speaks, newest first. The handshake selects
/// the newest that both sides have (ALPN), and fails if there is none.
const PROTOCOLS: &[&[u8]] = &[b"strongroom-link/1"];

/// A key pair of the node link.
#[derive(Clone)]
pub struct LinkKey {
    /// The SubjectPublicKeyInfo.
    pub public: Vec<u8>,
    signer: Arc<CertifiedKey>,
}

/// Returns whether a SubjectPublicKeyInfo may connect.
type IsPinned = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// Accepts a peer that proves possession of a pinned key.
struct Pinned {
    is_pinned: IsPinned,
    algorithms: WebPkiSupportedAlgorithms,
}

impl LinkKey {
    /// Derives the key pair from `seed`.
    pub fn from_seed(seed: &Secret<[u8; 32]>) -> io::Result<Self> {
        let pair = Ed25519KeyPair::from_seed(seed.expose());
        let (public, private) = (pair.public_spki(), pair.to_pkcs8());
        let private = PrivatePkcs8KeyDer::from(private.expose().as_slice());
        let key = aws_lc_rs::sign::any_eddsa_type(&private).map_err(io::Error::other)?;
        let signer = Arc::new(CertifiedKey::new(vec![public.clone().into()], key));
        Ok(Self { public, signer })
    }

    /// Returns an acceptor for connections from the keys that `is_pinned` allows.
    pub fn acceptor(&self, is_pinned: IsPinned) -> io::Result<TlsAcceptor> {
        let own = AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&self.signer));
        let mut config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .with_client_cert_verifier(Pinned::new(is_pinned))
            .with_cert_resolver(Arc::new(own));
        config.alpn_protocols = protocols();
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config).into())
    }

    /// Returns a connector that accepts only the holder of the public key `peer`.
    pub fn connector(&self, peer: Vec<u8>) -> io::Result<TlsConnector> {
        let own = AlwaysResolvesClientRawPublicKeys::new(Arc::clone(&self.signer));
        let mut config = ClientConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(Pinned::new(Box::new(move |key| key == peer)))
            .with_client_cert_resolver(Arc::new(own));
        config.alpn_protocols = protocols();
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        Ok(Arc::new(config).into())
    }
}

fn protocols() -> Vec<Vec<u8>> {
    PROTOCOLS.iter().map(|name| name.to_vec()).collect()
}

impl Pinned {
    fn new(is_pinned: IsPinned) -> Arc<Self> {
        let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms;
        Arc::new(Self {
            is_pinned,
            algorithms,
        })
    }

    fn check_key(&self, key: &CertificateDer<'_>) -> Result<(), Error> {
        match (self.is_pinned)(key) {
            true => Ok(()),
            false => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn check_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = key.as_ref().into();
        verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
    }
}

impl fmt::Debug for Pinned {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Pinned")
    }
}

/// The methods that the verifiers of both sides have in common.
macro_rules! raw_key_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.check_signature(message, key, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_key(key)
            .map(|()| ServerCertVerified::assertion())
    }

    raw_key_methods!();
}

impl ClientCertVerifier for Pinned {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_key(key)
            .map(|()| ClientCertVerified::assertion())
    }

    raw_key_methods!();
}
