//! `strongroom backup`: creates, lists and verifies backups, and recovers one key, secret or parameter from them.

mod create;
mod deleted;
pub(super) mod keys;
mod list;
mod recover;
pub(super) mod scratch;
mod verify;

use crate::BoxError;

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    create: create::Arguments,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Back up the server to a new file
    Create(create::Arguments),
    /// List the backups and histories in a target, and the times that can be restored
    #[command(visible_alias = "status")]
    List(list::Arguments),
    /// Verify one backup, a whole backup target, or a copy of it
    Verify(verify::Arguments),
    /// Bring one KMS key, secret or parameter back from a backup into the running server
    ///
    /// A key arrives disabled, and a secret needs RestoreSecret. If it still exists, it gets only
    /// the key material or versions that it lacks.
    Recover(Box<recover::Arguments>),
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        None => create::run(&arguments.create),
        Some(Action::Create(arguments)) => create::run(arguments),
        Some(Action::List(arguments)) => list::run(arguments),
        Some(Action::Verify(arguments)) => verify::run(arguments),
        Some(Action::Recover(arguments)) => recover::run(arguments),
    }
}
