//! Accepts connections within a limit, and distributes them to the workers.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::Clock;
use strongroom_base::id::Region;
use strongroom_workers::connections::Connections;
use strongroom_workers::{BoxFuture, Workers};
use tokio::net::TcpListener;
use tokio::sync::RwLock;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::connection::{self, Gateway};
use crate::log::LogBudget;
use crate::service::Service;

/// The most client connections. With those to the server, they fit the usual 1,024 open files.
pub const CONNECTIONS_MAX: usize = 512;
/// The pause after a failed accept, which usually lacks a descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How long requests in progress may delay a stop.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the objects of `region` until `stop`, and then completes the requests in progress.
#[inline(never)]
pub fn serve(
    listener: TcpListener,
    tls: TlsAcceptor,
    service: Arc<Service>,
    region: Region,
    clock: Arc<dyn Clock>,
    workers: Workers,
    stop: BoxFuture<'_, ()>,
) -> BoxFuture<'_, ()> {
    let gateway = Arc::new(Gateway {
        tls,
        service,
        region,
        clock,
        log: LogBudget::default(),
        is_stopped: RwLock::new(false),
    });
    Box::pin(async move {
        tokio::select! {
            () = accept_all(&gateway, listener, &workers) => {}
            () = gateway.log.replenish() => {}
            () = stop => {}
        }
        match timeout(DRAIN_TIMEOUT, gateway.is_stopped.write()).await {
            Ok(mut is_stopped) => *is_stopped = true,
            Err(_) => tracing::warn!("stopping with KMIP requests still in progress"),
        }
    })
}

async fn accept_all(gateway: &Arc<Gateway>, listener: TcpListener, workers: &Workers) {
    let connections = Connections::new(CONNECTIONS_MAX);
    loop {
        if let Err(error) = accept(gateway, &listener, &connections, workers).await {
            if gateway.log.take() {
                tracing::warn!(%error, "cannot accept a KMIP connection");
            }
            sleep(ACCEPT_PAUSE).await;
        }
    }
}

async fn accept(
    gateway: &Arc<Gateway>,
    listener: &TcpListener,
    connections: &Connections,
    workers: &Workers,
) -> io::Result<()> {
    let (stream, peer) = listener.accept().await?;
    let client = peer.ip().to_canonical();
    let Some(slot) = connections.admit(client) else {
        if gateway.log.take() {
            tracing::warn!(%client, "refused a KMIP connection: the connection limit is reached");
        }
        return Ok(());
    };
    let (gateway, stream) = (Arc::clone(gateway), stream.into_std()?);
    workers.spawn(async move {
        let cause = match slot
            .hold(connection::serve(&gateway, stream, client, slot.handle()))
            .await
        {
            Some(Ok(())) => return,
            Some(Err(error)) => error.to_string(),
            None => "cut off at the connection limit".to_owned(),
        };
        if gateway.log.take() {
            tracing::warn!(%client, cause, "closed a KMIP connection");
        }
    });
    Ok(())
}
