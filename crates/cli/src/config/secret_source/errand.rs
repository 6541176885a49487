//! The process that fetches the unseal secret: started for each attempt, told what to do on its standard input, and gone once it
//! has answered with boxes that the key process alone can open.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_admin::proof::{from_hex, to_hex};
use strongroom_base::{Secret, hex};
use strongroom_core::key_process::{Exit, Program};
use strongroom_crypto::exchange::seal_to;
use strongroom_key_protocol::command::PURPOSE_UNSEAL;
use strongroom_key_protocol::slot::{SlotInfo, SlotStatus};
use strongroom_key_protocol::status::Status;
use strongroom_key_protocol::wire::List;
use strongroom_server::server::{Fetching, Secrets};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::hardware::{SlotSecret, Stored};
use super::{Sources, slot_key};
use crate::config::forward_proxy;
use crate::unseal_secret::Kind;
use crate::{BoxError, output, server};

/// What the process is started with. Nobody does that by hand, so it is no command.
pub(crate) const COMMAND: &str = "fetch-unseal-secret";
/// How long it may take: more than a KMS has time for its answer.
const TIME_MAX: Duration = Duration::from_secs(90);
/// The longest message in either direction.
const MESSAGE_BYTES_MAX: u64 = 256 * 1024;

/// What the service asks for.
#[derive(Serialize, Deserialize)]
struct Errand {
    sources: Sources,
    /// The data folder.
    data: PathBuf,
    /// The id of the domain, in hexadecimal.
    domain: String,
    /// The slots to open, in hexadecimal.
    slots: String,
    /// The key of the key process to which the secret is boxed.
    exchange_key: [u8; 32],
}

/// What it is answered.
#[derive(Default, Serialize, Deserialize)]
struct Answer {
    /// In hexadecimal.
    boxes: Vec<String>,
    /// Why the sources that were tried first gave nothing.
    failures: Vec<String>,
}

/// Has a process of its own fetch the secret of a domain.
pub(crate) struct ByErrand {
    /// Reads `[seal]` again, so that moving to another slot needs no restart. Absent if the
    /// configuration came from a pipe, which can be read only once.
    reload: Option<Reload>,
    /// What `[seal]` named when it was last valid.
    sources: Mutex<Sources>,
    data: PathBuf,
}

pub(crate) type Reload = Box<dyn Fn() -> Result<Sources, BoxError> + Send + Sync>;

impl ByErrand {
    pub(crate) fn new(sources: Sources, reload: Option<Reload>, data: PathBuf) -> Self {
        Self {
            reload,
            sources: Mutex::new(sources),
            data,
        }
    }

    fn sources(&self) -> Sources {
        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        match self.reload.as_ref().map(|reload| reload()) {
            Some(Ok(current)) => *sources = current,
            Some(Err(error)) => tracing::warn!(%error, "the previous [seal] table remains in use"),
            None => {}
        }
        sources.clone()
    }
}

impl Secrets for ByErrand {
    fn fetch(&self, status: &Status) -> Fetching<'_> {
        let errand = Errand {
            sources: self.sources(),
            data: self.data.clone(),
            domain: hex::encode(&status.domain),
            slots: to_hex(&status.slots),
            exchange_key: status.exchange_key,
        };
        Box::pin(async move {
            if errand.sources.first().is_none() {
                return Ok(Vec::new());
            }
            match timeout(TIME_MAX, send(&errand)).await {
                Ok(Ok(answer)) => answer.into_boxes(),
                Ok(Err(error)) => Err(format!("the unseal secret could not be fetched: {error}")),
                Err(_) => Err("fetching the unseal secret timed out".to_owned()),
            }
        })
    }

    fn is_configured(&self) -> bool {
        self.sources().first().is_some()
    }

    fn has_stored_secret(&self) -> bool {
        self.sources().secret.is_some()
    }

    fn stamp(&self) -> u64 {
        let sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        let files = sources.secret.iter().flat_map(|it| it.files(&self.data));
        let mut hasher = DefaultHasher::new();
        for file in files {
            // Kubernetes replaces the target of a link, and an editor may rewrite a file in place.
            let found = file.metadata().ok();
            found
                .map(|found| (found.ino(), found.ctime(), found.ctime_nsec()))
                .hash(&mut hasher);
        }
        hasher.finish()
    }
}

