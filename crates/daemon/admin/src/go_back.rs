//! Accepts a store that was restored from a backup.

use std::sync::Arc;

use strongroom_backup::Origin;
use strongroom_core::key_process::anchor::{AnchorError, Mismatch};
use strongroom_key_protocol::anchor::Position;
use strongroom_key_protocol::command::Fit;

use strongroom_server::server::{Server, StartError};

/// Opens a server whose data folder was restored from the backup called `name`, and tells how many changes are lost.
pub(super) async fn go_back(server: &Arc<Server>, name: &str) -> Result<Option<u64>, String> {
    if server.is_standby() {
        return Err(StartError::Standby.to_string());
    }
    let origin = Origin::read(server.folder().path());
    let origin = origin.map_err(|error| format!("the file restored cannot be read: {error}"))?;
    let origin = origin.ok_or("this data folder was not restored from a backup")?;
    if origin.name() != name {
        let made = origin.name();
        return Err(format!(
            "this data folder was restored from the backup of {made}"
        ));
    }
    let found = server.show_anchor().await;
    let found = found.map_err(|error| error.to_string())?;
    if found.fit == Fit::Fits {
        return Err(AnchorError::AlreadyMatches.to_string());
    }
    let store = found.store.filter(|at| origin.is_at(at.epoch, at.sequence));
    let store =
        store.ok_or("the store no longer matches the backup; see `strongroom anchor show`")?;
    let is_authentic = server
        .backups
        .is_replay_authentic()
        .await
        .map_err(|error| error.to_string())?;
    if !found.is_store_as_stated || !is_authentic {
        return Err(
            "records were changed in the backup or since it was restored; restore another copy, or an earlier point of the journal"
                .to_owned(),
        );
    }
    let reason = format!("backup of {name}");
    let accepted = server.accept_rollback(store.sequence, reason).await;
    let mismatch = accepted.map_err(|error| error.to_string())?;
    Ok(changes_since(&store, &mismatch))
}

/// How many changes the anchor knows of that the store has not.
fn changes_since(store: &Position, found: &Mismatch) -> Option<u64> {
    let anchor = found.anchor.filter(|_| found.fit == Fit::StoreBehind)?;
    let is_same_epoch = anchor.epoch == store.epoch;
    anchor
        .sequence
        .checked_sub(store.sequence)
        .filter(|_| is_same_epoch)
}
