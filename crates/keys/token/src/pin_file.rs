//! The program's own PIN, and the record that limits attempts with a PIN that may be wrong.
//!
//! The record is one file, which a successful login deletes. After a rejection it holds a salted
//! hash of the PIN, because systemd writes a credential anew at each start. Otherwise it holds a
//! [`Backoff`], and nothing derived from the PIN, which may be the right one.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Env, FileFault, Secret, saved};
use strongroom_crypto::digest::sha256;
use strongroom_token_api::protocol::PIN_BYTES_MAX;
use strongroom_token_api::refusal::{Code, Refusal};

use crate::backoff::Backoff;
use crate::{BoxError, lock};

const RECORD_NAME: &str = "last-login";
/// The first byte of the record of a rejection.
const REJECTED: u8 = 1;
const SALT_BYTES: usize = 16;
const RECORD_BYTES_MAX: u64 = 64;
/// The permission bits of users who are neither the owner nor in the group.
const OTHERS: u32 = 0o007;

pub(crate) struct PinFile {
    path: PathBuf,
    record: PathBuf,
    /// The state folder, locked against other instances.
    folder: File,
    pause_minutes_max: u32,
    /// A record that could not be written.
    unsaved: Mutex<Option<Vec<u8>>>,
}

/// A PIN that the token has not rejected.
pub(crate) struct Candidate<'f> {
    file: &'f PinFile,
    pin: Secret<String>,
    backoff: Backoff,
}

impl PinFile {
    pub(crate) fn open(
        path: PathBuf,
        state: &Path,
        pause_minutes_max: u32,
    ) -> Result<Self, BoxError> {
        let unusable = |error: io::Error| {
            format!(
                "cannot use the folder {state:?}: {error}; create it, or pass another to --state"
            )
        };
        let folder = File::open(state.join(".")).map_err(unusable)?;
        folder.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                format!("another strongroom-token uses {state:?}; give each its own --state")
            }
            TryLockError::Error(error) => unusable(error),
        })?;
        Ok(Self {
            path,
            record: state.join(RECORD_NAME),
            folder,
            pause_minutes_max,
            unsaved: Mutex::default(),
        })
    }

    /// Reads the PIN, and refuses it if the token has rejected it or a delay is running.
    pub(crate) fn candidate(&self) -> Result<Candidate<'_>, Refusal> {
        let pin = self.read_pin();
        let pin = pin.map_err(|fault| Code::PinFileUnusable.because(fault))?;
        let record = self.current_record()?;
        if let Some(record) = &record
            && let Some(salt) = record.get(1..=SALT_BYTES)
            && *record == rejection(salt, &pin)
        {
            return Err(Code::PinFileRejected.into());
        }
        let mut backoff = record.as_deref().map(Backoff::decode).unwrap_or_default();
        let now = SystemClock.now();
        if backoff.follow_clock(now) {
            self.save(backoff.encode());
        }
        if backoff.is_waiting(now, self.pause_minutes_max) {
            return Err(backoff.refusal("a login failed", self.pause_minutes_max));
        }
        Ok(Candidate {
            file: self,
            pin,
            backoff,
        })
    }

    /// Ends a running delay, and returns whether there was one. A rejection stays.
    pub(crate) fn end_pause(&self) -> Result<bool, Refusal> {
        let backoff = self
            .current_record()?
            .as_deref()
            .map(Backoff::decode)
            .unwrap_or_default();
        let is_waiting = backoff.is_waiting(SystemClock.now(), self.pause_minutes_max);
        if is_waiting {
            self.save(backoff.elapsed().encode());
        }
        Ok(is_waiting)
    }

    fn current_record(&self) -> Result<Option<Vec<u8>>, Refusal> {
        let record = self.read_record().map_err(|error| self.unusable(&error))?;
        Ok(record.map(|record| lock(&self.unsaved).clone().unwrap_or(record)))
    }

    fn read_pin(&self) -> Result<Secret<String>, FileFault> {
        // The path is not shown before it opens: it may be the PIN itself.
        let unopened =
            |error| FileFault::unopened("--pin-file or --pin-credential", &self.path, &error);
        let unreadable = |error| FileFault::unreadable(&self.path, &error);
        let metadata = fs::metadata(&self.path).map_err(unopened)?;
        if !metadata.is_file() || metadata.mode() & OTHERS != 0 {
            let reason =
                "it must be a regular file that other users cannot access, as with mode 0640";
            return Err(FileFault::new(&self.path, reason));
        }
        let file = File::open(&self.path).map_err(unreadable)?;
        let mut pin = saved::read_text(file, PIN_BYTES_MAX as u64).map_err(unreadable)?;
        let length = pin.expose().trim_end_matches(['\r', '\n']).len();
        pin.expose_mut().truncate(length);
        if pin.expose().is_empty() || pin.expose().contains(['\r', '\n']) {
            let reason = "it must contain one line, with only the PIN";
            return Err(FileFault::new(&self.path, reason));
        }
        Ok(pin)
    }

    fn read_record(&self) -> io::Result<Option<Vec<u8>>> {
        let file = match File::open(&self.record) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut record = Vec::new();
        file.take(RECORD_BYTES_MAX).read_to_end(&mut record)?;
        Ok(Some(record))
    }

    fn write_record(&self, record: &[u8]) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(&self.record)?;
        file.write_all(record)?;
        file.set_len(record.len() as u64)?;
        file.sync_all()?;
        self.folder.sync_all()
    }

    /// Writes the outcome of an attempt, or else keeps it in memory.
    fn save(&self, record: Vec<u8>) {
        let written = self.write_record(&record).inspect_err(|error| {
            tracing::warn!(record = ?self.record, %error, "cannot record a failed login; a restart may repeat it");
        });
        *lock(&self.unsaved) = written.is_err().then_some(record);
    }

    fn unusable(&self, error: &io::Error) -> Refusal {
        Code::StateUnusable.because(FileFault::unreadable(&self.record, error))
    }
}

