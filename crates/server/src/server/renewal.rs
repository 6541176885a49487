//! Files that are read again while the server runs: when they change, and when operators say so. What cannot be used leaves in
//! force what was read before.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::Signal;

use crate::server::expiry::Expiry;
use crate::server::notices::{LoadedFiles, Notices};

/// How often the files are looked at.
const LOOK_PAUSE: Duration = Duration::from_secs(3);

/// Reads files and has what they hold be in force. The error says what is wrong, and nothing of what is in them.
pub type Read = Box<dyn FnMut() -> Result<(), String> + Send>;

/// Files that belong together, and what reads them.
pub struct Renewal {
    files: Vec<PathBuf>,
    read: Read,
    /// What the files were when they were read last; nothing before the first look.
    seen: Option<Vec<Option<Mark>>>,
    fault: Option<Fault>,
    /// Describes the certificates that are in force, if the files hold any.
    expiry: Option<Box<dyn Fn() -> Expiry + Send>>,
}

/// What tells a file from the one before. Links are followed: exchanging one changes this too, as Kubernetes does it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Mark {
    device: u64,
    inode: u64,
    /// In seconds and nanoseconds; whoever writes or moves a file cannot help changing it.
    changed: (i64, i64),
}

/// What is wrong with the files.
struct Fault {
    reason: String,
    /// Whether it was so at two looks in a row.
    lasts: bool,
}

/// Why the files are looked at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    /// It is time.
    Due,
    /// An operator wants them read, whether they changed or not.
    AskedFor,
}

impl Renewal {
    /// `files` that `read` reads. They were read once already.
    pub fn new(files: Vec<PathBuf>, read: Read) -> Self {
        Self {
            files,
            read,
            seen: None,
            fault: None,
            expiry: None,
        }
    }

    /// Has the expiry of the certificates in force reported.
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

    fn look(&mut self, look: Look) {
        let marks: Vec<_> = self.files.iter().map(|path| mark(path)).collect();
        let is_known = self.seen.as_ref() == Some(&marks);
        if is_known && self.fault.is_none() && look == Look::Due {
            return;
        }
        // The first look finds what changed while the server started, mostly nothing.
        let is_first = self.seen.is_none();
        // From before they are read: what changes meanwhile is read once more.
        self.seen = Some(marks);
        let before = self.fault.take();
        match (self.read)() {
            Ok(()) if is_first || self.files.is_empty() => {}
            Ok(()) => tracing::info!(files = ?self.files, "files reloaded"),
            Err(reason) => self.fault = Some(Fault::after(before, reason)),
        }
    }

    /// What is wrong with the files, unless it may pass with the next of them that is replaced.
    fn told(&self) -> Option<&str> {
        let fault = self.fault.as_ref().filter(|fault| fault.lasts);
        fault.map(|fault| fault.reason.as_str())
    }
}

impl Fault {
    /// Certificate and key are replaced one after the other, and some copy files in place: whatever is wrong is told only when the
    /// next look finds it again.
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

/// Looks after `renewals` until the server ends. Whatever `asked` tells of has all files read again.
pub async fn keep_up(mut renewals: Vec<Renewal>, notices: Arc<Notices>, mut asked: Option<Signal>) {
    loop {
        let files = loaded_files(&renewals);
        notices.change(|noted| noted.files = files);
        let look = tokio::select! {
            Some(()) = async { asked.as_mut()?.recv().await } => Look::AskedFor,
            () = tokio::time::sleep(LOOK_PAUSE) => Look::Due,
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

/// Nothing for a file that cannot be looked at.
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
