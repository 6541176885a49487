//! The channel to an application: TLS 1.3, whose server is in here. The service may carry its bytes, and reads none of them.

mod verifier;

use std::io::{Read, Write};
use std::sync::{Arc, RwLock, Weak};

use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider, kx_group, sign::any_ecdsa_type};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{ServerConfig, ServerConnection};
use strongroom_base::{Clock, Secret};
use strongroom_crypto::signature::EcKeyPair;
use strongroom_hsm_api::frame::FRAME_LENGTH_MAX;

use crate::records::Records;
use crate::trust_anchors::Anchors;
use verifier::Doorkeeper;

/// The bytes before a frame that tell its length.
const PREFIX_BYTES: usize = size_of::<u32>();
/// What an application may have said before it is answered: a frame, and the beginning of the next.
const HEARD_BYTES_MAX: usize = 2 * FRAME_LENGTH_MAX;

/// What an application may say before it has greeted, with the longest certificate: twice what it needs.
const GREETING_BYTES_MAX: usize = 20 << 10;
/// What every application may have said before it is answered, however little memory there is.
const HEARD_BYTES_LITTLE: usize = 4 << 10;

/// The other side does not speak as it should, or said goodbye.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Broken;

/// What the channels of a cluster have in common.
pub(crate) fn configure(
    identity: &EcKeyPair,
    records: &Arc<RwLock<Records>>,
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let provider = CryptoProvider {
        cipher_suites: vec![cipher_suite::TLS13_AES_256_GCM_SHA384],
        // Named, as defaults change: and the first is what most handshakes take.
        kx_groups: vec![kx_group::X25519MLKEM768, kx_group::X25519],
        ..default_provider()
    };
    let private = PrivatePkcs8KeyDer::from(identity.to_pkcs8().expose().clone());
    let key = any_ecdsa_type(&PrivateKeyDer::Pkcs8(private))?;
    // RFC 7250: the public key takes the place of a certificate.
    let public = CertificateDer::from(identity.public_spki());
    let certified = Arc::new(CertifiedKey::new(vec![public], key));
    let doorkeeper = Doorkeeper {
        records: Arc::clone(records),
        algorithms: provider.signature_verification_algorithms,
    };
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(Arc::new(doorkeeper))
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(certified)));
    // Applications have tickets of their own, which mean a login.
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(Arc::new(config))
}

/// One channel.
pub(crate) struct Channel {
    tls: ServerConnection,
    heard: Vec<u8>,
    /// What it may still say before it has greeted, TLS included.
    greeting_bytes: Option<usize>,
    /// The trust anchors under which the client was last admitted.
    admitted_by: Weak<Anchors>,
}

impl Channel {
    /// A channel that waits for an application to begin.
    pub(crate) fn new(config: &Arc<ServerConfig>) -> Result<Self, Broken> {
        let tls = ServerConnection::new(Arc::clone(config)).map_err(|_| Broken)?;
        Ok(Self {
            tls,
            heard: Vec::new(),
            greeting_bytes: Some(GREETING_BYTES_MAX),
            admitted_by: Weak::new(),
        })
    }

    /// Takes what came, and gives what must be sent back at once.
    ///
    /// # Errors
    /// [`Broken`], as it says.
    pub(crate) fn take(&mut self, mut bytes: &[u8]) -> Result<Vec<u8>, Broken> {
        if let Some(left) = &mut self.greeting_bytes {
            *left = left.checked_sub(bytes.len()).ok_or(Broken)?;
        }
        while !bytes.is_empty() {
            if self.tls.read_tls(&mut bytes).map_err(|_| Broken)? == 0 {
                return Err(Broken);
            }
            let state = self.tls.process_new_packets().map_err(|_| Broken)?;
            let (start, more) = (self.heard.len(), state.plaintext_bytes_to_read());
            if start + more > HEARD_BYTES_MAX || state.peer_has_closed() {
                return Err(Broken);
            }
            self.heard.resize(start + more, 0);
            let place = self.heard.get_mut(start..).ok_or(Broken)?;
            self.tls.reader().read_exact(place).map_err(|_| Broken)?;
        }
        self.outgoing()
    }

    /// The application has greeted.
    pub(crate) fn trust(&mut self) {
        self.greeting_bytes = None;
    }

    /// The client certificate, whose private key the handshake has proven.
    pub(crate) fn certificate(&self) -> Option<&[u8]> {
        Some(self.tls.peer_certificates()?.first()?.as_ref())
    }

    /// Whether the client has full access under `anchors`. The certificate is verified again only
    /// when they have changed.
    pub(crate) fn is_admitted(&mut self, anchors: &Arc<Anchors>, clock: &dyn Clock) -> bool {
        if std::ptr::eq(self.admitted_by.as_ptr(), Arc::as_ptr(anchors)) {
            return true;
        }
        let is_admitted = anchors.admit(self.certificate(), clock.now());
        if is_admitted {
            self.admitted_by = Arc::downgrade(anchors);
        }
        is_admitted
    }

    /// Whether bytes of a further frame have arrived.
    pub(crate) fn has_partial_frame(&self) -> bool {
        !self.heard.is_empty()
    }

    /// Whether what it heard takes much memory.
    pub(crate) fn holds_much(&self) -> bool {
        self.heard.len() > HEARD_BYTES_LITTLE
    }

    /// The next whole frame that was heard, with its length.
    ///
    /// # Errors
    /// [`Broken`] when it is longer than any.
    pub(crate) fn next_frame(&mut self) -> Result<Option<Secret<Vec<u8>>>, Broken> {
        let Some(prefix) = self.heard.first_chunk::<PREFIX_BYTES>() else {
            return Ok(None);
        };
        let length = usize::try_from(u32::from_be_bytes(*prefix)).map_err(|_| Broken)?;
        if length > FRAME_LENGTH_MAX {
            return Err(Broken);
        }
        let whole = PREFIX_BYTES + length;
        if self.heard.len() < whole {
            return Ok(None);
        }
        let rest = self.heard.split_off(whole);
        Ok(Some(std::mem::replace(&mut self.heard, rest).into()))
    }

    /// The bytes that say `frame` to the application.
    ///
    /// # Errors
    /// [`Broken`] before the handshake is done.
    pub(crate) fn say(&mut self, frame: &[u8]) -> Result<Vec<u8>, Broken> {
        if self.tls.is_handshaking() {
            return Err(Broken);
        }
        let mut rest = frame;
        let mut out = Vec::with_capacity(frame.len() + 128);
        while !rest.is_empty() {
            // It takes as much as it has room for.
            let taken = self.tls.writer().write(rest).map_err(|_| Broken)?;
            rest = rest.get(taken..).ok_or(Broken)?;
            out.extend(self.outgoing()?);
        }
        Ok(out)
    }

    fn outgoing(&mut self) -> Result<Vec<u8>, Broken> {
        let mut out = Vec::new();
        while self.tls.wants_write() {
            self.tls.write_tls(&mut out).map_err(|_| Broken)?;
        }
        Ok(out)
    }
}
