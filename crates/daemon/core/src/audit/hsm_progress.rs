//! The *progress* of each running HSM: the time up to which the uses of its keys are in the audit
//! log (docs/design/hsm-uses.md).
//!
//! The progress is kept in the store. Every node also copies it to a file in its log's folder,
//! because an audit search that reads a data folder directly cannot read the store. The server
//! locks that file while it is unsealed, so a reader can tell whether further uses will be logged.

use std::fs::{File, TryLockError};
use std::io::{self, BufReader, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::{UnixMillis, durable};

const FILE: &str = "hsm-progress.json";
/// The most by which a running HSM's progress normally trails the current time. A greater age means
/// that the uses of its keys are not reaching the log.
pub const PROGRESS_AGE_MAX: Duration = Duration::from_secs(15 * 60);

/// The progress of an HSM that is running, or that has ended without a record of an orderly stop.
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
    /// Each use before this Unix time in milliseconds is in the log, or within a period for which
    /// the log says that uses are missing.
    pub complete_until: i64,
    /// Whether the uses after `complete_until` are known to be lost, or to take longer than usual
    /// to reach the log.
    pub is_behind: bool,
}

/// Writes the progress file and holds its lock. Dropping this value unlocks the file, which tells
/// readers that no further use will be logged.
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
    /// If the file cannot be written. The previous file then remains but is unlocked, so [`read`]
    /// reports all its HSMs as behind.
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

/// Reads the progress file in the log's `folder`. If no unsealed server holds its lock, `is_behind`
/// is set for every HSM.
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
            // The file is unlocked only because the server has just replaced it, so read the new
            // one.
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
