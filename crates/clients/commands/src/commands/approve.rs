//! `strongroom approve`: shows a request, and signs it with the approver's key. Each kind of
//! request is a [`Pending`], so that all of them are shown, confirmed and signed in the same way.

mod request_file;
mod token_file;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use strongroom_approval::FILE_BYTES_MAX;
use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_base::{FileFault, saved};

use crate::approver_key::{ApproverKey, KeyFile};
use crate::confirmation::Confirmation;
use crate::{BoxError, files, output};

const CONFIRMATION: Confirmation = Confirmation {
    warning: "Your signature lets the requester do this once, and cannot be withdrawn.",
    question: "Approve it?",
    declined: "nothing was signed",
    action: "approve it",
};

#[derive(clap::Args)]
pub struct Arguments {
    /// The file of the request
    request: PathBuf,
    #[command(flatten)]
    key: KeyFile,
    /// Your name in the HSM; only for a token file of AWS's CloudHSM CLI
    #[arg(long, value_name = "NAME")]
    username: Option<String>,
    /// Sign without asking
    #[arg(long)]
    yes: bool,
}

/// A request that is well formed, and has not expired.
trait Pending {
    /// Returns what the approver must read before signing.
    fn text(&self) -> String;

    /// Signs the request, and delivers the signature. Returns a sentence that says what comes next.
    fn sign(&mut self, key: &ApproverKey) -> Result<String, BoxError>;
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut pending = open(arguments)?;
    output::print(&format!("{}\n", pending.text()))?;
    if !arguments.yes {
        CONFIRMATION.require()?;
    }
    let outcome = pending.sign(&arguments.key.load()?)?;
    Ok(output::print(&format!("{outcome}\n"))?)
}

/// Finds the request that the arguments name.
fn open(arguments: &Arguments) -> Result<Box<dyn Pending>, BoxError> {
    let path = &arguments.request;
    let text = read(path)?;
    let username = arguments.username.as_deref();
    if text.trim_start().starts_with('{') {
        return Ok(Box::new(token_file::open(path, &text, username)?));
    }
    if username.is_some() {
        return Err("--username is only for token files; this request needs only your key".into());
    }
    Ok(Box::new(request_file::open(path, &text)?))
}

fn read(path: &Path) -> Result<String, FileFault> {
    let text = File::open(path).and_then(|file| saved::read_text(file, FILE_BYTES_MAX));
    let text = text.map_err(|error| FileFault::unreadable(path, &error))?;
    Ok(text.expose().clone())
}

/// Replaces the file atomically, and keeps its permissions for the next approver.
fn replace(path: &Path, text: &str) -> Result<(), BoxError> {
    let written = fs::canonicalize(path).and_then(|target| {
        let mut draft = Draft::beside(&target, PRIVATE_MODE)?;
        let permissions = fs::metadata(&target)?.permissions();
        draft.file().set_permissions(permissions)?;
        draft.write_all(text.as_bytes())?;
        draft.replace()
    });
    Ok(written.map_err(|error| files::not_created(path, &error))?)
}

/// The error for a file that no longer has the request that the approver has read.
fn changed_meanwhile(path: &Path) -> BoxError {
    FileFault::new(path, "the request has just changed; nothing was signed").into()
}
