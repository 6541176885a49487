//! What `dev` and `serve` share: the runtime, the listeners, and an orderly end.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use serde::Deserialize;
use strongroom_admin::{processes, socket};
use strongroom_attestation::TrustRoots;
use strongroom_aws::s3;
pub(crate) use strongroom_commands::platform::forbid_dumps;
use strongroom_core::restriction::Activity;
use strongroom_http_client::exchange::secure_origin;
use strongroom_http_client::read_pem;
use strongroom_server::http::cors::AllowedOrigins;
use strongroom_server::http::tls::Acceptor;
use strongroom_server::http::xks::XksListener;
use strongroom_server::http::{self, Gateway, Listeners};
use strongroom_server::http::{operators, service_sockets};
use strongroom_server::protocol::sign_in::SignIn;
use strongroom_server::server::{Options, Server, Unsealing, health};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tracing::Level;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::config::pki_listeners;
use crate::config::xks_proxy::XksProxy;
use crate::{BoxError, console, log_filter, ports, supervision};

/// How long a start waits for auto-unseal, and then for a node's lease.
const START_WAIT_MAX: Duration = Duration::from_secs(10);
const START_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Names a second socket for the S3 gateway, whose unit hides the data folder from it.
const GATEWAY_SOCKET_VARIABLE: &str = "STRONGROOM_GATEWAY_SOCKET";

/// Where a server listens.
pub(crate) struct Listen {
    /// For everybody.
    pub(crate) address: SocketAddr,
    /// TLS; plain HTTP without it.
    pub(crate) tls: Option<Acceptor>,
    /// For services: principals and the paths of their sockets.
    pub(crate) services: Vec<(String, PathBuf)>,
    /// What serves S3, if this server has it served at its own address.
    pub(crate) gateway: Option<Arc<dyn Gateway>>,
    /// For programs that watch the server.
    pub(crate) metrics: Option<SocketAddr>,
    /// For clients of Vault's API.
    pub(crate) vault: Option<SocketAddr>,
    /// The settings for their logins.
    pub(crate) vault_logins: http::VaultLogins,
    /// For clients of certificate authorities.
    pub(crate) pki: pki_listeners::Listen,
    /// The listener that unlocks disks.
    pub(crate) disks: crate::config::disk_listener::Listen,
    /// For browsers.
    pub(crate) console: Option<console::Listen>,
    /// The settings for single sign-on.
    pub(crate) sign_in: Option<Arc<SignIn>>,
    /// For AWS KMS.
    pub(crate) xks_proxy: Option<XksProxy>,
    /// How many connections everybody may have at one time.
    pub(crate) connections_max: usize,
    /// The origins whose pages may call the APIs.
    pub(crate) origins: AllowedOrigins,
}

/// Where a server turned out to listen.
#[derive(Clone, Copy)]
pub(crate) struct Addresses {
    /// For everybody.
    pub(crate) public: SocketAddr,
    /// For programs that watch the server.
    pub(crate) metrics: Option<SocketAddr>,
    /// For clients of Vault's API.
    pub(crate) vault: Option<SocketAddr>,
    /// For clients of certificate authorities.
    pub(crate) pki: pki_listeners::Addresses,
    /// For browsers.
    pub(crate) console: Option<SocketAddr>,
    /// For AWS KMS.
    pub(crate) xks_proxy: Option<SocketAddr>,
}

/// Returns the part of the start message that names the XKS proxy, if there is one.
pub(crate) fn xks_proxy_note(addresses: Addresses) -> String {
    let note = |address| format!("; XKS proxy at https://{address}");
    addresses.xks_proxy.map(note).unwrap_or_default()
}

/// Returns the part of the start message that names the Vault listener, if there is one.
pub(crate) fn vault_note(scheme: &str, addresses: Addresses) -> String {
    let note = |address| format!("; Vault API at {scheme}://{address}");
    addresses.vault.map(note).unwrap_or_default()
}

/// The part of the start message that says where metrics are; empty when they are nowhere.
pub(crate) fn metrics_told(addresses: Addresses) -> String {
    let told = |address| format!("; metrics at http://{address}/metrics");
    addresses.metrics.map(told).unwrap_or_default()
}

/// Runs `work` on a runtime of its own.
pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, BoxError>>) -> Result<T, BoxError> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?
        .block_on(work)
}

/// How lines of the log are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

