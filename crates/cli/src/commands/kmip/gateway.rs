//! Starts the KMIP gateway: loads its certificate, binds its port, and enters the sandbox.

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strongroom_base::Env;
use strongroom_base::id::Region;
use strongroom_base::input::region;
use strongroom_health::EXPIRY_NOTICE;
use strongroom_kmip_gateway::{CONNECTIONS_MAX, Service, client_verifier, sandbox, serve};
use strongroom_server::http::places;
use strongroom_server::http::tls::Certificate;
use strongroom_server::server::gateway_health::HEARTBEAT_INTERVAL;
use strongroom_server::server::kmip_gateways::HEARTBEAT_PATH;
use strongroom_server::server::notices::Notices;
use strongroom_server::server::renewal;
use strongroom_store::folder_of;
use strongroom_workers::{Threads, processors};
use tokio::runtime::Builder;
use tracing::Level;

use crate::{BoxError, input, output, ports, server, supervision};

/// Each worker keeps idle connections to the server, whose socket limits their number.
const WORKERS_MAX: usize = 4;
const OPEN_FILES: u64 = 2 * CONNECTIONS_MAX as u64;

#[derive(clap::Args)]
pub(super) struct Options {
    /// The server's socket for ACCOUNT.kmip.amazonaws.com, from [[service]] in its configuration
    #[arg(long, value_name = "SOCKET", required = true)]
    service: Option<PathBuf>,
    /// The TLS certificate chain, a PEM file
    #[arg(long, value_name = "FILE", required = true)]
    certificate: Option<PathBuf>,
    /// The certificate's private key, a PEM file; the gateway can read the folders of both files
    #[arg(long, value_name = "FILE", required = true)]
    key: Option<PathBuf>,
    /// The address to listen on; port 0 selects a free port
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:5696", value_parser = input::listen)]
    listen: SocketAddr,
    /// The Region of the objects and their KMS keys
    #[arg(long, default_value = "us-east-1", value_parser = region)]
    region: Region,
    /// The log format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: server::LogFormat,
    /// Run for a development server: reload nothing, and exit when standard input is closed
    #[arg(long, hide = true)]
    child: bool,
}

pub(super) fn run(options: &Options) -> Result<(), BoxError> {
    let (Some(socket), Some(chain), Some(key)) =
        (&options.service, &options.certificate, &options.key)
    else {
        return Err("--service, --certificate and --key are required".into());
    };
    server::start_logging(options.log_format, Level::INFO);
    if let Some(limit) = places::raise(OPEN_FILES).filter(|limit| *limit < OPEN_FILES) {
        tracing::warn!(
            limit,
            needed = OPEN_FILES,
            "the limit on open files is too low for all connections; raise it (ulimit -n, LimitNOFILE)"
        );
    }
    let certificate = Certificate::read_for("the file named by --key", chain, key)?;
    let listener = TcpListener::bind(options.listen)
        .map_err(|error| ports::explain(options.listen, &error))?;
    listener.set_nonblocking(true)?;
    let workers = processors().min(WORKERS_MAX);
    let readable = match options.child {
        true => Vec::new(),
        false => folders(certificate.files()),
    };
    sandbox::enter(&readable).map_err(|error| {
        format!("cannot enter the sandbox: {error}; allow the system calls of seccomp and Landlock")
    })?;
    let threads = Threads::start(workers, || {})?;
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(start(options, socket, certificate, listener, &threads))
}

async fn start(
    options: &Options,
    socket: &Path,
    certificate: Certificate,
    listener: TcpListener,
    threads: &Threads,
) -> Result<(), BoxError> {
    let (signal, hangup) = (server::told_to_end()?, supervision::reload_requests()?);
    let stop = Box::pin(async {
        tokio::select! {
            () = signal => {}
            () = supervision::stdin_closed(), if options.child => {}
        }
    });
    let clock = Env::system().clock;
    let service = Arc::new(Service::new(socket.to_owned(), Arc::clone(&clock)));
    let tls = certificate.acceptor_with(client_verifier(), &[])?;
    let notices = Arc::<Notices>::default();
    if !options.child {
        let renewals = vec![Arc::new(certificate).renewal(EXPIRY_NOTICE)];
        strongroom_workers::spawn(renewal::watch_files(
            renewals,
            Arc::clone(&notices),
            Some(hangup),
        ));
    }
    let path = format!("{HEARTBEAT_PATH}?{}", options.region);
    strongroom_workers::spawn(send_heartbeats(Arc::clone(&service), path, notices));
    let (version, address) = (env!("CARGO_PKG_VERSION"), listener.local_addr()?);
    output::print(&format!("Strongroom {version} for KMIP at {address}\n"))?;
    supervision::notify_ready();
    serve(
        listener.try_into()?,
        tls,
        service,
        options.region.clone(),
        clock,
        threads.workers(),
        stop,
    )
    .await;
    Ok(())
}

/// A renewal replaces a file, or the target of a link, so a rule for the file would not last.
fn folders(files: [&Path; 2]) -> Vec<PathBuf> {
    let targets = files.into_iter().flat_map(Path::canonicalize);
    targets
        .chain(files.map(Path::to_owned))
        .map(|file| folder_of(&file).to_owned())
        .collect()
}

/// Lets the server report a stopped gateway or an expiring certificate as a health condition.
async fn send_heartbeats(service: Arc<Service>, path: String, notices: Arc<Notices>) {
    let mut was_accepted = true;
    loop {
        let files = serde_json::json!(notices.noted().files).to_string();
        let sent = service.post(&path, files.as_bytes()).await;
        match (&sent, was_accepted) {
            (Err(error), true) => tracing::warn!("{error}"),
            (Ok(()), false) => tracing::info!("connected to the server"),
            _ => {}
        }
        was_accepted = sent.is_ok();
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
    }
}
