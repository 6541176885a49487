//! Accepts HTTP/2 connections on the socket, and routes their calls. The socket's permissions are
//! the only authentication.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::grpc::{self, Body, Code, Status};
use crate::messages::{DecryptRequest, EncryptRequest, StatusRequest};
use crate::plugin::Plugin;

/// An API server needs one. Further clients wait until a connection ends.
const CONNECTIONS_MAX: usize = 64;
const STREAMS_PER_CONNECTION_MAX: u32 = 256;
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// Serves `listener` until `stop` completes, and then lets active calls finish.
pub async fn serve(plugin: Plugin, listener: UnixListener, stop: impl Future<Output = ()>) {
    let plugin = Arc::new(plugin);
    let (stopping, stopped) = watch::channel(());
    let mut connections = JoinSet::new();
    let (mut probing, mut stop) = (pin!(plugin.keep_probing()), pin!(stop));
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => {
                    connections.spawn(serve_connection(Arc::clone(&plugin), stream, stopped.clone()));
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            },
            Some(_) = connections.join_next() => {}
            () = &mut probing => {}
            () = &mut stop => break,
        }
    }
    drop((listener, stopping));
    let _ = timeout(SHUTDOWN_TIMEOUT, connections.join_all()).await;
}

async fn serve_connection(
    plugin: Arc<Plugin>,
    stream: UnixStream,
    mut stopped: watch::Receiver<()>,
) {
    let service = service_fn(move |request| {
        let plugin = Arc::clone(&plugin);
        async move {
            let response = dispatch(&plugin, request).await;
            Ok::<_, Infallible>(response.unwrap_or_else(|status| grpc::failure(&status)))
        }
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder.max_concurrent_streams(STREAMS_PER_CONNECTION_MAX);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        _ = connection.as_mut() => return,
        _ = stopped.changed() => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = connection.await;
}

async fn dispatch(plugin: &Plugin, request: Request<Incoming>) -> Result<Response<Body>, Status> {
    match request
        .uri()
        .path()
        .strip_prefix("/v2.KeyManagementService/")
    {
        Some("Status") => {
            let StatusRequest {} = grpc::receive(request).await?;
            Ok(grpc::success(&plugin.status()))
        }
        Some("Encrypt") => {
            let request: EncryptRequest = grpc::receive(request).await?;
            let response = plugin.encrypt(&request).await;
            Ok(grpc::success(&logged("Encrypt", &request.uid, response)?))
        }
        Some("Decrypt") => {
            let request: DecryptRequest = grpc::receive(request).await?;
            let response = plugin.decrypt(&request).await;
            Ok(grpc::success(&logged("Decrypt", &request.uid, response)?))
        }
        _ => {
            let text = "the plugin serves only KMS v2; set apiVersion: v2 in the provider";
            Err(Status::new(Code::Unimplemented, text))
        }
    }
}

fn logged<T>(method: &str, uid: &str, result: Result<T, Status>) -> Result<T, Status> {
    match &result {
        Ok(_) => tracing::debug!(method, uid, "call succeeded"),
        Err(status) => tracing::warn!(method, uid, reason = status.message.as_str(), "call failed"),
    }
    result
}
