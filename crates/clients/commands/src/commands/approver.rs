//! `strongroom approver`: the keys with which people approve requests, and an account's approvers.

mod roster;

pub use roster::NamedKeyFile;

use crate::api_client::Api;
use crate::approver_key::NewKeyFile;
use crate::{BoxError, help, output};

#[derive(clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Create your key for approvals
    ///
    /// The private key stays on this machine, under a passphrase. The public key is written beside
    /// it, with the ending .pub. An existing key is never overwritten.
    #[command(after_help = help::examples(&["strongroom approver new-key"]))]
    NewKey(NewKeyFile),
    /// List the approvers of the account
    List(Api),
    /// Enrol or remove approvers, or change their threshold
    ///
    /// The present approvers must approve this, and it ends all other pending requests. The first
    /// approvers are enrolled on the server, with its command `account set-approvers`.
    #[command(after_help = help::examples(&[
        "strongroom approver update --add dana=dana.pub --remove carol",
        "strongroom approver update --threshold 3",
    ]))]
    Update(roster::Update),
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.command {
        Command::NewKey(options) => new_key(options),
        Command::List(api) => roster::list(api),
        Command::Update(update) => roster::update(update),
    }
}

fn new_key(options: &NewKeyFile) -> Result<(), BoxError> {
    let key = options.create()?;
    Ok(output::print(&format!(
        "public key   {}\nfingerprint  {}\n",
        options.file.public_path()?.display(),
        key.public.fingerprint()
    ))?)
}
