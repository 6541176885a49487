//! The application's side of the channel: TLS 1.3 with an HSM whose public key is known before (RFC 7250).

use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider, kx_group};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme,
};
use strongroom_crypto::digest::sha256;
use strongroom_hsm_api::frame::FRAME_LENGTH_MAX;

use crate::configuration::{Cluster, Trust};

/// The bytes before a frame that tell its length.
const PREFIX_BYTES: usize = size_of::<u32>();

/// What all channels to one cluster have in common.
pub(crate) fn configure(cluster: &Cluster) -> Result<Arc<ClientConfig>, Error> {
    let provider = CryptoProvider {
        cipher_suites: vec![cipher_suite::TLS13_AES_256_GCM_SHA384],
        kx_groups: vec![kx_group::X25519MLKEM768, kx_group::X25519],
        ..default_provider()
    };
    let known = KnownKey {
        trust: cluster.trust.clone(),
        algorithms: provider.signature_verification_algorithms,
    };
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(known));
    let mut config = match &cluster.identity {
        Some(identity) => config.with_client_cert_resolver(identity.resolver()),
        None => config.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(Arc::new(config))
}

/// Takes one public key and no other, unless the connection has proven enough.
#[derive(Debug)]
struct KnownKey {
    trust: Trust,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for KnownKey {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match &self.trust {
            Trust::PinnedKey(key) if sha256(&[end_entity]) != *key => {
                Err(CertificateError::ApplicationVerificationFailure.into())
            }
            // The certificate comes with the first answer.
            Trust::PinnedKey(_) | Trust::Ca(_) | Trust::SameUser => {
                Ok(ServerCertVerified::assertion())
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(key.as_ref());
        verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

/// One channel, without its socket.
pub(crate) struct Channel {
    tls: ClientConnection,
    heard: Vec<u8>,
}

impl Channel {
    /// A channel that begins with [`Channel::outgoing`].
    pub(crate) fn new(config: &Arc<ClientConfig>) -> Result<Self, Error> {
        // Nobody reads it: the key says who is there.
        let name = ServerName::try_from("hsm").map_err(|_| Error::UnsupportedNameType)?;
        Ok(Self {
            tls: ClientConnection::new(Arc::clone(config), name)?,
            heard: Vec::new(),
        })
    }

    /// Whether the HSM has proven that it is the right one.
    pub(crate) fn is_open(&self) -> bool {
        !self.tls.is_handshaking()
    }

    /// The public key that the HSM has proven to have, a DER SubjectPublicKeyInfo.
    pub(crate) fn key(&self) -> &[u8] {
        let shown = self.tls.peer_certificates().and_then(<[_]>::first);
        shown.map_or(&[], |key| key.as_ref())
    }

    /// What must be sent now.
    pub(crate) fn outgoing(&mut self) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        while self.tls.wants_write() {
            self.tls.write_tls(&mut out)?;
        }
        Ok(out)
    }

    /// Takes what came.
    pub(crate) fn take(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            if self.tls.read_tls(&mut bytes)? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            let state = self.tls.process_new_packets().map_err(io::Error::other)?;
            let (start, more) = (self.heard.len(), state.plaintext_bytes_to_read());
            if start + more > FRAME_LENGTH_MAX + PREFIX_BYTES {
                return Err(ErrorKind::InvalidData.into());
            }
            self.heard.resize(start + more, 0);
            let endpoint = self.heard.get_mut(start..).unwrap_or_default();
            self.tls.reader().read_exact(endpoint)?;
            if state.peer_has_closed() {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }

    /// The bytes that say `frame` to the HSM.
    pub(crate) fn say(&mut self, frame: &[u8]) -> io::Result<Vec<u8>> {
        let mut rest = frame;
        let mut out = Vec::with_capacity(frame.len() + 128);
        while !rest.is_empty() {
            let taken = self.tls.writer().write(rest)?;
            rest = rest.get(taken..).unwrap_or_default();
            out.extend(self.outgoing()?);
        }
        Ok(out)
    }

    /// The reply, once all of it was heard.
    pub(crate) fn reply(&mut self) -> Option<Vec<u8>> {
        let prefix = self.heard.first_chunk::<PREFIX_BYTES>()?;
        let length = usize::try_from(u32::from_be_bytes(*prefix)).ok()?;
        if self.heard.len() < PREFIX_BYTES + length {
            return None;
        }
        // One question has one answer: nothing follows it.
        Some(std::mem::take(&mut self.heard))
    }
}
