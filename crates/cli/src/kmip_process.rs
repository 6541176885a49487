//! The KMIP gateway of `strongroom dev`: a child process that exits together with the server.

use std::net::SocketAddr;
use std::path::{PathBuf, absolute};
use std::process::Stdio;
use std::time::Duration;

use strongroom_core::key_process::Program;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;
use tokio::time::{sleep, timeout};

use crate::BoxError;
use crate::server::LogFormat;

/// The principal of the socket for the account of the credentials test/test.
pub(crate) const PRINCIPAL: &str = "000000000000.kmip.amazonaws.com";
const START_TIMEOUT: Duration = Duration::from_secs(60);
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// The settings of the child.
pub(crate) struct KmipProcess {
    pub(crate) address: SocketAddr,
    pub(crate) service: PathBuf,
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    pub(crate) log_format: LogFormat,
    pub(crate) is_quiet: bool,
}

impl KmipProcess {
    /// Starts the gateway, and returns its address. It restarts there after each exit.
    pub(crate) async fn start(mut self) -> Result<SocketAddr, BoxError> {
        let child = self.spawn().await?;
        let address = self.address;
        strongroom_workers::spawn(async move {
            if let Err(error) = self.supervise(child).await {
                tracing::error!(%error, "KMIP is unavailable until the server restarts");
            }
        });
        Ok(address)
    }

    async fn supervise(&mut self, mut child: Child) -> Result<(), BoxError> {
        loop {
            // `wait` would close standard input, which tells the gateway to stop.
            let _input = child.stdin.take();
            let status = child.wait().await?;
            tracing::error!(%status, "the KMIP gateway exited; restarting it");
            sleep(RESTART_PAUSE).await;
            child = self.spawn().await?;
        }
    }

    async fn spawn(&mut self) -> Result<Child, BoxError> {
        let (service, certificate, key) = (
            absolute(&self.service)?,
            absolute(&self.certificate)?,
            absolute(&self.key)?,
        );
        let mut child = Program::itself().spawn("kmip", |command| {
            command.args(["--child", "--listen", &self.address.to_string()]);
            command.arg("--service").arg(service);
            command.arg("--certificate").arg(certificate);
            command.arg("--key").arg(key);
            if self.log_format == LogFormat::Json {
                command.arg("--log-format=json");
            }
            if self.is_quiet && std::env::var_os("STRONGROOM_LOG").is_none() {
                command.env("STRONGROOM_LOG", "error");
            }
            // Its own group keeps the terminal's signals away, so that the server stops first.
            command
                .process_group(0)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
        })?;
        let output = child
            .stdout
            .take()
            .ok_or("the KMIP gateway has no output")?;
        let mut greeting = String::new();
        timeout(
            START_TIMEOUT,
            BufReader::new(output).read_line(&mut greeting),
        )
        .await
        .map_err(|_| "the KMIP gateway did not start in time")??;
        let address = greeting
            .split_whitespace()
            .last()
            .and_then(|word| word.parse().ok());
        self.address =
            address.ok_or("the gateway for --kmip did not start; see its error above")?;
        Ok(child)
    }
}
