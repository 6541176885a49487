//! One client connection: the handshake, and then one request at a time.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::kmip::Client;
use strongroom_base::id::Region;
use strongroom_base::{Clock, hex};
use strongroom_crypto::digest::sha256;
use strongroom_kmip_protocol::ttlv::Writer;
use strongroom_kmip_protocol::{Batch, Failure, Reason, Rejection};
use strongroom_workers::connections::SlotHandle;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::RwLock;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::framing::{self, Frame, TRANSFER_TIMEOUT, within};
use crate::log::LogBudget;
use crate::service::{Service, Unavailable};

/// Some clients keep a connection for rare requests, and do not reconnect.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Applies until the service has performed an operation for the client.
const ANONYMOUS_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The state that all connections share.
pub(crate) struct Gateway {
    pub(crate) tls: TlsAcceptor,
    pub(crate) service: Arc<Service>,
    pub(crate) region: Region,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) log: LogBudget,
    /// Each request holds a read lock, so setting this flag waits for those in progress.
    pub(crate) is_stopped: RwLock<bool>,
}

struct Session<'g> {
    gateway: &'g Gateway,
    client: Client,
    slot: SlotHandle,
    idle_timeout: Duration,
}

pub(crate) async fn serve(
    gateway: &Gateway,
    stream: std::net::TcpStream,
    address: IpAddr,
    slot: SlotHandle,
) -> io::Result<()> {
    let stream = TcpStream::from_std(stream)?;
    let handshake = within(TRANSFER_TIMEOUT, "TLS handshake", async {
        // Health checks connect and disconnect without sending anything.
        if !matches!(stream.peek(&mut [0]).await, Ok(1..)) {
            return Ok(None);
        }
        // Clients try their next server only if the handshake fails.
        gateway
            .service
            .check_ready()
            .await
            .map_err(io::Error::other)?;
        stream.set_nodelay(true)?;
        gateway.tls.accept(stream).await.map(Some)
    });
    let Some(mut stream) = handshake.await? else {
        return Ok(());
    };
    let (_, tls) = stream.get_ref();
    let Some([certificate, ..]) = tls.peer_certificates() else {
        return Err(io::Error::other("the client sent no certificate"));
    };
    let client = Client {
        fingerprint: sha256(&[certificate.as_ref()]),
        region: gateway.region.clone(),
        address,
    };
    let mut session = Session {
        gateway,
        client,
        slot,
        idle_timeout: ANONYMOUS_IDLE_TIMEOUT,
    };
    let result = session.run(&mut stream).await;
    // The client may have gone already.
    let _ = timeout(TRANSFER_TIMEOUT, stream.shutdown()).await;
    result
}

impl Session<'_> {
    async fn run(&mut self, stream: &mut TlsStream<TcpStream>) -> io::Result<()> {
        let gateway = self.gateway;
        loop {
            let request =
                match framing::read(stream, self.idle_timeout, self.slot.evicted()).await? {
                    Frame::Request(request) => request,
                    Frame::Rejected(rejection) => {
                        return framing::write(stream, self.reject(&rejection).as_bytes()).await;
                    }
                    Frame::End => return Ok(()),
                };
            let is_stopped = gateway.is_stopped.read().await;
            if *is_stopped {
                return Ok(());
            }
            let response = match Batch::parse(request.expose()) {
                Ok(batch) => self.perform(batch).await,
                Err(rejection) => self.reject(&rejection),
            };
            framing::write(stream, response.as_bytes()).await?;
        }
    }

    async fn perform(&mut self, mut batch: Batch<'_>) -> Writer {
        let service = &self.gateway.service;
        // Clients use Query and Discover Versions to choose a working server.
        if !batch.needs_service()
            && let Err(cause) = service.check_ready().await
        {
            batch.abort(&self.unavailable(&cause));
        }
        while let Some(call) = batch.next_call() {
            match service.call(&self.client, batch.version(), &call).await {
                Ok(output) => {
                    if output.is_ok() {
                        self.slot.establish();
                        self.idle_timeout = IDLE_TIMEOUT;
                    }
                    batch.complete(call, output.as_deref().map_err(Failure::clone));
                }
                Err(cause) => {
                    let failure = self.unavailable(&cause);
                    batch.complete(call, Err(failure.clone()));
                    batch.abort(&failure);
                }
            }
        }
        for (operation, failure) in batch.failures() {
            self.log(Some(*operation), failure);
        }
        batch.finish(self.gateway.clock.now())
    }

    /// The connection stays open. Ceph never replaces a closed one that it keeps using, and
    /// Percona's libkmip takes a missing response for an empty result.
    fn unavailable(&self, cause: &Unavailable) -> Failure {
        if self.gateway.log.take() {
            tracing::warn!("{cause}");
        }
        Reason::GENERAL_FAILURE
            .because("the server is sealed or unavailable; a change may or may not have happened")
    }

    fn reject(&self, rejection: &Rejection) -> Writer {
        self.log(None, &rejection.failure);
        rejection.response(self.gateway.clock.now())
    }

    fn log(&self, operation: Option<u32>, failure: &Failure) {
        if self.gateway.log.take() {
            tracing::warn!(
                client = %self.client.address,
                certificate = %hex::encode(&self.client.fingerprint),
                operation,
                reason = failure.reason.0,
                cause = failure.message.as_str(),
                "a KMIP request failed"
            );
        }
    }
}
