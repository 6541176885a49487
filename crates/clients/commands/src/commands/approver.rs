//! `strongroom approver`: the keys with which people approve requests.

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
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.command {
        Command::NewKey(options) => new_key(options),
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
