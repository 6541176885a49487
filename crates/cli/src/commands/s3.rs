//! `strongroom s3`: S3 for AWS's clients. Objects lie sealed in a folder or in another S3 store; the service decides who may have them.

use std::io::{BufWriter, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;

use http::Uri;
use strongroom_base::Env;
use strongroom_s3::http::{Listener, TlsAcceptor, serve};
use strongroom_s3::store::Store;
use strongroom_s3::store::folder::Folder;
use strongroom_s3::store::remote::{Remote, RemoteOptions};
use strongroom_s3::{Gateway, Options, Service};
use strongroom_server::http::service_sockets::{self, Reach};
use strongroom_server::http::tls::Certificate;
use strongroom_server::server::gateway_health::HEARTBEAT_INTERVAL;
use strongroom_workers::{Threads, processors};
use tokio::sync::oneshot;
use tracing::Level;

use crate::output::Standard;
use crate::secret_source::credentials;
use crate::{Failed, config, input, server};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The socket that the server has for s3.amazonaws.com: [[service]] in its configuration
    #[arg(long, value_name = "SOCKET")]
    service: PathBuf,
    /// The folder that objects are kept in; it is made if there is none
    #[arg(long, value_name = "DIR", required_unless_present = "store")]
    folder: Option<PathBuf>,
    /// Keep objects in this S3 store instead: http://host:port or https://host
    #[arg(
        long,
        value_name = "URL", value_parser = input::url,
        conflicts_with = "folder",
        requires = "store_credentials"
    )]
    store: Option<Uri>,
    /// The access key for the store: a file with aws_access_key_id and aws_secret_access_key
    #[arg(long, value_name = "FILE", requires = "store")]
    store_credentials: Option<PathBuf>,
    /// The Region of the store
    #[arg(
        long,
        value_name = "NAME",
        default_value = "us-east-1",
        requires = "store"
    )]
    store_region: String,
    /// Whose certificates the store may have: a PEM file instead of the system's
    #[arg(long, value_name = "FILE", requires = "store")]
    store_ca: Option<PathBuf>,
    /// Where to listen; port 0 chooses a free one
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:9000", value_parser = input::listen)]
    listen: SocketAddr,
    /// The certificate chain of this endpoint, a PEM file; plain HTTP without it
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// The private key of the certificate, a PEM file
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Listen on a Unix socket instead, for a front end that says who its clients are (docs/operations/s3.md)
    #[arg(long, value_name = "PATH", conflicts_with_all = ["listen", "certificate"])]
    socket: Option<PathBuf>,
    /// Let the group of the socket's folder connect, too: for a front end that runs as another user
    #[arg(long, requires = "socket")]
    socket_group: bool,
    /// A domain whose subdomains are buckets: BUCKET.NAME. Again for more
    #[arg(long, value_name = "NAME", value_parser = input::domain)]
    domain: Vec<String>,
    /// How lines of the log are written
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: config::LogFormat,
    /// End when standard input does: with the process that started this one
    #[arg(long, hide = true)]
    until_input_ends: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    server::forbid_dumps()?;
    server::start_logging(arguments.log_format, Level::INFO);
    server::block_on(start(arguments, Env::system()))
}

async fn start(arguments: &Arguments, env: Env) -> Result<(), Failed> {
    // In a container the kernel keeps signals from a first process that does not ask for them.
    let mut stop = pin!(server::told_to_end()?);
    let store = store(arguments, &env)?;
    let (listener, place) = listener(arguments).await?;
    let gateway = Gateway::new(Options {
        service: Service::new(arguments.service.clone(), Arc::clone(&env.clock)),
        env,
        store,
        domains: arguments.domain.clone(),
    });
    let mut out = BufWriter::new(Standard);
    writeln!(
        out,
        "Strongroom {} for S3 at {place}",
        env!("CARGO_PKG_VERSION")
    )?;
    out.flush()?;
    drop(out);
    let stop = async {
        tokio::select! {
            () = &mut stop => {}
            () = input_ended(), if arguments.until_input_ends => {}
        }
    };
    // A server that started this gateway watches the process itself.
    if !arguments.until_input_ends {
        tokio::spawn(send_heartbeats(arguments.service.clone()));
    }
    let threads = Threads::start(processors(), || {})?;
    serve(Arc::new(gateway), listener, threads.workers(), stop).await;
    Ok(())
}

/// Connects to the server periodically, so that `strongroom status` can report an idle gateway.
async fn send_heartbeats(service: PathBuf) {
    let mut was_reachable = true;
    loop {
        let connected = tokio::net::UnixStream::connect(&service).await.map(drop);
        if let (true, Err(error)) = (was_reachable, &connected) {
            let socket = service.display();
            tracing::warn!(%socket, %error, "cannot reach the server; start it, or check --service");
        }
        was_reachable = connected.is_ok();
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Completes when nobody holds the other end of standard input any more.
async fn input_ended() {
    let (held, ended) = oneshot::channel::<()>();
    // No thread of the runtime, which would wait for it before it ends.
    std::thread::spawn(move || {
        // Nobody writes there.
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        drop(held);
    });
    let _ = ended.await;
}

fn store(arguments: &Arguments, env: &Env) -> Result<Arc<dyn Store>, Failed> {
    match (
        &arguments.folder,
        &arguments.store,
        &arguments.store_credentials,
    ) {
        (Some(folder), None, _) => {
            let opened = Folder::open(folder, env);
            let fault = |error| format!("{}: {error}", folder.display());
            Ok(Arc::new(opened.map_err(fault)?))
        }
        (None, Some(endpoint), Some(file)) => {
            let ca = arguments.store_ca.as_deref();
            let options = RemoteOptions {
                endpoint: endpoint.clone(),
                region: arguments.store_region.trim().to_owned(),
                credentials: credentials::read(file, "what --store-credentials names")?,
                trusted: ca.map(strongroom_client::roots).transpose()?,
            };
            let opened = Remote::new(options, env);
            Ok(Arc::new(
                opened.map_err(|error| format!("--store: {error}"))?,
            ))
        }
        _ => Err("name --folder, or --store with --store-credentials".into()),
    }
}

/// Where requests come in, and how clients name that place.
async fn listener(arguments: &Arguments) -> Result<(Listener, String), Failed> {
    if let Some(path) = &arguments.socket {
        let reach = match arguments.socket_group {
            true => Reach::Group,
            false => Reach::Owner,
        };
        let listener = service_sockets::listen(path, reach);
        let fault = |error| format!("the socket {}: {error}", path.display());
        let listener = Listener::Unix(listener.map_err(fault)?);
        return Ok((listener, path.display().to_string()));
    }
    let listener = server::bind(arguments.listen).await?;
    let address = listener.local_addr()?;
    let files = arguments.certificate.as_ref().zip(arguments.key.as_ref());
    let tls = files.map(|(chain, key)| acceptor(chain, key)).transpose()?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    if tls.is_none() && !address.ip().to_canonical().is_loopback() {
        tracing::warn!(%address, "objects travel in clear beyond this machine; name --certificate and --key");
    }
    Ok((
        Listener::Tcp(listener, tls),
        format!("{scheme}://{address}"),
    ))
}

/// TLS as `serve` has it. S3 is spoken in HTTP/1.1 alone.
fn acceptor(chain: &Path, key: &Path) -> Result<TlsAcceptor, Failed> {
    let acceptor = Certificate::read(chain, key)?.acceptor()?;
    let mut config = (**acceptor.config()).clone();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config).into())
}
