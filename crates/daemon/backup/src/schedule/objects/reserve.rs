//! Keeps a copy from taking the space that the journal needs.
//!
//! A disk tells its free space, but a bucket or a quota does not. So a copy first stores filler, and
//! removes it at its end: whether or not the copy fitted, that much is then free.

use std::io;

use super::{Archive, NotCopied, Plan};
use crate::disk::{file_bytes, spare_bytes};

/// Begins the names of the filler.
pub(super) const FILLER_PREFIX: &str = "reserve-";
const FILLER_FILE_BYTES: usize = 4 << 20;
/// The filler is as long as the store, which the journal may have to copy whole, and this much more.
const FILLER_BYTES_MIN: u64 = 16 << 20;

/// The space in a target that one copy must leave.
pub(super) struct Reserve<'a> {
    archive: &'a Archive,
    plan: &'a Plan,
    store_bytes: u64,
    /// The length of the scheduled backups for which the target must still find room.
    backup_bytes: u64,
    /// The names of the filler, once it has been begun.
    filler: Vec<String>,
}

impl<'a> Reserve<'a> {
    pub(super) fn new(archive: &'a Archive, plan: &'a Plan) -> io::Result<Self> {
        let store_bytes = file_bytes(&plan.data)?;
        // A new backup is stored before the oldest is removed.
        let missing = plan
            .keep
            .saturating_sub(plan.target.list(&plan.series)?.len())
            + 1;
        Ok(Self {
            archive,
            plan,
            store_bytes,
            backup_bytes: store_bytes.saturating_mul(missing as u64),
            filler: Vec::new(),
        })
    }

    /// Fails unless a file of `bytes` may be stored.
    pub(super) fn admit(&mut self, bytes: u64) -> Result<(), NotCopied> {
        if self.filler.is_empty() {
            self.fill(bytes)?;
        }
        self.check_disk(bytes)
    }

    /// Removes the filler.
    pub(super) fn release(&mut self) -> io::Result<()> {
        while let Some(path) = self.filler.last() {
            self.archive.files()?.remove_file(path)?;
            self.filler.pop();
        }
        Ok(())
    }

    fn fill(&mut self, first_bytes: u64) -> Result<(), NotCopied> {
        let bytes = FILLER_BYTES_MIN.saturating_add(self.store_bytes);
        self.check_disk(bytes.saturating_add(first_bytes))?;
        let archive = self.archive;
        let files = archive.files().map_err(NotCopied::Target)?;
        for number in 0..bytes.div_ceil(FILLER_FILE_BYTES as u64) {
            // A target may compress or deduplicate anything else.
            let mut content = vec![0; FILLER_FILE_BYTES];
            self.plan.env.random.fill(&mut content);
            let path = archive.path(&format!("{FILLER_PREFIX}{number}"));
            self.filler.push(path.clone());
            files.put_file(&path, content).map_err(NotCopied::Target)?;
        }
        Ok(())
    }

    fn check_disk(&self, bytes: u64) -> Result<(), NotCopied> {
        let Some(folder) = self.plan.target.folder() else {
            return Ok(());
        };
        match spare_bytes(folder).map_err(NotCopied::Target)?
            >= self.backup_bytes.saturating_add(bytes)
        {
            true => Ok(()),
            false => Err(NotCopied::NoRoom),
        }
    }
}
