//! Up to when the log has the uses of each running HSM's keys (docs/design/hsm-uses.md).
//!
//! The store has this progress, and every node copies it to a file beside its log, because a search
//! of a data folder cannot read the store. The server locks that file while it is unsealed, so a
//! reader can tell whether further uses will be logged.

use std::fs::{File, TryLockError};
use std::io::{self, BufReader, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::{UnixMillis, durable};

const FILE: &str = "hsm-progress.json";
/// The progress of a running HSM is never older than this, unless its totals are not logged.
pub const PROGRESS_AGE_MAX: Duration = Duration::from_secs(15 * 60);

/// The progress of an HSM whose orderly stop is not recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HsmProgress {
    /// The account of the cluster.
    pub account: String,
    /// The Region of the cluster.
    pub region: String,
    /// The ID of the cluster.
    pub cluster: String,
    /// The ID of the HSM.
    pub hsm: String,
    /// Each use before this Unix time in milliseconds is in the log, or within a logged gap.
    pub complete_until: i64,
    /// Whether later uses are known to wait for longer than usual, or to be lost.
    pub is_behind: bool,
}

/// Keeps the file current. Dropping it tells readers that no further use will be logged.
#[derive(Default)]
pub struct ProgressFile {
    /// The content of the file, and the handle that holds its lock.
    written: Option<(Vec<HsmProgress>, File)>,
}

impl HsmProgress {
    /// Returns whether the uses after `complete_until` count as missing, and not merely as recent.
    pub fn is_stalled(&self, now: UnixMillis) -> bool {
        self.is_behind || now.since(UnixMillis(self.complete_until)) > PROGRESS_AGE_MAX
    }
}

impl ProgressFile {
    /// Returns whether the file already says `progress`. A server without HSMs needs no file.
    pub fn has(&self, folder: &Path, progress: &[HsmProgress]) -> bool {
        match folder.join(FILE).exists() {
            true => self
                .written
                .as_ref()
                .is_some_and(|(written, _)| written == progress),
            false => progress.is_empty(),
        }
    }

    /// Replaces the file in the log's `folder`. It blocks.
    ///
    /// # Errors
    /// If the file cannot be written. The former one is then unlocked, so its HSMs count as behind.
    pub fn write(&mut self, folder: &Path, progress: Vec<HsmProgress>) -> io::Result<()> {
        let (_former, mut handle) = (self.written.take(), None);
        durable::replace_file_with(folder, FILE, |file| {
            file.lock()?;
            handle = Some(file.try_clone()?);
            file.write_all(&serde_json::to_vec(&progress)?)
        })?;
        self.written = handle.map(|handle| (progress, handle));
        Ok(())
    }
}

/// Returns the progress that the log's `folder` has. Without an unsealed server, every HSM is behind.
///
/// # Errors
/// If the file cannot be read.
pub fn read(folder: &Path) -> io::Result<Vec<HsmProgress>> {
    let path = folder.join(FILE);
    loop {
        let file = match File::open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            opened => opened?,
        };
        let is_abandoned = match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => false,
            Err(TryLockError::Error(error)) => return Err(error),
            // The server also unlocks a file that it has replaced.
            Ok(()) if file.metadata()?.ino() != path.metadata()?.ino() => continue,
            Ok(()) => true,
        };
        let mut all: Vec<HsmProgress> = serde_json::from_reader(BufReader::new(file))?;
        for progress in &mut all {
            progress.is_behind |= is_abandoned;
        }
        return Ok(all);
    }
}
