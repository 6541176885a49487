//! A TLS connection to an HSM through memory. Sending never waits for the reply.

use std::cell::{Cell, RefCell};
use std::io::{Read, Write};
use std::sync::{Arc, Mutex};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme};
use strongroom_hsm::{Connection, Hsm, Origin, Transport};
use strongroom_key_process::serve::connections::Standing;
use strongroom_key_protocol::application::{Command, Greet, Greeting, VERSION};
use strongroom_key_protocol::error::{ErrorCode, SUCCESS};
use strongroom_key_protocol::frame::{ReplyFrame, append_request};
use strongroom_key_protocol::wire::decode;

/// The body of a reply, or its error code.
pub(crate) type Reply = Result<Vec<u8>, ErrorCode>;
/// A client certificate and its private key.
pub(crate) type Identity = (CertificateDer<'static>, PrivateKeyDer<'static>);

pub(crate) fn frame<'a, C: Command<'a>>(command: &C) -> Vec<u8> {
    let mut frame = Vec::new();
    append_request(&mut frame, 0, 0, C::NUMBER, |out| command.write(out));
    frame
}

pub(crate) struct Client {
    pub(crate) hsm: Arc<Hsm>,
    pub(crate) ticket: Vec<u8>,
    pub(crate) is_closed: Cell<bool>,
    connection: Arc<Connection>,
    inbox: Arc<Inbox>,
    tls: RefCell<ClientConnection>,
}

impl Client {
    /// Opens a connection and sends nothing.
    pub(crate) fn open(hsm: &Arc<Hsm>, identity: Option<Identity>) -> Self {
        Self::open_from(hsm, identity, Origin::Unknown)
    }

    /// As [`Self::open`], for a connection that `origin` has opened.
    pub(crate) fn open_from(hsm: &Arc<Hsm>, identity: Option<Identity>, origin: Origin) -> Self {
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AnyServer));
        let config = match identity {
            Some((certificate, key)) => config
                .with_client_auth_cert(vec![certificate], key)
                .unwrap(),
            None => config.with_no_client_auth(),
        };
        let tls = ClientConnection::new(Arc::new(config), "hsm".try_into().unwrap());
        let inbox = Arc::new(Inbox(Mutex::default(), origin));
        Self {
            hsm: Arc::clone(hsm),
            ticket: Vec::new(),
            is_closed: Cell::new(false),
            connection: Arc::new(hsm.accept(Arc::<Inbox>::clone(&inbox)).unwrap()),
            inbox,
            tls: RefCell::new(tls.unwrap()),
        }
    }

    /// Completes the handshake and sends Greet.
    pub(crate) fn greet(mut self, ticket: &[u8]) -> Self {
        self.send(&[]);
        assert_eq!(self.receive(), None);
        self.send(&frame(&Greet {
            version: VERSION,
            ticket,
        }));
        let greeting: Greeting = decode(&self.receive().unwrap().unwrap()).unwrap();
        self.ticket = greeting.state.ticket.expose().clone();
        self
    }

    pub(crate) fn send(&self, bytes: &[u8]) {
        let (mut tls, mut message) = (self.tls.borrow_mut(), Vec::new());
        tls.writer().write_all(bytes).unwrap();
        while tls.wants_write() {
            tls.write_tls(&mut message).unwrap();
        }
        self.is_closed
            .set(self.is_closed.get() || !self.hsm.receive(&self.connection, &message));
    }

    /// Sends a message outside TLS, and returns whether the connection stays open.
    pub(crate) fn send_plain(&self, message: &[u8]) -> bool {
        self.hsm.receive(&self.connection, message)
    }

    /// The reply that has arrived, if any. Fails if there are several.
    pub(crate) fn receive(&self) -> Option<Reply> {
        let arrived = std::mem::take(&mut *self.inbox.0.lock().unwrap());
        let (mut tls, mut rest, mut bytes) = (self.tls.borrow_mut(), &arrived[..], Vec::new());
        while !rest.is_empty() {
            tls.read_tls(&mut rest).unwrap();
            let mut part = vec![0; tls.process_new_packets().unwrap().plaintext_bytes_to_read()];
            tls.reader().read_exact(&mut part).unwrap();
            bytes.extend(part);
        }
        if bytes.is_empty() {
            return None;
        }
        let reply: ReplyFrame<'_> = decode(&bytes).unwrap();
        Some(match reply.status {
            SUCCESS => Ok(reply.body.to_vec()),
            status => Err(decode(&status.to_be_bytes()).unwrap()),
        })
    }

    pub(crate) fn standing(&self) -> Standing {
        self.hsm.standing(&self.connection)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.hsm.close(&self.connection);
    }
}

struct Inbox(Mutex<Vec<u8>>, Origin);

impl Transport for Inbox {
    fn send(&self, message: &[u8]) -> bool {
        self.0.lock().unwrap().extend_from_slice(message);
        true
    }

    fn origin(&self) -> Origin {
        self.1
    }
}

/// Skips server authentication: the client calls the HSM directly.
#[derive(Debug)]
struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        unreachable!("only TLS 1.3 is enabled")
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
