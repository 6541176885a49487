//! The destination of an export. A file gets its name only when it is complete.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use strongroom_base::csv;
use tokio::runtime::{Builder, Runtime};

use crate::files::{self, Output, Readers};
use crate::table::printable;
use crate::{BoxError, output};

/// The options that name the destination.
#[derive(clap::Args)]
pub struct Destination {
    /// Write to this file, which appears only when it is complete
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Overwrite the output file if it exists
    #[arg(long, requires = "output")]
    force: bool,
}

/// An export in progress. Dropping it removes its temporary file.
pub struct Export {
    output: Output,
    path: Option<PathBuf>,
    /// Removes the temporary file when a signal ends the program.
    _signals: Option<Runtime>,
}

impl Destination {
    /// Returns the file, or `None` for standard output.
    pub fn path(&self) -> Option<&Path> {
        self.output
            .as_deref()
            .filter(|path| !files::is_standard(path))
    }

    /// As [`Destination::open`], but `--output json` leaves no plaintext in a file of that name.
    pub fn open_for_secrets(&self) -> Result<Export, BoxError> {
        match self.path().filter(|path| files::is_format_name(path)) {
            Some(path) => Err(format!(
                "--output names a file, not a format; pass --json, or --output ./{}",
                path.display()
            )
            .into()),
            None => self.open(),
        }
    }

    /// Starts the export. Only its owner can read the file.
    pub fn open(&self) -> Result<Export, BoxError> {
        let Some(path) = self.path() else {
            return Ok(Export {
                output: Output::standard()?,
                path: None,
                _signals: None,
            });
        };
        files::check(path, self.force.into())?;
        #[cfg(unix)]
        if let Ok(found) = path.metadata()
            && std::os::unix::fs::MetadataExt::mode(&found) & 0o077 != 0
        {
            crate::output::note(&format!(
                "strongroom: warning: others can read {}, but only you can read its replacement",
                path.display()
            ));
        }
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        Ok(Export {
            output: files::make(path, Readers::Owner, self.force.into(), runtime.handle())?,
            path: Some(path.to_owned()),
            _signals: Some(runtime),
        })
    }
}

impl Export {
    /// Writes text that others chose. Files and pipes get it unchanged, unlike a terminal.
    pub fn write_text(&mut self, text: &str) -> io::Result<()> {
        if matches!(self.output, Output::Standard(_)) && files::is_output_seen() {
            return self.write_all(printable_lines(text).as_bytes());
        }
        self.write_all(text.as_bytes())
    }

    /// Flushes the export, and gives a file its name and reports it.
    pub fn finish(self) -> Result<(), BoxError> {
        self.finish_with(None)
    }

    /// As [`Export::finish`], with a summary of the content.
    pub fn finish_with(self, summary: Option<&str>) -> Result<(), BoxError> {
        self.output.finish()?;
        if let Some(path) = self.path {
            let summary = summary.map(|text| format!(": {text}")).unwrap_or_default();
            output::note(&printable(&format!("wrote {}{summary}", path.display())));
        }
        Ok(())
    }

    /// Adds the file's name, so that a full disk is not taken for the server's.
    fn named(&self, error: io::Error) -> io::Error {
        match &self.path {
            Some(path) => io::Error::new(error.kind(), format!("{}: {error}", path.display())),
            None => error,
        }
    }
}

impl Write for Export {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.output.write(bytes).map_err(|error| self.named(error))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush().map_err(|error| self.named(error))
    }
}

/// Returns the last line of a CSV export that may lack rows, as the console also writes it.
pub fn incomplete_row(reason: &str) -> String {
    csv::row([format!("INCOMPLETE: {reason}")])
}

/// Replaces the control characters of `text`, except its line breaks.
pub fn printable_lines(text: &str) -> String {
    let text = text.replace("\r\n", "\n");
    let lines: Vec<String> = text.split('\n').map(printable).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::printable_lines;

    #[test]
    fn a_terminal_gets_no_control_characters_except_line_breaks() {
        assert_eq!(
            printable_lines("a\u{1b}[2J,é\u{9b}\r\nb\rc\n"),
            "a\u{fffd}[2J,é\u{fffd}\nb\u{fffd}c\n"
        );
    }
}