impl Candidate<'_> {
    pub(crate) fn pin(&self) -> &[u8] {
        self.pin.expose().as_bytes()
    }

    /// Records an attempt before it is made. If the last one was interrupted and the token reports
    /// a failed login, it starts a delay instead.
    pub(crate) fn begin(&self, token_reports_failure: bool) -> Result<(), Refusal> {
        if self.backoff.is_unanswered() && token_reports_failure {
            return Err(self.postpone("a login was interrupted"));
        }
        let written = self
            .file
            .write_record(&self.backoff.with_unanswered(true).encode());
        written.map_err(|error| self.file.unusable(&error))?;
        *lock(&self.file.unsaved) = None;
        Ok(())
    }

    /// Records that the token accepted the PIN.
    pub(crate) fn accept(&self) {
        if let Err(error) = fs::remove_file(&self.file.record) {
            tracing::warn!(record = ?self.file.record, %error, "cannot delete the record of a login");
        }
    }

    /// Records that the token did not look at the PIN.
    pub(crate) fn cancel(&self) {
        self.file.save(self.backoff.with_unanswered(false).encode());
    }

    /// Records a failure that the token may have counted, and starts the next delay.
    pub(crate) fn postpone(&self, cause: &str) -> Refusal {
        let backoff = self.backoff.after_failure(SystemClock.now());
        self.file.save(backoff.encode());
        backoff.refusal(cause, self.file.pause_minutes_max)
    }

    /// Records that the token rejected the PIN.
    pub(crate) fn reject(&self) {
        let salt = Env::system().random_bytes::<SALT_BYTES>();
        self.file.save(rejection(&salt, &self.pin));
    }
}

fn rejection(salt: &[u8], pin: &Secret<String>) -> Vec<u8> {
    let hash = sha256(&[salt, pin.expose().as_bytes()]);
    [&[REJECTED], salt, &hash].concat()
}
