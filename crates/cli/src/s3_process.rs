//! The gateway of `strongroom dev`: `strongroom s3` as a child, started at the first request to S3 and again when it has ended. It ends
//! with the server, however that ends.

use std::fs::Permissions;
use std::future::Future;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use strongroom_core::key_process::{Exit, Program};
use strongroom_server::http::Gateway;
use strongroom_server::http::service_sockets::{PATH_BYTES_MAX, Reach, keeps_others_out};
use strongroom_server::server::gateway_health::{GatewayHealth, GatewayState};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::UnixStream;
use tokio::process::Child;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The folder of the objects in the data folder.
const FOLDER: &str = "s3";
/// Clients that choose buckets by their hosts find them here.
const DOMAIN: &str = "localhost";
const SERVICE_SOCKET: &str = "s3-service.sock";
const SOCKET: &str = "s3-gateway.sock";
const KMIP_SOCKET: &str = "kmip-service.sock";
const HSM_SOCKET: &str = "hsm.sock";
/// The folder of the HSMs that owners make, and the longest path of a socket there.
const HSM_FOLDER: &str = "hsm";
const LONGEST: &str = "hsm/cluster-abcdefghijk/hsm-abcdefghijk.sock";
/// How long it may take to start: after a crash it looks through the files that were written last.
const START_TIME_MAX: Duration = Duration::from_secs(60);
/// How long a request waits for a gateway that has closed its socket to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Where sockets are that nobody else can reach.
pub(crate) struct Sockets {
    folder: PathBuf,
    /// Removes the folder, if it is one of its own.
    _own: Option<TempDir>,
}

impl Sockets {
    /// In the data folder; in one of their own where its path is too long, or others can enter it.
    pub(crate) fn choose(data: &Path) -> io::Result<Self> {
        let folder = std::path::absolute(data)?;
        let longest = folder.join(LONGEST);
        let is_short = longest.as_os_str().len() <= PATH_BYTES_MAX;
        if is_short && keeps_others_out(&folder, Reach::Owner).unwrap_or(false) {
            return Ok(Self { folder, _own: None });
        }
        let own = tempfile::Builder::new()
            .prefix("strongroom-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir();
        let own = own.map_err(|error| {
            let text = format!(
                "cannot create a folder for sockets: {error}\n  set TMPDIR to a writable folder"
            );
            io::Error::new(error.kind(), text)
        })?;
        Ok(Self {
            folder: own.path().to_owned(),
            _own: Some(own),
        })
    }

    /// Where applications connect to the HSM.
    pub(crate) fn hsm(&self) -> PathBuf {
        self.folder.join(HSM_SOCKET)
    }

    /// Where the HSMs are that owners make.
    pub(crate) fn hsms(&self) -> PathBuf {
        self.folder.join(HSM_FOLDER)
    }

    /// Where the server listens for the KMIP gateway.
    pub(crate) fn kmip(&self) -> PathBuf {
        self.folder.join(KMIP_SOCKET)
    }

    /// Where the server listens for the gateway.
    pub(crate) fn service(&self) -> PathBuf {
        self.folder.join(SERVICE_SOCKET)
    }
}

/// The gateway, running or not.
pub(crate) struct S3Process {
    folder: PathBuf,
    service: PathBuf,
    sockets: Sockets,
    /// The task that owns the child, while there is one. Dropping it kills the child.
    supervisor: Mutex<JoinSet<()>>,
}

impl S3Process {
    /// A gateway with its objects in the data folder, which asks the service at the socket `service`.
    pub(crate) fn new(data: &Path, service: PathBuf, sockets: Sockets) -> Self {
        Self {
            folder: data.join(FOLDER),
            service,
            sockets,
            supervisor: Mutex::default(),
        }
    }

    fn socket(&self) -> PathBuf {
        self.sockets.folder.join(SOCKET)
    }

    async fn connected(&self, health: Arc<GatewayHealth>) -> io::Result<UnixStream> {
        let mut supervisor = self.supervisor.lock().await;
        if !supervisor.is_empty() {
            match UnixStream::connect(self.socket()).await {
                // The next child needs the same folder, so this one must have exited.
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => {
                    timeout(EXIT_TIMEOUT, supervisor.join_next())
                        .await
                        .map_err(|_| error)?;
                }
                connected => return connected,
            }
        }
        let started = self.start().await;
        let child = started.inspect_err(|error| health.record_failure(error.to_string()))?;
        health.set(GatewayState::Serving);
        supervisor.spawn(async move { health.record_failure(wait_for_exit(child).await) });
        UnixStream::connect(self.socket()).await
    }

    async fn start(&self) -> io::Result<Child> {
        let spawned = Program::itself().spawn("s3", |command| {
            command
                .arg("--until-input-ends")
                .arg("--service")
                .arg(&self.service)
                .arg("--folder")
                .arg(&self.folder)
                .arg("--socket")
                .arg(self.socket())
                .args(["--domain", DOMAIN])
                // What a terminal sends to the server's group is not meant for it: requests under way end first.
                .process_group(0)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
        });
        let mut child = spawned
            .map_err(|error| io::Error::other(format!("the S3 gateway cannot start: {error}")))?;
        let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let mut greeting = String::new();
        let mut output = BufReader::new(output);
        let greeted = timeout(START_TIME_MAX, output.read_line(&mut greeting)).await;
        match greeted {
            Ok(Ok(1..)) => Ok(child),
            Ok(_) => Err(io::Error::other(wait_for_exit(child).await)),
            Err(_) => Err(io::Error::other(format!(
                "the S3 gateway {}",
                Exit::Unresponsive
            ))),
        }
    }
}

/// Waits until the gateway exits, and returns the explanation.
async fn wait_for_exit(mut child: Child) -> String {
    // `wait` would close standard input, which tells the gateway to stop.
    let _input = child.stdin.take();
    match child.wait().await {
        Ok(status) => format!("the S3 gateway {}", Exit::Status(status)),
        Err(error) => format!("the exit status of the S3 gateway is unavailable: {error}"),
    }
}

impl Gateway for S3Process {
    fn connect(
        &self,
        health: Arc<GatewayHealth>,
    ) -> Pin<Box<dyn Future<Output = io::Result<UnixStream>> + Send + '_>> {
        Box::pin(self.connected(health))
    }
}
