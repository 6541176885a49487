//! Finds the copies of other logs that have grown, for the deliveries whose positions are in the list
//! of logs: syslog and webhooks. Only the leader follows them, so that each event is sent once.

use std::collections::HashMap;
use std::path::PathBuf;

use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;

use crate::copies::registry::{Log, Registry, is_writable};
use crate::copies::{LogId, sources};

/// The end position of each log's copy at the time when delivery last caught up with it.
#[derive(Default)]
pub(super) struct Followed(HashMap<LogId, LogPosition>);

/// A copy that may have undelivered records.
pub(super) struct Grown {
    pub(super) log: LogId,
    pub(super) folder: PathBuf,
    pub(super) from: LogPosition,
    end: LogPosition,
}

impl Followed {
    /// Returns the grown copies of the logs that have a `position`.
    pub(super) async fn grown(
        &self,
        core: &Core,
        position: fn(&Registry, &Log) -> Option<LogPosition>,
    ) -> Result<Vec<Grown>, Failure> {
        if core.lead().is_none() || !is_writable(core) {
            return Ok(Vec::new());
        }
        let (registry, mut grown) = (Registry::read(core)?, Vec::new());
        for log in registry.logs.iter().filter(|log| log.is_unattended(core)) {
            if let Some(from) = position(&registry, log)
                && let Some(extent) = sources::local_extent(core, log.id).await
                // Delivery would permanently skip the segments that such a copy lacks.
                && !log.rejects(extent)
                && self.0.get(&log.id) != Some(&extent.end)
            {
                grown.push(Grown {
                    log: log.id,
                    folder: copy_folder(core.audit.folder(), &log.id),
                    from,
                    end: extent.end,
                });
            }
        }
        Ok(grown)
    }

    /// Notes that `copy` has no further record.
    pub(super) fn finish(&mut self, copy: &Grown) {
        self.0.insert(copy.log, copy.end);
    }
}
