//! Lists the segments of a data folder for a command that runs beside the server, which may prune
//! them, set a branch of a copy aside, or replace its log at any time. The command takes no lock,
//! because a reader that waits for its terminal must not delay pruning or a promotion.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use strongroom_core::audit::audit_folder;
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::replacement::{self, Replaced};
use strongroom_core::audit::log::segments;
use strongroom_service_cloudtrail::copies::registry::{Log, Registry};
use strongroom_service_cloudtrail::copies::{LogId, files};

use crate::BoxError;

/// How often the server may overtake a reader. Pruning shortens the log each time.
const ATTEMPTS_MAX: usize = 10_000;
/// A reader waits this often for a replacement to move its segments. After a crash, only the next
/// start moves the rest.
const PAUSES_MAX: usize = 250;
const PAUSE: Duration = Duration::from_millis(20);

/// The numbers and paths of the segments of one log, oldest first.
pub(crate) type Segments = Vec<(u64, PathBuf)>;

/// The other nodes whose logs are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OtherNodes {
    None,
    One(LogId),
    Former,
    All,
}

/// The logs of a data folder at one moment.
#[derive(Clone)]
pub(crate) struct Listing {
    folder: PathBuf,
    others: OtherNodes,
    /// `None` if they cannot be read.
    replacements: Option<Vec<Replaced>>,
    /// Whether the server has replaced its log, and `registry` may lack the earlier one.
    pub(crate) has_unlisted: bool,
    /// The list of logs, which is empty for [`OtherNodes::None`].
    pub(crate) registry: Registry,
    pub(crate) copies: Vec<(Log, Segments)>,
    pub(crate) own: Segments,
}

impl OtherNodes {
    pub(super) fn includes(self, log: &Log) -> bool {
        match self {
            Self::None => false,
            Self::One(id) => log.id == id,
            Self::Former => log.is_detached(),
            Self::All => true,
        }
    }
}

impl Listing {
    /// Passes a listing to `read`, and a new one if the server has replaced its log meanwhile, or if
    /// `read` fails and the listing is outdated. `read` must therefore print nothing.
    pub(crate) fn read<T>(
        data: &Path,
        others: OtherNodes,
        mut read: impl FnMut(&Self) -> Result<T, BoxError>,
    ) -> Result<T, BoxError> {
        for _ in 0..ATTEMPTS_MAX {
            let Some(listing) = Self::take(data, others)? else {
                continue;
            };
            let result = read(&listing);
            let is_overtaken = match &result {
                Ok(_) => listing.is_replaced(),
                Err(_) => listing.is_outdated(),
            };
            if !is_overtaken {
                return result;
            }
        }
        Err("the audit log is being pruned; try again".into())
    }

    /// Returns the segments of the copies of `others`, and then those of the server's own log.
    pub(crate) fn paths(&self, others: OtherNodes) -> Vec<PathBuf> {
        let copies = self.copies.iter().filter(|(log, _)| others.includes(log));
        let listed = copies.flat_map(|(_, listed)| listed).chain(&self.own);
        listed.map(|(_, path)| path.clone()).collect()
    }

    /// Returns whether the server has replaced its log since the listing.
    pub(super) fn is_replaced(&self) -> bool {
        replacement::history(&self.folder).ok() != self.replacements
    }

    /// Returns whether the server has moved or removed a segment since the listing.
    pub(super) fn is_outdated(&self) -> bool {
        let is_gone = |path: &PathBuf| !path.is_symlink() && matches!(path.try_exists(), Ok(false));
        self.is_replaced()
            || self.has_outdated_registry()
            || self.paths(self.others).iter().any(is_gone)
    }

    /// Returns `None` if pruning has interfered.
    fn take(data: &Path, others: OtherNodes) -> Result<Option<Self>, BoxError> {
        let folder = audit_folder(data);
        let replacements = wait_for_replacement(&folder);
        let list_own =
            || segments(&folder).map_err(|error| format!("{}: {error}", folder.display()));
        // A listing during a pruning can lack both the removed segments and the one with the statement.
        let oldest = list_own()?.into_iter().next();
        let own = list_own()?;
        // The server lists a replaced log before it clears this, so reading in this order hides none.
        let has_unlisted = !replacement::pending(&folder).is_ok_and(|it| it.is_empty());
        let registry = match others {
            OtherNodes::None => Registry::default(),
            _ => Registry::read_file(&folder)?,
        };
        let mut copies = Vec::new();
        for log in registry.logs.iter().filter(|log| others.includes(log)) {
            copies.push((log.clone(), of_copy(data, log)?));
        }
        let listing = Self {
            folder,
            others,
            replacements,
            has_unlisted,
            registry,
            copies,
            own,
        };
        let is_consistent =
            listing.own.first() == oldest.as_ref() && !listing.has_outdated_registry();
        Ok(is_consistent.then_some(listing))
    }

    /// The server changes the list of logs before it prunes a copy.
    fn has_outdated_registry(&self) -> bool {
        let starts = |registry: &Registry| {
            let logs = registry.logs.iter().filter(|log| self.others.includes(log));
            Vec::from_iter(logs.map(|log| (log.id, log.first)))
        };
        self.others != OtherNodes::None
            && Registry::read_file(&self.folder)
                .is_ok_and(|present| starts(&present) != starts(&self.registry))
    }
}

/// Returns the segments of the copy of `log`, except those that the server is about to remove.
pub(crate) fn of_copy(data: &Path, log: &Log) -> Result<Segments, BoxError> {
    let folder = copy_folder(&audit_folder(data), &log.id);
    let listed = files::list_kept(&folder, log.first, log.stray.as_ref());
    Ok(listed.map_err(|error| format!("{}: {error}", folder.display()))?)
}

/// Returns the replacements of the log in `folder`, once none of them is moving segments.
fn wait_for_replacement(folder: &Path) -> Option<Vec<Replaced>> {
    for _ in 0..PAUSES_MAX {
        match replacement::history(folder) {
            Err(error) if error.kind() == ErrorKind::ResourceBusy => {}
            history => return history.ok(),
        }
        #[expect(clippy::disallowed_methods, reason = "this command has no runtime")]
        std::thread::sleep(PAUSE);
    }
    None
}

#[cfg(test)]
mod tests;
