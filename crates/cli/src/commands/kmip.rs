//! `strongroom kmip`: runs the KMIP gateway, or manages its clients and objects.

mod client_files;
mod enrollment;
mod gateway;
mod moving;
mod objects;
mod space;

use crate::{BoxError, server, supervision};

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    gateway: gateway::Options,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Create a client's IAM user and permissions, and write its TLS files
    Enroll(enrollment::Enroll),
    /// Give a client a second certificate; its objects and its first certificate remain
    Renew(enrollment::Client),
    /// List the objects of all clients, including destroyed ones that can be restored
    Objects(objects::List),
    /// Bring back an object that was revoked, locked, or destroyed within the last 30 days
    Restore(objects::Restore),
    /// Replace the names of an object
    Rename(objects::Rename),
    /// Revoke an object, so that it no longer encrypts; some databases then shut down
    Revoke(objects::Revoke),
    /// Destroy an object that is not Active; you can restore it for 30 days
    Destroy(objects::Object),
    /// Encrypt all objects of a space under another KMS key, while its clients keep working
    Move(moving::Move),
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    server::forbid_dumps()?;
    let Some(action) = &arguments.action else {
        return gateway::run(&arguments.gateway);
    };
    supervision::deliver_reloads()?;
    match action {
        Action::Enroll(arguments) => enrollment::enroll(arguments),
        Action::Renew(client) => enrollment::renew(client),
        Action::Objects(arguments) => objects::list(arguments),
        Action::Restore(arguments) => objects::restore(arguments),
        Action::Rename(arguments) => objects::rename(arguments),
        Action::Revoke(arguments) => objects::revoke(arguments),
        Action::Destroy(object) => objects::destroy(object),
        Action::Move(arguments) => moving::run(arguments),
    }
}
