//! Records in a former target that its journal continues elsewhere, because it would look complete.
//!
//! The entry concerns only a reader that stops at the file that it names, so a journal that is
//! continued needs no clean-up.

use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::archive::Archive;
use super::fault::Fault;
use super::live::{LiveRecord, Move};
use crate::Backups;
use crate::identity::Provenance;
use crate::schedule::folder::FolderTarget;
use crate::schedule::target::Target;

/// How long the former target may delay the use of the new one.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(2);
const UNMARKED: &str =
    "cannot mark the former backup target as outdated; restore only from the current one";
/// More than the longest path or bucket address.
const MARK_BYTES_MAX: u64 = 8192;

impl Backups {
    /// Records that the history of `archive` has left the target `former`, if that can be reached.
    pub(crate) async fn leave(&self, archive: &Archive, former: &str) {
        let Some(left) = in_former_target(archive, former) else {
            if former != archive.target.to_string() {
                tracing::warn!(former, "{UNMARKED}");
            }
            return;
        };
        let (current, target) = (archive.target.clone(), archive.target.to_string());
        let is_same_folder = move |left: &Archive| {
            let identity = |target: &dyn Target| {
                let found = target.folder()?.metadata().ok()?;
                Some((found.dev(), found.ino()))
            };
            let former = identity(&*left.target);
            Ok(former.is_some() && former == identity(&*current))
        };
        let recording = async {
            match left.run(is_same_folder).await? {
                true => Ok(()),
                false => {
                    let may_be_copy = self.provenance() >= Provenance::Moved;
                    self.record_move(&left, target, may_be_copy).await
                }
            }
        };
        if let Err(fault) = left.unless_stalled(WAIT_MAX, recording).await {
            tracing::warn!(%fault, former, "{UNMARKED}");
        }
    }

    /// Records that the history of `left`, if it has files, goes on in `target`.
    pub(crate) async fn record_move(
        &self,
        left: &Archive,
        target: String,
        may_be_copy: bool,
    ) -> Result<(), Fault> {
        let find_last = |left: &Archive| Ok(left.numbers(1)?.pop());
        let Some(last) = left.run(find_last).await? else {
            return Ok(());
        };
        let mut record = self.sound_record(left).await?.unwrap_or(LiveRecord {
            live: left.id(),
            ..LiveRecord::default()
        });
        let entry = Move {
            history: left.id(),
            last,
            target,
            may_be_copy,
        };
        if record.moves.contains(&entry) {
            return Ok(());
        }
        record.moves.retain(|known| known.history != left.id());
        record.moves.push(entry);
        self.write_record(left, record).await
    }
}

/// Returns the same history in the target `former`, unless that is the present one or in another store.
pub(crate) fn in_former_target(archive: &Archive, former: &str) -> Option<Archive> {
    let target: Arc<dyn Target> = match Path::new(former).is_absolute() {
        true => Arc::new(FolderTarget::new(former.into())),
        false => archive.target.in_same_store(former)?,
    };
    (former != archive.target.to_string()).then(|| Archive::new(&target, archive.series))
}

/// Returns the target to which the server changed after file `number`, as printable text.
pub(crate) fn new_target(archive: &Archive, number: u64) -> Result<Option<String>, Fault> {
    Ok(find(archive, number)?.map(|entry| entry.target))
}

/// As [`new_target`], with the rest of the entry.
pub(crate) fn find(archive: &Archive, last: u64) -> Result<Option<Move>, Fault> {
    let record = LiveRecord::read_if_sound(archive, None)?.unwrap_or_default();
    let (mut moves, history) = (record.moves.into_iter(), archive.id());
    let entry = match read_mark(archive, last).map_err(Fault::Target)? {
        Some(target) => Some(Move {
            history,
            last,
            target,
            may_be_copy: false,
        }),
        None => moves.find(|entry| (entry.history, entry.last) == (history, last)),
    };
    Ok(entry.map(|entry| Move {
        target: entry.target.replace(char::is_control, "?"),
        ..entry
    }))
}

/// An older journal has a mark in its folder instead.
fn read_mark(archive: &Archive, number: u64) -> std::io::Result<Option<String>> {
    let marks = format!("{}/moved", archive.name);
    let Some(mark) = archive.target.journals().read(&marks, number)? else {
        return Ok(None);
    };
    let mut address = Vec::new();
    mark.take(MARK_BYTES_MAX).read_to_end(&mut address)?;
    Ok(Some(String::from_utf8_lossy(&address).into_owned()))
}