/// Logs to standard error; never secrets, at `level` and above unless STRONGROOM_LOG says otherwise.
/// Only events of this program are written, whatever it says: those of the libraries below tell of headers and frames.
pub(crate) fn start_logging(format: LogFormat, level: Level) {
    let filter = log_filter::from_environment(level);
    let own = filter_fn(|event| event.target().starts_with(log_filter::OWN_TARGETS));
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let log = tracing_subscriber::registry().with(filter).with(own);
    match format {
        LogFormat::Text => log.with(lines).init(),
        LogFormat::Json => log.with(lines.json().flatten_event(true)).init(),
    }
}

/// Listens, starts the service, calls `ready` with the addresses, and serves until `stop`, which may come while it
/// still starts.
pub(crate) async fn run(
    listen: Listen,
    mut options: Options,
    stop: impl Future<Output = ()> + Send,
    ready: impl FnOnce(Addresses, &Arc<Server>) -> Result<(), BoxError>,
) -> Result<(), BoxError> {
    let listener = bind(listen.address).await?;
    let metrics = match listen.metrics {
        Some(address) => Some(bind(address).await?),
        None => None,
    };
    let vault = match listen.vault {
        Some(address) => Some(bind(address).await?),
        None => None,
    };
    let scheme = if listen.tls.is_some() {
        "https"
    } else {
        "http"
    };
    let (pki, pki_addresses) = listen.pki.bind(scheme, &mut options.settings).await?;
    let disks = match listen.disks.disks {
        Some(address) => {
            let listener = bind(address).await?;
            options.settings.disks_url =
                Some(listen.disks.url("http", listener.local_addr()?).into());
            Some(listener)
        }
        None if options.settings.development.is_some() => {
            options.settings.disks_url =
                Some(listen.disks.url(scheme, listener.local_addr()?).into());
            None
        }
        None => None,
    };
    // Bound last, so that a port chosen by the kernel is none that another listener needs.
    let console = match listen.console {
        Some(console::Listen {
            address,
            mut console,
        }) => {
            if let Some(sign_in) = &listen.sign_in {
                let origin = secure_origin(&sign_in.settings.discovery_url)?;
                let providers = options.settings.identity_providers.load();
                let is_relayed = providers.discovery(&sign_in.settings.issuer).is_none();
                console = console
                    .with_sign_in(Arc::clone(sign_in), is_relayed.then_some(origin.as_str()))?;
            }
            let console = console.with_api_port(listener.local_addr()?.port());
            bind_console(address).await?.map(|bound| (bound, console))
        }
        None => None,
    };
    let xks_proxy = match listen.xks_proxy {
        Some(XksProxy {
            address,
            tls,
            proxy,
        }) => {
            let socket = bind(address).await?;
            Some(XksListener { socket, tls, proxy })
        }
        None => None,
    };
    let addresses = Addresses {
        xks_proxy: xks_proxy
            .as_ref()
            .map(|it| it.socket.local_addr())
            .transpose()?,
        console: (console.as_ref().map(|(listener, _)| listener.local_addr())).transpose()?,
        public: listener.local_addr()?,
        pki: pki_addresses,
        vault: vault.as_ref().map(TcpListener::local_addr).transpose()?,
        metrics: metrics.as_ref().map(TcpListener::local_addr).transpose()?,
    };
    let unseals_itself =
        matches!(&options.unsealing, Unsealing::Fetched(secrets) if secrets.is_configured());
    let mut stop = pin!(stop);
    let service = tokio::select! {
        started = Server::start(options) => started?,
        () = &mut stop => return Ok(()),
    };
    strongroom_workers::spawn(processes::watch(Arc::clone(&service)));
    if let Some(listener) = metrics {
        strongroom_workers::spawn(operators::serve(Arc::clone(&service), listener));
    }
    let bound = bind_sockets(&service, &listen.services);
    let services = match bound.and_then(|sockets| ready(addresses, &service).map(|()| sockets)) {
        Ok(sockets) => sockets,
        Err(error) => {
            // The start has already written audit records, which need a checkpoint.
            service.close().await;
            return Err(error);
        }
    };
    // During the first attempt to unseal, connections wait in the backlog instead of failing.
    let has_tried =
        || !unseals_itself || service.answering().is_some() || service.sealed_because().is_some();
    tokio::select! {
        () = wait_briefly(has_tried) => {}
        () = &mut stop => {
            service.close().await;
            return Ok(());
        }
    }
    strongroom_workers::spawn(health::watch(Arc::clone(&service)));
    strongroom_workers::spawn(notify_ready(Arc::clone(&service)));
    let listeners = Listeners {
        gateway: listen.gateway,
        public: listener,
        vault,
        vault_logins: listen.vault_logins,
        pki,
        disks,
        console,
        sign_in: listen.sign_in,
        xks_proxy,
        tls: listen.tls,
        services,
        connections_max: listen.connections_max,
        origins: listen.origins,
    };
    http::serve(Arc::clone(&service), listeners, Box::pin(stop)).await;
    service.close().await;
    service.note_audit_end();
    Ok(())
}

