//! `strongroom approve`: shows a request, and signs it with the approver's key. Each kind of
//! request is a [`Pending`], so that all of them are shown, confirmed and signed in the same way.

mod lock;
mod request_file;
mod stored_request;
mod token_file;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use strongroom_approval::FILE_BYTES_MAX;
use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_base::{FileFault, saved};

use crate::api_client::Api;
use crate::approver_key::{ApproverKey, KeyFile};
use crate::confirmation::Confirmation;
use crate::{BoxError, files, output};

const CONFIRMATION: Confirmation = Confirmation {
    warning: "Your signature lets the requester do this once.",
    question: "Approve it?",
    declined: "nothing was signed",
    action: "approve it",
};

#[derive(clap::Args)]
pub struct Arguments {
    /// The ID of the request, or its file
    #[arg(required_unless_present = "list")]
    request: Option<PathBuf>,
    /// List the pending requests of the account instead
    #[arg(long, conflicts_with_all = ["request", "withdraw", "key", "passphrase_file", "username", "yes"])]
    list: bool,
    /// Delete the request with this ID and its signatures instead
    #[arg(long, conflicts_with_all = ["key", "passphrase_file", "username"])]
    withdraw: bool,
    #[command(flatten)]
    key: KeyFile,
    /// Your name in the HSM; only for a token file of AWS's CloudHSM CLI
    #[arg(long, value_name = "NAME")]
    username: Option<String>,
    /// Sign without asking
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    api: Api,
}

/// A request that is well formed, and has not expired.
trait Pending {
    /// Returns what the approver must read before signing.
    fn text(&self) -> String;

    /// Signs the request, and delivers the signature. Returns a sentence that says what comes next.
    fn sign(&mut self, key: &ApproverKey) -> Result<String, BoxError>;
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Some(path) = &arguments.request else {
        return stored_request::list(&arguments.api);
    };
    let id = path.to_str().filter(|text| stored_request::is_id(text));
    if arguments.withdraw {
        let id = id.ok_or("--withdraw needs the ID of a request; to withdraw a file, delete it")?;
        return stored_request::withdraw(&arguments.api, id);
    }
    let mut pending = open(arguments, path, id)?;
    output::print(&format!("{}\n", pending.text()))?;
    if !arguments.yes {
        CONFIRMATION.require()?;
    }
    let outcome = pending.sign(&arguments.key.load()?)?;
    Ok(output::print(&(crate::advice::directed(&outcome) + "\n"))?)
}

/// Finds the request that the arguments name.
fn open(
    arguments: &Arguments,
    path: &Path,
    id: Option<&str>,
) -> Result<Box<dyn Pending>, BoxError> {
    let username = arguments.username.as_deref();
    let text = match id {
        Some(_) => String::new(),
        None if !path.exists() && path.extension().is_none() => {
            let problem = "is neither a file nor an ID from `strongroom approve --list`";
            return Err(FileFault::new(path, problem).into());
        }
        None => read(path)?,
    };
    if text.trim_start().starts_with('{') {
        return Ok(Box::new(token_file::open(path, &text, username)?));
    }
    if username.is_some() {
        return Err("--username is only for token files; this request needs only your key".into());
    }
    Ok(match id {
        Some(id) => Box::new(stored_request::open(&arguments.api, id)?),
        None => Box::new(request_file::open(path, &text)?),
    })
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
