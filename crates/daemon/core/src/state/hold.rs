//! Whether a restored server is on hold: it then destroys nothing and runs no schedules until an
//! operator resumes it (docs/design/restore.md).
//!
//! A restore cannot write to the encrypted store, so it leaves a marker file. Once the server is
//! unsealed, it replaces the marker with a `RestoreRecord`, which reaches all nodes and all later
//! backups.

use std::io;
use std::path::{Path, PathBuf};

use strongroom_base::history::HistoryId;
use strongroom_base::{Env, UnixMillis};
use strongroom_store::{Marker, folder_of, read_file, remove_file, replace_file};

use super::State;
use crate::failure::{Cause, Failure};
use crate::storage::records::restores::{HoldCause, HoldRequest, RestoreRecord};
use crate::storage::records::{Millis, Stored};
use crate::storage::repository::Changes;
use crate::threads::sharded::locked;

/// The marker in the data folder. It is empty, or holds an optional [`HoldCause`].
pub const MARKER_FILE: &str = "restore-hold";
const MARKER_BYTES_MAX: u64 = 64;

/// Adds the audit record of a hold to its commit.
type PutEvent = fn(&Env, Changes) -> Result<Changes, Failure>;

/// Creates the marker in the data folder `data`, unless one exists. The server is then on hold from
/// its next unsealing.
pub fn mark(data: &Path) -> io::Result<()> {
    match data.join(MARKER_FILE).try_exists()? {
        true => Ok(()),
        false => replace_file(data, MARKER_FILE, &[]),
    }
}

/// As [`mark`], but replaces any marker, and begins a new hold with `cause`. The restore of a
/// backup passes no cause.
pub fn mark_as(data: &Path, cause: impl Into<Option<HoldCause>>) -> io::Result<()> {
    let bytes = minicbor::to_vec(cause.into()).map_err(|_| io::ErrorKind::InvalidData)?;
    replace_file(data, MARKER_FILE, &bytes)
}

/// Returns the request in the file `marker`, or `None` if the file is known to be absent.
pub fn read_marker(marker: &Path) -> Option<HoldRequest> {
    // An operator may have created the marker by hand, with any content and owner. A marker that
    // cannot be read or decoded therefore still requests a hold.
    let content = read_file(marker, MARKER_BYTES_MAX).unwrap_or(Some(Vec::new()))?;
    Some(minicbor::decode(&content).map_or(HoldRequest::Stay, HoldRequest::Begin))
}

impl State {
    /// Returns when the recorded hold began, or `None` if there is none.
    pub fn hold_start(&self) -> Result<Option<Millis>, Failure> {
        // While the marker exists, the present hold is not recorded yet. Any record belongs to an
        // earlier restore.
        if locked(&self.records.gate.marker).is_some() {
            return Ok(None);
        }
        let restore = self.last_restore()?.map(|stored| stored.record);
        let held = restore.filter(|restore| restore.history.is_none());
        Ok(held.map(|restore| restore.time))
    }

    /// Returns when the store was last restored, rolled back or promoted, or `None` if it never
    /// was. Returns the present time while the marker has not been replaced with a record, or if
    /// the record is unreadable.
    pub fn restore_time(&self) -> Option<UnixMillis> {
        let is_recorded = locked(&self.records.gate.marker).is_none();
        match self.last_restore() {
            Ok(restore) if is_recorded => restore.map(|stored| stored.record.time.into()),
            _ => Some(self.env.clock.now()),
        }
    }

    /// Returns the ID of the history, the series of backups and journal files, that this server
    /// writes when it is not on hold.
    ///
    /// `None` stands for the first history, which a server has until it is restored.
    pub fn history(&self) -> Result<Option<HistoryId>, Failure> {
        let restore = self.last_restore()?;
        Ok(restore.and_then(|stored| stored.record.history.map(HistoryId)))
    }

    /// Replaces the marker file, if there is one, with a `RestoreRecord`. `put_event` adds the
    /// audit record of the hold to the commit.
    pub async fn store_hold(&self, put_event: PutEvent) -> Result<(), Failure> {
        let _storing = self.storing_hold.lock().await;
        let Some((marker, request)) = locked(&self.records.gate.marker).clone() else {
            // Another node may have begun a hold. Reading the hold refreshes this node's cached
            // state.
            self.records.hold();
            return Ok(());
        };
        self.commit_hold(request, put_event).await?;
        remove_file(folder_of(&marker), MARKER_FILE)
            .map_err(|error| Cause::File(MARKER_FILE, error.kind()))?;
        *locked(&self.records.gate.marker) = None;
        Ok(())
    }

    /// Puts the running server, or its whole cluster, on hold.
    pub async fn begin_hold(&self, cause: HoldCause, put_event: PutEvent) -> Result<(), Failure> {
        let _storing = self.storing_hold.lock().await;
        self.commit_hold(HoldRequest::Begin(Some(cause)), put_event)
            .await
    }

    /// Puts the server on hold unless the file `marker` is known to be absent.
    pub(crate) fn check_hold_marker(&self, marker: PathBuf) {
        *locked(&self.records.gate.marker) = read_marker(&marker).map(|request| (marker, request));
        self.records.hold();
    }

    async fn commit_hold(&self, request: HoldRequest, put_event: PutEvent) -> Result<(), Failure> {
        let (expect, last) = self
            .records
            .read_replaceable::<RestoreRecord>(&RestoreRecord::name())?;
        let record = RestoreRecord {
            time: self.env.clock.now().into(),
            history: None,
            previous: last.and_then(|last| last.history.or(last.previous)),
            cause: request.cause(last.as_ref()),
        };
        let changes = self.records.setting_marker(Marker::Restored)?;
        let changes = changes.put(RestoreRecord::name(), expect, &record);
        let changes = put_event(&self.env, changes)?.using_reserve();
        // `ended` says that a standby was promoted in place of this server, which stopped this
        // server's journal. That no longer applies, because the server begins a new journal when
        // the hold ends.
        self.records
            .commit_with_journal_record(changes, |journal| journal.ended = None)
            .await
    }

    fn last_restore(&self) -> Result<Option<Stored<RestoreRecord>>, Failure> {
        self.records.read(&RestoreRecord::name())
    }
}
