//! Says what the logs that came through the backup target may lack: the last seconds of a lost
//! server, and the latest calls of a standby. The API and the search of a data folder both ask here.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::records::standbys::ServingStandby;
use strongroom_core::unsealed::Core;
use strongroom_store::{read_file, replace_file};

use super::registry::{EXPIRED, Log, Registry};

/// In the copy of a standby's log. It says when that copy was last complete.
const RECEIPT_FILE: &str = "received";
const RECEIPT_BYTES_MAX: u64 = 64;
/// A standby writes its state at least once a minute.
const SILENCE_MAX: Duration = Duration::from_secs(3 * 60);
/// How far the clock of a standby may be behind. This server can first see a state that is already old.
const SKEW_MAX: Duration = Duration::from_secs(5 * 60);

impl Log {
    /// Returns a note if calls between `start` and `end` may have followed its last copy.
    pub fn last_seconds(&self, start: UnixMillis, end: UnixMillis) -> Option<String> {
        let copied = UnixMillis::from(self.copied_until?);
        let ended = UnixMillis::from(self.ended?).max(copied);
        (self.first != EXPIRED && copied <= end && start <= ended).then(|| {
            format!(
                "The log of the {} was last copied at {}. Any calls that it answered after that are missing.",
                self.owner(),
                iso8601(copied)
            )
        })
    }
}

/// Notes that the copy in `folder` has all that its standby had written at `written`. The clocks of
/// two sites can differ, so the file also has this server's time of the first such call. It blocks.
///
/// # Errors
/// If the file cannot be written.
pub fn note_receipt(folder: &Path, written: UnixMillis, now: UnixMillis) -> io::Result<()> {
    if read_receipt(folder).is_some_and(|(known, _)| known == written) {
        return Ok(());
    }
    let bytes = minicbor::to_vec((written.0, now.0)).map_err(|_| ErrorKind::InvalidData)?;
    replace_file(folder, RECEIPT_FILE, &bytes)
}

/// Returns whether one of `standbys` may have answered calls between `start` and `end` that the copies
/// in the folder `log` lack, apart from those of the last minutes. It blocks briefly.
pub fn lacks_standby(
    log: &Path,
    registry: &Registry,
    standbys: &[ServingStandby],
    (start, end): (UnixMillis, UnixMillis),
    now: UnixMillis,
) -> bool {
    let is_copied = |standby: &ServingStandby| {
        let Some(own) = registry
            .logs
            .iter()
            .find(|it| it.standby == Some(standby.id))
        else {
            // It was moved, unless it still runs beside the copy that continues its log.
            let former = registry
                .logs
                .iter()
                .filter_map(|it| it.former_standbys.as_ref());
            return standby.until.is_some() && former.flatten().any(|id| *id == standby.id);
        };
        standby.until.is_some()
            || read_receipt(&copy_folder(log, &own.id)).is_some_and(|(written, seen)| {
                let is_recent =
                    now.since(seen) <= SILENCE_MAX && now.since(written) <= SILENCE_MAX + SKEW_MAX;
                end <= seen.min(written) || is_recent
            })
    };
    let mut serving = standbys.iter().filter(|it| it.has_served(start, end));
    !serving.all(is_copied)
}

/// As [`lacks_standby`], for the standbys of a running server.
pub(crate) fn server_lacks_standby(
    core: &Core,
    start: UnixMillis,
    end: UnixMillis,
) -> Result<bool, Failure> {
    let Some(standbys) = skip_damage(core.other_standbys())? else {
        return Ok(true);
    };
    let registry = Registry::read(core).unwrap_or_default();
    Ok(lacks_standby(
        core.audit.folder(),
        &registry,
        &standbys,
        (start, end),
        core.env.clock.now(),
    ))
}

/// A receipt that cannot be read counts as absent, so searches say that they are incomplete.
fn read_receipt(folder: &Path) -> Option<(UnixMillis, UnixMillis)> {
    let bytes = read_file(&folder.join(RECEIPT_FILE), RECEIPT_BYTES_MAX).ok()??;
    let (written, seen) = minicbor::decode(&bytes).ok()?;
    Some((UnixMillis(written), UnixMillis(seen)))
}
