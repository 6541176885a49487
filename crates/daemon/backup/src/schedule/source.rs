//! Writes the backup of a running server to a file, without filling the disk of its data folder.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::unsealed::Core;
use strongroom_store::Kind;

use crate::disk::Disk;
use crate::link::SnapshotRequest;
use crate::making::{Backup, LogChoice, NotMade};

/// The name that a spool file has in the data folder until it is open.
const SPOOL_FILE: &str = "backup.spool";

/// The source of a backup that a server makes by itself.
pub struct Source {
    pub(super) data: PathBuf,
    pub(super) kind: Kind,
    pub(super) made: UnixMillis,
    /// The journal, with the history that the backup is named after.
    pub(super) journal: Option<(Arc<SnapshotRequest>, Option<HistoryId>)>,
}

impl Source {
    /// Describes a backup of the data folder `data` that belongs to no journal.
    pub fn unlinked(core: &Core, data: PathBuf) -> Self {
        Self {
            data,
            kind: folder_kind(core),
            made: core.env.clock.now(),
            journal: None,
        }
    }

    /// Writes the backup to `out`, without the audit log.
    pub fn write(&self, out: &mut File) -> Result<(), NotMade> {
        let disk = Disk::of(&self.data).map_err(|error| self.unusable(error))?;
        let is_on_data_disk = disk.holds(out).map_err(NotMade::Write)?;
        let journal = self
            .journal
            .as_ref()
            .map(|(journal, history)| (&**journal, *history));
        // The target has the audit log in its archive.
        let backup = Backup::begin_as(&self.data, self.kind, self.made, journal)?
            .with_log(LogChoice::Omitted);
        let has_room = |bytes| disk.has_room(bytes).map_err(|error| self.unusable(error));
        if is_on_data_disk && !has_room(backup.length())? {
            return Err(NotMade::NoRoom);
        }
        // The server's write-ahead log grows while the store is read, so reading does not wait for
        // another disk, unless the data folder has no room for a copy.
        let beside = if !is_on_data_disk && has_room(backup.store_length())? {
            let mut spool = self.spool()?;
            let beside = backup.write_store(&mut spool, &mut |_| {})?;
            spool.rewind().map_err(|error| self.unusable(error))?;
            io::copy(&mut spool, out).map_err(NotMade::Write)?;
            beside
        } else {
            backup.write_store(out, &mut |_| {})?
        };
        beside.write(out, &mut |_| {}).map(drop)
    }

    /// Returns an empty file without a name in the data folder, of which a kill leaves nothing.
    pub(super) fn spool(&self) -> Result<File, NotMade> {
        let path = self.data.join(SPOOL_FILE);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        let opened = options.mode(0o600).open(&path);
        let unnamed = opened.and_then(|file| fs::remove_file(&path).map(|()| file));
        unnamed.map_err(|error| self.unusable(error))
    }

    fn unusable(&self, error: io::Error) -> NotMade {
        NotMade::File(self.data.clone(), error)
    }
}

/// Returns the kind of the data folder of `core`.
pub(super) fn folder_kind(core: &Core) -> Kind {
    match core.hooks() {
        Some(_) => Kind::Dev,
        None => Kind::Server,
    }
}
