//! Applies the list of logs to this server's folder. Copies follow only the pruning that the list
//! records, so segments that merely vanish from a log stay in its copies.

use strongroom_core::audit::copies::copy_folder;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;
use tokio::sync::Mutex;

use super::blocking;
use super::files::Copies;
use super::registry::Registry;

/// Held during an update, so that an older list never replaces a newer one.
#[derive(Default)]
struct Updating(Mutex<()>);

/// Lists the logs of other nodes beside their copies, and removes the pruned segments.
pub async fn update(core: &Core) -> Result<(), Failure> {
    let updating = core.extensions.get::<Updating>();
    let _turn = updating.0.lock().await;
    let mut registry = Registry::read(core)?;
    registry.logs.retain(|log| log.id != core.audit.id());
    let (copies, folder) = (
        core.extensions.get::<Copies>(),
        core.audit.folder().to_owned(),
    );
    let updated = blocking(move || {
        // The list comes first, so that it explains the removals, but a full disk must not stop them.
        let mut result = registry.write_file(&folder);
        for log in &registry.logs {
            let copy = copy_folder(&folder, &log.id);
            if let Some(stray) = &log.stray {
                result = result.and(copies.set_aside(&copy, stray));
            }
            result = result.and(copies.prune(&copy, log.first));
        }
        result
    });
    updated
        .await
        .map_err(|error| Cause::Log(error.kind()).into())
}
