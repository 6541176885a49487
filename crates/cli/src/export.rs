//! The destination of an export. A file gets its name only when it is complete.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tokio::runtime::{Builder, Runtime};

use crate::Failed;
use crate::files::{self, Output, Readers};

/// The options that name the destination.
#[derive(clap::Args)]
pub(crate) struct Destination {
    /// Write to this file, which appears only when it is complete
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Overwrite the output file if it exists
    #[arg(long, requires = "output")]
    force: bool,
}

/// An export in progress. Dropping it removes its temporary file.
pub(crate) struct Export {
    output: Output,
    /// Removes the temporary file when a signal ends the program.
    _signals: Option<Runtime>,
}

impl Destination {
    /// Returns the file, or `None` for standard output.
    pub(crate) fn path(&self) -> Option<&Path> {
        self.output
            .as_deref()
            .filter(|path| !files::is_standard(path))
    }

    /// Starts the export. Only its owner can read the file.
    pub(crate) fn open(&self) -> Result<Export, Failed> {
        let Some(path) = self.path() else {
            return Ok(Export {
                output: Output::standard()?,
                _signals: None,
            });
        };
        files::check(path, self.force.into())?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        Ok(Export {
            output: files::make(path, Readers::Owner, self.force.into(), runtime.handle())?,
            _signals: Some(runtime),
        })
    }
}

impl Export {
    /// Flushes the export, and gives a file its name.
    pub(crate) fn finish(self) -> Result<(), Failed> {
        self.output.finish()
    }
}

impl Write for Export {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.output.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
