//! `strongroom kmip`: runs the KMIP gateway, or manages its clients and objects.

mod client_files;
mod enrollment;
mod gateway;
mod objects;

use crate::{Failed, forward_proxy, server, supervision};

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
    /// Bring back an object that a client destroyed within the last 30 days
    Restore(objects::Restore),
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    server::forbid_dumps()?;
    let Some(action) = &arguments.action else {
        return gateway::run(&arguments.gateway);
    };
    supervision::deliver_reloads()?;
    forward_proxy::apply_environment();
    match action {
        Action::Enroll(arguments) => enrollment::enroll(arguments),
        Action::Renew(client) => enrollment::renew(client),
        Action::Objects(arguments) => objects::list(arguments),
        Action::Restore(arguments) => objects::restore(arguments),
    }
}
