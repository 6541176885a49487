//! A temporary data folder, whose store stays as encrypted as it is in a backup.

use std::fmt::Display;
use std::io::{BufReader, Read};
use std::path::PathBuf;

use strongroom_backup::{self as backup, NotRead, Summary};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{BoxError, files, server};

/// It is removed when it is dropped, or when a signal ends the command.
pub(crate) struct Scratch {
    pub(crate) runtime: Runtime,
    folder: TempDir,
}

impl Scratch {
    pub(crate) fn new() -> Result<Self, BoxError> {
        server::forbid_dumps()?;
        let folder = TempDir::with_prefix("strongroom-").map_err(|error| no_space(&error))?;
        let runtime = Runtime::new()?;
        files::remove_when_ended(runtime.handle(), folder.path())?;
        Ok(Self { runtime, folder })
    }

    /// Returns the data folder, which does not exist at first.
    pub(crate) fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Unpacks the store and the seal of the backup `name`.
    pub(super) fn unpack(
        &self,
        name: &dyn Display,
        source: impl Read,
    ) -> Result<Summary, BoxError> {
        backup::unpack(BufReader::new(source), &self.data(), &mut |_, _| {})
            .map_err(|error| explain(name, error).into())
    }
}

/// Describes why the backup `name` was not unpacked.
pub(super) fn explain(name: &dyn Display, error: NotRead) -> String {
    match error {
        NotRead::Folder(cause) => no_space(&cause),
        error => format!("{name}: {error}"),
    }
}

fn no_space(cause: &dyn Display) -> String {
    let folder = std::env::temp_dir();
    format!(
        "{}: {cause}\n  set TMPDIR to a writable folder with room for the store",
        folder.display()
    )
}
