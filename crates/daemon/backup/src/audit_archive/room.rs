//! Keeps the archive from taking the space that the journal and the backups need.
//!
//! A disk tells its free space, but a bucket does not. So once the archive in a bucket has grown, it
//! keeps filler there, and removes that when the bucket refuses a file.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_core::runner::Backoff;
use strongroom_core::threads::sharded::locked;

use super::AuditArchive;
use crate::disk::{file_bytes, spare_bytes};

const FILLER_FOLDER: &str = "filler";
const FILLER_FILE_BYTES: usize = 4 << 20;
/// The filler is as long as the store, which the journal may have to copy whole, and this much more.
/// A log needs none until its pieces are that long.
pub(super) const FILLER_BYTES_MIN: u64 = 16 << 20;
/// The pause after a bucket has refused the filler begins short, because the cause may be an outage.
const FILLING_PAUSE_MIN: Duration = Duration::from_secs(2);
/// It grows to this, because each attempt briefly takes the last space of a full bucket.
const FILLING_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

/// The last of the failures in a row to store the filler.
pub(super) struct Refusal {
    time: Instant,
    pause: Backoff,
    error: Arc<io::Error>,
}

impl Refusal {
    /// Returns the bucket's own error, if `error` repeats one during a pause.
    pub(super) fn original(error: &io::Error) -> Option<&io::Error> {
        let shared = error.get_ref()?.downcast_ref::<Arc<io::Error>>()?;
        Some(shared.as_ref())
    }

    fn error(&self) -> io::Error {
        io::Error::new(self.error.kind(), Arc::clone(&self.error))
    }
}

impl AuditArchive {
    /// Returns how many more bytes it may take, or `u64::MAX` in a bucket.
    pub fn spare_bytes(&self) -> io::Result<u64> {
        let Some(folder) = self.target.folder() else {
            return Ok(u64::MAX);
        };
        // A new backup is stored before the oldest is removed.
        let backups = file_bytes(&self.data)?.saturating_mul(self.backups_kept as u64 + 1);
        Ok(spare_bytes(folder)?.saturating_sub(backups))
    }

    /// Fails unless a file of `bytes` may be stored.
    pub(super) fn check_room(&self, bytes: usize) -> io::Result<()> {
        match self.spare_bytes()? >= bytes as u64 {
            true => Ok(()),
            false => Err(no_room()),
        }
    }

    /// Stores the filler that a bucket lacks.
    pub(super) fn fill(&self) -> io::Result<()> {
        if self.target.folder().is_some() {
            return Ok(());
        }
        let now = self.env.clock.monotonic();
        if let Some(refusal) = &*locked(&self.refused)
            && now.since(refusal.time) < refusal.pause.latest()
        {
            return Err(refusal.error());
        }
        let bytes = FILLER_BYTES_MIN.saturating_add(file_bytes(&self.data)?);
        let stored = self.filler()?;
        let numbers = 0..bytes.div_ceil(FILLER_FILE_BYTES as u64);
        for number in numbers.filter(|number| !stored.contains(number)) {
            // A target may compress or deduplicate anything else.
            let mut content = vec![0; FILLER_FILE_BYTES];
            self.env.random.fill(&mut content);
            // Some stores answer with status 500 when they are full, so every error counts.
            self.files()?
                .put_file(&self.path(&filler_path(number)), content)
                .map_err(|error| self.note_refusal(error))?;
        }
        *locked(&self.refused) = None;
        Ok(())
    }

    /// Gives the space of the filler to the journal.
    pub(super) fn release_filler(&self) -> io::Result<()> {
        let mut stored = self.filler()?.into_iter();
        stored.try_for_each(|number| self.remove(&filler_path(number)))
    }

    fn note_refusal(&self, error: io::Error) -> io::Error {
        let mut refused = locked(&self.refused);
        let mut pause = refused.take().map(|last| last.pause).unwrap_or_default();
        pause.after_failure(FILLING_PAUSE_MIN, FILLING_PAUSE_MAX);
        let refusal = refused.insert(Refusal {
            time: self.env.clock.monotonic(),
            pause,
            error: Arc::new(error),
        });
        refusal.error()
    }

    fn filler(&self) -> io::Result<Vec<u64>> {
        self.list(FILLER_FOLDER, |name| name.parse().ok())
    }
}

fn no_room() -> io::Error {
    let cause = "the rest of its space is for the journal and the backups";
    io::Error::new(ErrorKind::StorageFull, cause)
}

fn filler_path(number: u64) -> String {
    format!("{FILLER_FOLDER}/{number}")
}
