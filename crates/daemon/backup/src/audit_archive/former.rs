//! Remembers the former targets of a server, which have the only copies of the segments that it
//! evicted before its target changed. It never writes to them.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_core::audit::log::content::SegmentId;
use strongroom_core::threads::sharded::locked;
use strongroom_store::{read_file, replace_file};
use tokio::sync::Semaphore;

use super::piece::Piece;
use super::{AuditArchive, FETCHES_MAX, LogId};
use crate::schedule::{FolderTarget, Target};

/// In the data folder. It holds the [`Targets`].
const TARGETS_FILE: &str = "audit-targets";
const TARGETS_FILE_BYTES_MAX: u64 = 1 << 20;
const TARGETS_MAX: usize = 8;

/// The present and former targets of a server.
#[derive(Default, PartialEq, Eq, Encode, Decode)]
struct Targets {
    /// The present one comes first.
    #[n(0)]
    addresses: Vec<String>,
    /// Whether the present one had all evicted segments when it was last checked.
    #[n(1)]
    is_complete: bool,
}

/// The former archives that answer, each with its pieces of one log.
pub(super) struct FormerCopies(Vec<(AuditArchive, Vec<Piece>)>);

impl AuditArchive {
    /// Notes its target in the data folder, and learns the former ones from there.
    pub(super) fn with_former_targets(mut self) -> Self {
        let (_, targets) = self.targets();
        if let Err(error) = self.note_completeness(targets.is_complete) {
            tracing::warn!(%error, "cannot note the backup target in the data folder");
        }
        let former = targets.addresses.iter().skip(1);
        self.former = former.filter_map(|address| self.at(address)).collect();
        self
    }

    /// Returns what [`Self::note_completeness`] last noted since the target became the present one.
    pub fn was_complete(&self) -> bool {
        let (_, targets) = self.targets();
        targets.is_complete
    }

    /// Notes in the data folder whether it has all evicted segments, for the next start.
    pub fn note_completeness(&self, is_complete: bool) -> io::Result<()> {
        let (noted, mut targets) = self.targets();
        targets.is_complete = is_complete;
        if targets != noted {
            let bytes = minicbor::to_vec(targets).map_err(|_| ErrorKind::InvalidData)?;
            replace_file(&self.data, TARGETS_FILE, &bytes)?;
        }
        if is_complete {
            locked(&self.verified).clear();
        }
        Ok(())
    }

    /// Makes the next comparison read all copies back, because one of them is damaged.
    pub(super) fn ask_for_read_back(&self) {
        locked(&self.verified).clear();
        if let Err(error) = self.note_completeness(false) {
            tracing::warn!(%error, "cannot note the backup target in the data folder");
        }
    }

    /// Returns what an operator can do while it lacks evicted segments.
    pub fn remedy_for_evicted(&self) -> String {
        let by_hand = format!(
            "copy the contents of the folder {} from the former target, or from a copy of it, into {}",
            self.name,
            self.address()
        );
        let remedy = match self.former.first() {
            Some(former) => format!(
                "keep {} readable until the server has copied its segments; if you cannot, {by_hand}",
                former.address()
            ),
            None => by_hand,
        };
        format!(
            "{remedy}; if they are lost for good, first mount every present and former target, and then run `strongroom audit accept-gaps --lost-segments`"
        )
    }

    /// Returns its address and those in the former targets that it can address, for messages.
    pub fn addresses(&self) -> String {
        let archives = [self].into_iter().chain(self.former.iter());
        Vec::from_iter(archives.map(Self::address)).join(", ")
    }

    /// Returns the targets as the data folder has them, and as they are now.
    fn targets(&self) -> (Targets, Targets) {
        let stored = read_file(&self.data.join(TARGETS_FILE), TARGETS_FILE_BYTES_MAX);
        let noted: Targets = stored
            .ok()
            .flatten()
            .and_then(|bytes| minicbor::decode(&bytes).ok())
            .unwrap_or_default();
        let present = self.target.to_string();
        let former = noted.addresses.iter().filter(|it| **it != present);
        let addresses = [&present].into_iter().chain(former).take(TARGETS_MAX);
        let targets = Targets {
            addresses: addresses.cloned().collect(),
            is_complete: noted.is_complete && noted.addresses.first() == Some(&present),
        };
        (noted, targets)
    }

    /// Returns the same archive in the target `address`, unless that needs other credentials.
    fn at(&self, address: &str) -> Option<Self> {
        let target: Arc<dyn Target> = match Path::new(address).is_absolute() {
            true => Arc::new(FolderTarget::new(address.into())),
            false => self.target.in_same_store(address)?,
        };
        Some(Self {
            target,
            // A former target that hangs must not take the turns of the present one.
            fetches: Arc::new(Semaphore::new(FETCHES_MAX)),
            ..self.clone()
        })
    }
}

impl FormerCopies {
    /// Lists `log` in the former targets of `archive`. It blocks for a limited time.
    pub(super) fn of(archive: &AuditArchive, log: LogId) -> Self {
        let list = |former: &AuditArchive| {
            let pieces = former.in_time(move |former| former.pieces(log));
            let pieces = pieces.inspect_err(|error| note_failure(former, error));
            Some((former.clone(), pieces.ok()?))
        };
        Self(archive.former.iter().filter_map(list).collect())
    }

    /// As [`Self::of`], but it fails if a former target that exists cannot be listed.
    pub(super) fn of_all(archive: &AuditArchive, log: LogId) -> io::Result<Self> {
        let mut listings = Vec::new();
        for former in archive.former.iter() {
            match former.in_time(move |former| former.pieces(log)) {
                Ok(pieces) => listings.push((former.clone(), pieces)),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => {
                    let address = former.address();
                    let cause = format!(
                        "the former target {address} cannot be listed ({error}); if it is gone for \
                         good, delete the file {TARGETS_FILE} in the data folder, and restart"
                    );
                    return Err(io::Error::new(error.kind(), cause));
                }
            }
        }
        Ok(Self(listings))
    }

    /// Returns whether one of them lists `segment`.
    pub(super) fn has(&self, segment: SegmentId) -> bool {
        let piece = Piece::of_segment(segment);
        let mut listings = self.0.iter();
        listings.any(|(_, pieces)| pieces.binary_search(&piece).is_ok())
    }

    /// Returns an intact copy of `segment`. It blocks for a limited time.
    pub(super) fn read(&mut self, segment: SegmentId) -> Option<Vec<u8>> {
        let piece = Piece::of_segment(segment);
        for (former, pieces) in &mut self.0 {
            if pieces.binary_search(&piece).is_err() {
                continue;
            }
            match former.copy_of(segment) {
                Ok(stored) => return Some(stored),
                Err(error) => {
                    note_failure(former, &error);
                    // Waiting for each segment would delay the newest records.
                    if error.kind() == ErrorKind::TimedOut || former.target.is_transient(&error) {
                        pieces.clear();
                    }
                }
            }
        }
        None
    }
}

/// The segment stays missing, which has a condition.
fn note_failure(former: &AuditArchive, error: &io::Error) {
    tracing::debug!(%error, archive = %former.address(), "cannot read a former backup target");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_targets_have_fixed_bytes() {
        let targets = Targets {
            addresses: vec!["/b".to_owned(), "/a".to_owned()],
            is_complete: true,
        };
        assert_eq!(
            minicbor::to_vec(targets).unwrap(),
            b"\x82\x82\x62/b\x62/a\xf5"
        );
    }
}