impl Answer {
    fn into_boxes(self) -> Result<Vec<Vec<u8>>, String> {
        let reason = self.failures.join("; ");
        match (self.boxes.is_empty(), reason.is_empty()) {
            (true, false) => return Err(reason),
            (false, false) => tracing::warn!(reason, "a source in [seal] failed; using the next"),
            (_, true) => {}
        }
        let boxes: Option<_> = self.boxes.iter().map(|text| hex::decode(text)).collect();
        boxes.ok_or_else(|| "the fetched unseal secret is malformed".to_owned())
    }
}

async fn send(errand: &Errand) -> io::Result<Answer> {
    let mut child = Program::itself().spawn(COMMAND, |command| {
        command.stdin(Stdio::piped()).stdout(Stdio::piped())
    })?;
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

fn answer() -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let mut errand = Vec::new();
    let input = io::stdin().lock();
    input.take(MESSAGE_BYTES_MAX).read_to_end(&mut errand)?;
    let errand: Errand = serde_json::from_slice(&errand)
        .map_err(|_| "invalid request on standard input; only the server runs this command")?;
    forward_proxy::apply_table(errand.sources.proxy.as_ref())?;
    let mut answer = Answer::default();
    match server::block_on(errand.boxes(&mut answer.failures)) {
        Ok(boxes) => answer.boxes = boxes,
        Err(reason) => answer.failures.push(reason.to_string()),
    }
    Ok(output::print(&serde_json::to_string(&answer)?)?)
}

impl Errand {
    async fn boxes(&self, failures: &mut Vec<String>) -> Result<Vec<String>, BoxError> {
        let List::<SlotStatus>(slots) = from_hex(&self.slots).ok_or("the slots are malformed")?;
        let parts = match (self.ask_hardware(&slots, failures), &self.sources.secret) {
            (Some(secret), _) => vec![Secret::new(secret.expose().to_vec())],
            (None, Some(source)) if let Some(kind) = Kind::of(&slots) => {
                let secret = source.read(&self.data, &self.domain).await?;
                kind.parts(secret.expose(), None)?
            }
            (None, _) => Vec::new(),
        };
        let boxes = parts.iter().map(|part| {
            let boxed = seal_to(&self.exchange_key, PURPOSE_UNSEAL, part.expose());
            Ok(hex::encode(
                &boxed.map_err(|_| "the key process has no exchange key")?,
            ))
        });
        boxes.collect()
    }

    /// Returns the secret of the first slot that a configured device opens.
    fn ask_hardware(&self, slots: &[SlotStatus], failures: &mut Vec<String>) -> Option<SlotSecret> {
        let slots = slots.iter().map(|slot| &slot.info);
        let mut foreign = Vec::new();
        for slot in slots.filter(|slot| self.sources.hardware.is_configured(slot.kind)) {
            match self.ask_device(slot) {
                Ok(Some(secret)) => return Some(secret),
                Ok(None) => {}
                Err(error) => {
                    let cause = error.downcast_ref::<strongroom_tpm::Error>();
                    let text = format!("slot {}: {error}", slot.name);
                    match cause.is_some_and(strongroom_tpm::Error::is_other_tpm)
                        || error.is::<slot_key::Missing>()
                    {
                        true => foreign.push(text),
                        false => failures.push(text),
                    }
                }
            }
        }
        // In a cluster, the slots of other TPMs are expected. One of them explains a failure only
        // if nothing else does.
        if failures.is_empty() {
            failures.extend(foreign.pop());
        }
        None
    }

    /// Returns `None` for a slot that needs a person.
    fn ask_device(&self, slot: &SlotInfo) -> Result<Option<SlotSecret>, BoxError> {
        let stored = Stored::of(slot)?;
        match stored.needs_pin() {
            true => Ok(None),
            false => self
                .sources
                .hardware
                .recover(&self.data, &stored, None)
                .map(Some),
        }
    }
}
