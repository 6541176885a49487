//! The process that fetches the unseal secret: started for each attempt, told what to do on its standard input, and gone once it
//! has answered with boxes that the key process alone can open.

use std::io::{self, Read};
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_core::key_process::{Exit, Program};
use strongroom_crypto::exchange::seal_to;
use strongroom_hsm_api::command::PURPOSE_UNSEAL;
use strongroom_hsm_api::status::Status;
use strongroom_server::server::{Fetching, Secrets};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::Source;
use crate::unseal_secret::Kind;
use crate::{Failed, output, server};

/// What the process is started with. Nobody does that by hand, so it is no command.
pub(crate) const COMMAND: &str = "fetch-unseal-secret";
/// How long it may take: more than a KMS has time for its answer.
const TIME_MAX: Duration = Duration::from_secs(90);
/// The longest message in either direction.
const MESSAGE_BYTES_MAX: u64 = 256 * 1024;

/// What the service asks for.
#[derive(Serialize, Deserialize)]
struct Errand {
    source: Source,
    /// The data folder.
    data: PathBuf,
    /// The id of the domain, in hexadecimal.
    domain: String,
    kind: Kind,
    /// The key of the key process to which the secret is boxed.
    exchange_key: [u8; 32],
}

/// What it is answered.
#[derive(Serialize, Deserialize)]
enum Answer {
    /// In hexadecimal.
    Boxes(Vec<String>),
    /// Why there are none.
    Nothing(String),
}

/// Has a process of its own fetch the secret of a domain.
pub(crate) struct ByErrand {
    pub(crate) source: Source,
    pub(crate) data: PathBuf,
}

impl Secrets for ByErrand {
    fn fetch(&self, status: &Status) -> Fetching<'_> {
        let errand = Errand {
            source: self.source.clone(),
            data: self.data.clone(),
            domain: hex::encode(&status.domain),
            kind: Kind::of(status),
            exchange_key: status.exchange_key,
        };
        Box::pin(async move {
            match timeout(TIME_MAX, send(&errand)).await {
                Ok(Ok(Answer::Boxes(boxes))) => {
                    let boxes = boxes.iter().map(|text| hex::decode(text));
                    let boxes = boxes.collect::<Option<_>>();
                    boxes.ok_or_else(|| "the fetched unseal secret is malformed".to_owned())
                }
                Ok(Ok(Answer::Nothing(reason))) => Err(reason),
                Ok(Err(error)) => Err(format!("the unseal secret could not be fetched: {error}")),
                Err(_) => Err("fetching the unseal secret timed out".to_owned()),
            }
        })
    }
}

async fn send(errand: &Errand) -> io::Result<Answer> {
    let mut child = Program::itself()
        .command(COMMAND)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut input, output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    input.write_all(&serde_json::to_vec(errand)?).await?;
    drop(input);
    let mut answer = Vec::new();
    output
        .take(MESSAGE_BYTES_MAX)
        .read_to_end(&mut answer)
        .await?;
    let exit = Exit::Status(child.wait().await?);
    // The parser's own error would say nothing about why there is no answer.
    let answer = serde_json::from_slice(&answer);
    answer.map_err(|_| io::Error::other(format!("the process that fetches it {exit}")))
}

/// Runs one errand, in the process that was started for it.
pub(crate) fn run() -> ExitCode {
    match answer() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    }
}

fn answer() -> Result<(), Failed> {
    server::forbid_dumps()?;
    let mut errand = Vec::new();
    let input = io::stdin().lock();
    input.take(MESSAGE_BYTES_MAX).read_to_end(&mut errand)?;
    let errand: Errand = serde_json::from_slice(&errand)
        .map_err(|_| "invalid request on standard input; only the server runs this command")?;
    let answer = match server::block_on(errand.boxes()) {
        Ok(boxes) => Answer::Boxes(boxes),
        Err(reason) => Answer::Nothing(reason.to_string()),
    };
    Ok(output::print(&serde_json::to_string(&answer)?)?)
}

impl Errand {
    async fn boxes(&self) -> Result<Vec<String>, Failed> {
        let secret = self.source.read(&self.data, &self.domain).await?;
        let parts = self.kind.parts(secret.expose(), None)?;
        let boxes = parts.iter().map(|part| {
            let boxed = seal_to(&self.exchange_key, PURPOSE_UNSEAL, part.expose());
            Ok(hex::encode(
                &boxed.map_err(|_| "the key process has no exchange key")?,
            ))
        });
        boxes.collect()
    }
}
