//! Reloads files while the server runs, when they change or when an operator sends a signal. If a
//! file is unusable, its previous content remains in use.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::Signal;

use crate::server::expiry::Expiry;
use crate::server::notices::{LoadedFiles, Notices};

/// How often the files are checked for changes.
const LOOK_PAUSE: Duration = Duration::from_secs(3);

/// Reads the files and puts their content into use. An error describes the problem without quoting
/// that content.
pub type Read = Box<dyn FnMut() -> Result<(), String> + Send>;

/// A group of files that are reloaded together, and the function that reads them.
pub struct Renewal {
    files: Vec<PathBuf>,
    read: Read,
    /// The state of the files at the last read, or `None` before the first check.
    seen: Option<Vec<Option<Mark>>>,
    fault: Option<Fault>,
    /// Describes the certificates in use, if the files hold any.
    expiry: Option<Box<dyn Fn() -> Expiry + Send>>,
}

/// The metadata that identifies one version of a file. Symbolic links are followed, so swapping a
/// link, as Kubernetes does, counts as a change.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Mark {
    device: u64,
    inode: u64,
    /// The ctime in seconds and nanoseconds, which every write or rename updates.
    changed: (i64, i64),
}

/// A failure to reload the files.
struct Fault {
    reason: String,
    /// Whether two consecutive checks found the same failure.
    lasts: bool,
}

/// The reason for a check of the files.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CheckReason {
    /// The polling interval has passed.
    Due,
    /// An operator has requested a reload, whether or not the files have changed.
    AskedFor,
}

impl Renewal {
    /// Creates a renewal that reloads `files` with `read`. The caller has already read them once.
    pub fn new(files: Vec<PathBuf>, read: Read) -> Self {
        Self {
            files,
            read,
            seen: None,
            fault: None,
            expiry: None,
        }
    }

    /// Also reports the expiry of the certificates in use.
    #[must_use]
    pub fn with_expiry(self, expiry: impl Fn() -> Expiry + Send + 'static) -> Self {
        let expiry: Box<dyn Fn() -> Expiry + Send> = Box::new(expiry);
        Self {
            expiry: Some(expiry),
            ..self
        }
    }

    /// Reports the expiry of certificates that only a restart renews.
    pub fn at_restart(expiry: Expiry) -> Self {
        Self::new(Vec::new(), Box::new(|| Ok(()))).with_expiry(move || expiry.clone())
    }

    fn look(&mut self, look: CheckReason) {
        let marks: Vec<_> = self.files.iter().map(|path| mark(path)).collect();
        let is_known = self.seen.as_ref() == Some(&marks);
        if is_known && self.fault.is_none() && look == CheckReason::Due {
            return;
        }
        // The first check reloads in case the files changed while the server started, and does not
        // log that reload.
        let is_first = self.seen.is_none();
        // The metadata is taken before the read, so a change during the read causes another read.
        self.seen = Some(marks);
        let before = self.fault.take();
        match (self.read)() {
            Ok(()) if is_first || self.files.is_empty() => {}
            Ok(()) => tracing::info!(files = ?self.files, "files reloaded"),
            Err(reason) => self.fault = Some(Fault::after(before, reason)),
        }
    }

    /// Returns the failure to report. A failure that has been seen only once may be transient, and
    /// is omitted.
    fn told(&self) -> Option<&str> {
        let fault = self.fault.as_ref().filter(|fault| fault.lasts);
        fault.map(|fault| fault.reason.as_str())
    }
}

impl Fault {
    /// Records a failure, and logs it only when the next check finds it again. A single failure may
    /// be transient: a certificate and its key are replaced one after the other, and some tools
    /// overwrite files in place.
    fn after(before: Option<Self>, reason: String) -> Self {
        let Some(before) = before.filter(|before| before.reason == reason) else {
            return Self {
                reason,
                lasts: false,
            };
        };
        if !before.lasts {
            tracing::error!(%reason, "cannot load a changed file, so nothing new from it is in use");
        }
        Self {
            reason,
            lasts: true,
        }
    }
}

/// Checks `renewals` periodically until the server stops. Each signal from `asked` reloads all
/// files.
pub async fn watch_files(
    mut renewals: Vec<Renewal>,
    notices: Arc<Notices>,
    mut asked: Option<Signal>,
) {
    loop {
        let files = loaded_files(&renewals);
        notices.change(|noted| noted.files = files);
        let look = tokio::select! {
            Some(()) = async { asked.as_mut()?.recv().await } => CheckReason::AskedFor,
            () = tokio::time::sleep(LOOK_PAUSE) => CheckReason::Due,
        };
        for renewal in &mut renewals {
            renewal.look(look);
        }
    }
}

/// Returns the state of the files of `renewals`.
pub fn loaded_files(renewals: &[Renewal]) -> LoadedFiles {
    let faults = renewals.iter().filter_map(Renewal::told);
    let expiries = renewals.iter().filter_map(|it| it.expiry.as_ref());
    LoadedFiles {
        not_renewed: faults.map(str::to_owned).collect(),
        certificates: expiries.map(|expiry| expiry()).collect(),
    }
}

/// Returns `None` if the file's metadata cannot be read.
fn mark(path: &Path) -> Option<Mark> {
    let found = fs::metadata(path).ok()?;
    Some(Mark {
        device: found.dev(),
        inode: found.ino(),
        changed: (found.ctime(), found.ctime_nsec()),
    })
}

#[cfg(test)]
mod tests;
