//! The two ends of an invitation: what the inviting node adds, and the data folder that it becomes.

use std::path::Path;

use strongroom_core::domain::SEAL_FILE;
use strongroom_core::nodes::files::Invitation;
use strongroom_store::replica::transfer;
use strongroom_store::{FolderDraft, Kind, replace_file};

use crate::BoxError;
use crate::config::Config;
use crate::config::cluster;
use crate::config::secret_source::kms;

/// Reads the leader's `document`, and adds the encrypted unseal secret from the data folder `data`.
pub(crate) fn complete(document: &str, data: &Path) -> Result<Invitation, BoxError> {
    let invitation = serde_json::from_str(document);
    let mut invitation: Invitation =
        invitation.map_err(|_| "the leader runs a newer version; finish the upgrade first")?;
    if kms::is_stored(data) {
        invitation.encrypted_secret = kms::load(data)?;
    }
    Ok(invitation)
}

/// Fails if this machine could not accept an invitation.
pub(crate) fn check_destination(config: &Config) -> Result<(), BoxError> {
    if let Some(anchor) = config.anchor.file.as_ref().filter(|file| file.exists()) {
        return Err(format!(
            "the anchor {} belongs to another store; name a new file, or remove it if that store is gone",
            anchor.display()
        )
        .into());
    }
    Ok(())
}

/// Makes the data folder. The invitation is used last, so that it survives any other failure.
pub(crate) async fn accept(config: &Config, invitation: &Invitation) -> Result<(), BoxError> {
    let node = &invitation.node;
    let etcd = cluster::required(config.cluster.as_ref())?.connect_to(node, &config.data)?;
    let draft = FolderDraft::begin(&config.data)?;
    replace_file(draft.content(), SEAL_FILE, &invitation.seal)?;
    if !invitation.encrypted_secret.is_empty() {
        kms::store(draft.content(), &invitation.encrypted_secret)?;
    }
    node.write(draft.content())?;
    transfer::check_claim(&etcd, &node.history).await?;
    transfer::use_invitation(&etcd, node.id).await?;
    Ok(draft.finish(Kind::Server)?)
}
