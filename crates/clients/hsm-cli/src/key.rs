//! `key` and its subcommands.

pub(super) mod change;
pub(super) mod file;
mod generate;
pub(super) mod ids;
mod list;
mod sharing;
mod unwrap;
mod wrap;
mod wrap_algorithm;

use super::replicate;
use super::response::CommandResult;
use super::session::Session;

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// List your keys, those shared with you, and all public keys
    List(list::Arguments),
    /// Generate a secret key
    #[command(subcommand)]
    GenerateSymmetric(generate::Symmetric),
    /// Generate an AES key for encrypt and decrypt, as in older tutorials
    Generate(generate::Generate),
    /// Generate a key pair
    #[command(subcommand)]
    GenerateAsymmetricPair(generate::Pair),
    /// Export a public key, or write a reference to a private key for OpenSSL
    GenerateFile(file::Arguments),
    /// Import a public key
    #[command(subcommand)]
    Import(change::Import),
    /// Delete a key; admins can delete only one that has a quorum
    Delete(change::Delete),
    /// Share a key with another crypto user
    Share(sharing::Share),
    /// Stop sharing a key with a crypto user
    Unshare(sharing::Share),
    /// Copy a key to a cloned cluster
    Replicate(replicate::ReplicateKey),
    /// Change an attribute of a key
    SetAttribute(change::SetAttribute),
    /// Give an ID to each of your key pairs that lacks one, so that programs use the right key
    RepairIds(ids::Repair),
    /// Export a key, encrypted under a wrapping key
    #[command(subcommand)]
    Wrap(wrap::Wrap),
    /// Import a wrapped key
    #[command(subcommand)]
    Unwrap(unwrap::Unwrap),
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::List(arguments) => arguments.run(session),
            Self::GenerateSymmetric(command) => command.run(session),
            Self::Generate(arguments) => arguments.run(session),
            Self::GenerateAsymmetricPair(command) => command.run(session),
            Self::GenerateFile(arguments) => arguments.run(session),
            Self::Import(command) => command.run(session),
            Self::Delete(arguments) => arguments.run(session),
            Self::Share(arguments) => arguments.share(session),
            Self::Unshare(arguments) => arguments.unshare(session),
            Self::Replicate(arguments) => arguments.run(session),
            Self::SetAttribute(arguments) => arguments.run(session),
            Self::RepairIds(arguments) => arguments.run(session),
            Self::Wrap(command) => command.run(session),
            Self::Unwrap(command) => command.run(session),
        }
    }
}
