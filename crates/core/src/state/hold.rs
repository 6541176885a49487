//! Whether a restored server is on hold (docs/design/restore.md).
//!
//! A restore cannot write to the sealed store, so it leaves a marker file. The unsealed server
//! replaces the marker with a record, which reaches all nodes and all later backups.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_base::history::HistoryId;
use strongroom_base::{Env, UnixMillis};
use strongroom_store::{Marker, folder_of, replace_file};

use super::State;
use crate::failure::{Cause, Failure};
use crate::storage::records::restores::{JournalRecord, RestoreRecord};
use crate::storage::records::{Millis, Stored};
use crate::storage::repository::Changes;
use crate::threads::sharded::locked;

/// The marker in the data folder. It is empty.
pub const MARKER_FILE: &str = "restore-hold";

#[derive(Default)]
pub(super) struct Hold {
    /// The marker file, until the record has replaced it.
    marker: Mutex<Option<PathBuf>>,
    /// Serializes that replacement.
    storing: tokio::sync::Mutex<()>,
    /// The result of the last successful read.
    was_running: AtomicBool,
}

/// Puts the server of the data folder `data` on hold from its next unsealing.
pub fn mark(data: &Path) -> io::Result<()> {
    replace_file(data, MARKER_FILE, &[])
}

impl State {
    /// Returns whether the server must neither destroy anything nor change another system by
    /// itself. A server that has never been able to read its record is on hold.
    pub fn is_on_hold(&self) -> bool {
        if locked(&self.hold.marker).is_some() || self.records.is_superseded() {
            return true;
        }
        let Ok(start) = self.hold_start() else {
            return !self.hold.was_running.load(Ordering::Relaxed);
        };
        self.hold
            .was_running
            .store(start.is_none(), Ordering::Relaxed);
        start.is_some()
    }

    /// Returns when the recorded hold began, or `None` if there is none.
    pub fn hold_start(&self) -> Result<Option<Millis>, Failure> {
        // The record of a store that still has its marker is that of an earlier restore.
        if locked(&self.hold.marker).is_some() {
            return Ok(None);
        }
        let restore = self.last_restore()?.map(|stored| stored.record);
        let held = restore.filter(|restore| restore.history.is_none());
        Ok(held.map(|restore| restore.time))
    }

    /// Returns when the store was last restored, rolled back or promoted. While that is not recorded,
    /// or the record is unreadable, it returns the present time.
    pub fn restore_time(&self) -> Option<UnixMillis> {
        let is_recorded = locked(&self.hold.marker).is_none();
        match self.last_restore() {
            Ok(restore) if is_recorded => restore.map(|stored| stored.record.time.into()),
            _ => Some(self.env.clock.now()),
        }
    }

    /// Returns the history whose files this server writes when it is not on hold. `None` is that of
    /// a server that was never restored.
    pub fn history(&self) -> Result<Option<HistoryId>, Failure> {
        let restore = self.last_restore()?;
        Ok(restore.and_then(|stored| stored.record.history.map(HistoryId)))
    }

    /// Replaces the marker file, if there is one, with a record. `put_event` adds its audit record.
    pub async fn store_hold(
        &self,
        put_event: fn(&Env, Changes) -> Result<Changes, Failure>,
    ) -> Result<(), Failure> {
        let _storing = self.hold.storing.lock().await;
        let Some(marker) = locked(&self.hold.marker).clone() else {
            return Ok(());
        };
        let (expect, last) = self
            .records
            .read_replaceable::<RestoreRecord>(&RestoreRecord::name())?;
        let record = RestoreRecord {
            time: self.env.clock.now().into(),
            history: None,
            previous: last.and_then(|last| last.history.or(last.previous)),
        };
        let changes = self.records.setting_marker(Marker::Restored)?;
        let changes = changes.put(RestoreRecord::name(), expect, &record);
        // The next history has a journal of its own.
        let (expect, journal) = self
            .records
            .read_replaceable::<JournalRecord>(&JournalRecord::name())?;
        let journal = JournalRecord {
            replaced: journal.and_then(|journal| journal.replaced),
            ..JournalRecord::default()
        };
        let changes = changes.put(JournalRecord::name(), expect, &journal);
        let changes = put_event(&self.env, changes)?;
        self.records.commit(changes).await?;
        remove_durably(&marker).map_err(|error| Cause::File(MARKER_FILE, error.kind()))?;
        *locked(&self.hold.marker) = None;
        Ok(())
    }

    /// Puts the server on hold unless the file `marker` is known to be absent.
    pub(crate) fn check_hold_marker(&self, marker: PathBuf) {
        *locked(&self.hold.marker) = marker.try_exists().unwrap_or(true).then_some(marker);
    }

    fn last_restore(&self) -> Result<Option<Stored<RestoreRecord>>, Failure> {
        self.records.read(&RestoreRecord::name())
    }
}

fn remove_durably(file: &Path) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => File::open(folder_of(file))?.sync_all(),
    }
}
