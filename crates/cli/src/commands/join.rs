//! `strongroom join`: makes the data folder of a new node from an invitation. The node loads the
//! store from etcd when it is first unsealed.

use std::path::PathBuf;

use strongroom_base::Env;
use strongroom_core::domain::SEAL_FILE;
use strongroom_core::nodes::files::Invitation;
use strongroom_store::replica::transfer;
use strongroom_store::{FolderDraft, Kind, replace_file};

use crate::config::Config;
use crate::{Failed, cluster, config, operator, output, server};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The invitation file from `strongroom node invite`
    #[arg(value_name = "INVITATION")]
    invitation: PathBuf,
    /// The configuration file of the new node, with a [cluster] table
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let config = config::read(&arguments.config)?;
    let invitation = Invitation::read(&arguments.invitation)?;
    if invitation.expires <= Env::system().clock.now().0 {
        return Err(
            "this invitation has expired; create another with `strongroom node invite`".into(),
        );
    }
    if let Some(anchor) = config.anchor.file.as_ref().filter(|file| file.exists()) {
        return Err(format!(
            "the anchor {} belongs to another store; name a new file, or remove it if that store is gone",
            anchor.display()
        )
        .into());
    }
    server::block_on(make(&config, &invitation))?;
    let next = |name| operator::command(name, &arguments.config);
    Ok(output::print(&format!(
        "Created {}. Delete the invitation, and unseal with the same secret as the other \
         nodes:\n{}\n{}\n",
        config.data.display(),
        next("serve"),
        next("unseal")
    ))?)
}

/// Makes the data folder. The invitation is used last, so that it survives any other failure.
async fn make(config: &Config, Invitation { node, seal, .. }: &Invitation) -> Result<(), Failed> {
    let etcd = cluster::required(config.cluster.as_ref())?.connect_to(node, &config.data)?;
    let draft = FolderDraft::begin(&config.data)?;
    replace_file(draft.content(), SEAL_FILE, seal)?;
    node.write(draft.content())?;
    transfer::check_claim(&etcd, &node.history).await?;
    transfer::use_invitation(&etcd, node.id).await?;
    Ok(draft.finish(Kind::Server)?)
}
