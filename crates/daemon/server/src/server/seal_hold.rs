//! The seal hold, which blocks auto-unseal until a person unseals. It takes effect in memory
//! without waiting for a disk, and a file carries it across restarts. That file belongs to one
//! machine: backups, the journal and other nodes never get it. After the line with the cause, the
//! file lists the tamper alarms that the audit log does not have yet.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwapOption;
use serde::{Deserialize, Serialize};
use strongroom_audit::record::NOT_DESTROYED;
use strongroom_store::{read_file, replace_file};

use super::erasure::is_link;

/// The hold is in effect while this file exists, whatever it contains.
const FILE: &str = "seal.hold";
/// A spare file that is renamed to [`FILE`] when a hold begins. It reserves an inode and a block,
/// so that an alarm can be stored on a full disk.
const SPARE_FILE: &str = "seal.free";
const FILE_BYTES_MAX: u64 = 65_536;
const OPERATOR: &str = "operator";
const ALARM_PREFIX: &str = "alarm ";
const UNAUDITED_PREFIX: &str = "unaudited ";

/// The cause of a hold.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Operator,
    /// A tamper alarm, with a description that names the sensor and the time.
    Alarm(String),
    /// The file is empty or unreadable.
    Unknown,
}

/// The details of a `TamperAlarm` audit record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Alarm {
    pub(super) sensor: String,
    pub(super) time: String,
    /// What happened to the slots' key files.
    pub(super) slot_keys: String,
}

/// The hold of one data folder.
pub(super) struct SealHold {
    data: PathBuf,
    cause: ArcSwapOption<Cause>,
    unaudited: Mutex<Vec<Alarm>>,
    file_lock: Mutex<()>,
}

impl Cause {
    pub(super) fn text(&self) -> &str {
        match self {
            Self::Operator => "an operator sealed it",
            Self::Alarm(text) => text,
            Self::Unknown => "the data folder has the file seal.hold",
        }
    }

    /// Returns the explanation for `strongroom status`.
    pub(super) fn notice(&self) -> String {
        format!(
            "{}; auto-unseal is blocked until you run `strongroom unseal` with a passphrase or shares",
            self.text()
        )
    }

    fn parse(bytes: &[u8]) -> Self {
        let text = String::from_utf8_lossy(bytes);
        let line = text.split(char::is_control).next().unwrap_or_default();
        match line.strip_prefix(ALARM_PREFIX) {
            Some(text) => Self::Alarm(text.to_owned()),
            None if line == OPERATOR => Self::Operator,
            None => Self::Unknown,
        }
    }

    fn line(&self) -> String {
        match self {
            Self::Operator => format!("{OPERATOR}\n"),
            Self::Alarm(text) => format!("{ALARM_PREFIX}{text}\n"),
            Self::Unknown => "\n".to_owned(),
        }
    }
}

impl SealHold {
    pub(super) fn load(data: &Path) -> Self {
        let content = match read_file(&data.join(FILE), FILE_BYTES_MAX) {
            Ok(content) => content,
            Err(error) => {
                tracing::warn!(%error, "cannot read {FILE}; auto-unseal is blocked");
                Some(Vec::new())
            }
        };
        let cause = content.as_deref().map(Cause::parse);
        let unaudited = String::from_utf8_lossy(&content.unwrap_or_default())
            .lines()
            .filter_map(|line| serde_json::from_str(line.strip_prefix(UNAUDITED_PREFIX)?).ok())
            .collect();
        Self {
            data: data.to_owned(),
            cause: ArcSwapOption::new(cause.map(Arc::new)),
            unaudited: Mutex::new(unaudited),
            file_lock: Mutex::default(),
        }
    }

    pub(super) fn cause(&self) -> Option<Arc<Cause>> {
        self.cause.load_full()
    }

    /// Begins a hold in memory. The description of an earlier alarm is kept.
    pub(super) fn begin(&self, cause: Cause) {
        let cause = Arc::new(cause);
        self.cause.rcu(|current| match current.as_deref() {
            // Keep the text, but in a new allocation. `end` compares pointers, so an unsealing that
            // is already under way does not end this hold.
            Some(Cause::Alarm(text)) => Some(Arc::new(Cause::Alarm(text.clone()))),
            _ => Some(Arc::clone(&cause)),
        });
    }

    /// Ends the hold `seen` in memory. Returns `false` if another has begun since.
    pub(super) fn end(&self, seen: &Option<Arc<Cause>>) -> bool {
        let previous = self.cause.compare_and_swap(seen, None);
        previous.as_ref().map(Arc::as_ptr) == seen.as_ref().map(Arc::as_ptr)
    }

    /// Queues an alarm for the audit log, unless it repeats one that is still queued.
    pub(super) fn add_unaudited(&self, alarm: Alarm) {
        let mut unaudited = self.unaudited();
        // If an earlier alarm of this sensor failed to destroy the key files, the new alarm is a
        // repeat even though its outcome differs. A file that could not be overwritten was still
        // removed, so the second attempt finds nothing and seems to succeed.
        let is_repeat = unaudited.iter().any(|earlier| {
            earlier.sensor == alarm.sensor
                && (earlier.slot_keys == alarm.slot_keys
                    || earlier.slot_keys.starts_with(NOT_DESTROYED))
        });
        if !is_repeat {
            unaudited.push(alarm);
        }
    }

    pub(super) fn first_unaudited(&self) -> Option<Alarm> {
        self.unaudited().first().cloned()
    }

    pub(super) fn mark_audited(&self, alarm: &Alarm) {
        self.unaudited().retain(|queued| queued != alarm);
    }

    fn unaudited(&self) -> MutexGuard<'_, Vec<Alarm>> {
        self.unaudited
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes the file agree with the hold in memory. Without a hold, reserves the disk space for a
    /// later hold.
    pub(super) fn store(&self) -> io::Result<()> {
        let _guard = self
            .file_lock
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let (path, spare) = (self.data.join(FILE), self.data.join(SPARE_FILE));
        match self.cause() {
            Some(cause) => {
                rename_if_present(&spare, &path)?;
                let mut text = cause.line();
                for alarm in self.unaudited().iter() {
                    text.extend([
                        UNAUDITED_PREFIX,
                        serde_json::to_string(alarm)?.as_str(),
                        "\n",
                    ]);
                }
                let explained = if is_link(&path) {
                    replace_file(&self.data, FILE, text.as_bytes())
                } else {
                    let mut file = OpenOptions::new()
                        .write(true)
                        .create(true)
                        .truncate(false)
                        .mode(0o600)
                        .open(path)?;
                    file.write_all(text.as_bytes())
                        .and_then(|()| file.set_len(text.len() as u64))
                        .and_then(|()| file.sync_all())
                };
                if let Err(error) = explained {
                    tracing::warn!(%error, "cannot write the cause of the block to {FILE}");
                }
            }
            None => {
                rename_if_present(&path, &spare)?;
                if !spare.try_exists()? {
                    replace_file(&self.data, SPARE_FILE, b"\n")?;
                }
            }
        }
        File::open(&self.data)?.sync_all()
    }
}

fn rename_if_present(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        renamed => renamed,
    }
}

#[cfg(test)]
mod tests;