/// Waits for a node's lease, so that a call after `systemctl restart` succeeds. A sealed server and
/// a node without etcd are ready too, because operators need them running.
async fn notify_ready(server: Arc<Server>) {
    wait_briefly(|| server.core().is_none_or(|core| core.may(Activity::Serve))).await;
    supervision::notify_ready();
}

/// Waits until `is_done`, for at most [`START_WAIT_MAX`].
async fn wait_briefly(is_done: impl Fn() -> bool) {
    let polling = async move {
        while !is_done() {
            tokio::time::sleep(START_POLL_INTERVAL).await;
        }
    };
    let _elapsed = tokio::time::timeout(START_WAIT_MAX, polling).await;
}

/// Fails only for an address that was configured: 127.0.0.1 may not exist, as on an IPv6-only host.
async fn bind_console(address: Option<SocketAddr>) -> Result<Option<TcpListener>, BoxError> {
    if let Some(address) = address {
        return bind(address).await.map(Some);
    }
    let bound = bind(console::DEFAULT_ADDRESS.into()).await;
    let warn = |error: &BoxError| tracing::warn!(%error, "cannot start the web console; set --console ADDR");
    Ok(bound.inspect_err(warn).ok())
}

/// Serves the operators' socket, and returns the bound sockets of `services`.
fn bind_sockets(
    server: &Arc<Server>,
    services: &[(String, PathBuf)],
) -> Result<Vec<service_sockets::ServiceSocket>, BoxError> {
    let operators = socket::bind(server)?;
    strongroom_workers::spawn(socket::serve(Arc::clone(server), operators));
    let mut sockets = service_sockets::bind_all(services)?;
    sockets.extend(bind_gateway_socket(services));
    Ok(sockets)
}

/// Only a server whose configuration admits a gateway gets this socket.
fn bind_gateway_socket(services: &[(String, PathBuf)]) -> Option<service_sockets::ServiceSocket> {
    let path = std::env::var_os(GATEWAY_SOCKET_VARIABLE).filter(|path| !path.is_empty())?;
    let has_gateway = services.iter().any(|(name, _)| name == s3::PRINCIPAL);
    if !has_gateway || services.iter().any(|(_, socket)| *socket == path) {
        return None;
    }
    service_sockets::ServiceSocket::bind(s3::PRINCIPAL, path.as_ref())
        .inspect_err(|error| tracing::warn!(%error, "cannot use {GATEWAY_SOCKET_VARIABLE}"))
        .ok()
}

/// Completes with the first SIGTERM or SIGINT from now on. In a container the kernel keeps signals
/// from a first process that does not ask for them.
pub(crate) fn told_to_end() -> std::io::Result<impl Future<Output = ()>> {
    let (mut terminate, mut interrupt) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::interrupt())?,
    );
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// The roots of attestation documents in the PEM file at `path`, AWS's root without one.
pub(crate) fn attestation_roots(path: Option<&Path>) -> Result<Arc<TrustRoots>, BoxError> {
    let Some(path) = path else {
        return Ok(Arc::new(TrustRoots::aws_nitro()));
    };
    let pem = read_pem(path).map_err(|fault| format!("the attestation roots {fault}"))?;
    let roots = TrustRoots::from_pem(pem.expose().as_bytes());
    let roots =
        roots.map_err(|error| format!("the attestation roots {}: {error}", path.display()))?;
    Ok(Arc::new(roots))
}

pub(crate) async fn bind(address: SocketAddr) -> Result<TcpListener, BoxError> {
    let bound = TcpListener::bind(address).await.and_then(|listener| {
        // The default backlog of 128 drops connections in a burst. Linux caps this at `somaxconn`.
        rustix::net::listen(&listener, i32::MAX)?;
        Ok(listener)
    });
    Ok(bound.map_err(|error| ports::explain(address, &error))?)
}
