//! Hands the console's files to the server, and holds the console options of `strongroom dev`.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use strongroom_console::content_type;
use strongroom_server::http::console::{Console, File, Files};

use crate::{Failed, input};

/// The kernel chooses the port. Any fixed port could be the one that another server needs.
pub(crate) const DEFAULT_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

/// A console and its address.
pub(crate) struct Listen {
    /// `None` for the default of a development server, which runs without a console if it must.
    pub(crate) address: Option<SocketAddr>,
    pub(crate) console: Console,
}

#[derive(clap::Args)]
pub(crate) struct ConsoleArguments {
    /// Serve the web console at this address; defaults to a free port of 127.0.0.1
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    console: Option<SocketAddr>,
    /// Disable the web console
    #[arg(long, conflicts_with_all = ["console", "console_files"])]
    no_console: bool,
    /// Read the console's files from this folder on each request, for console development
    #[arg(long, value_name = "DIR", hide = true)]
    console_files: Option<PathBuf>,
}

impl Listen {
    /// Returns the console of a production server.
    pub(crate) fn new(address: SocketAddr) -> Self {
        Self {
            address: Some(address),
            console: Console::new(Arc::new(embedded)),
        }
    }
}

impl ConsoleArguments {
    /// Returns the console of a development server, which offers its credentials `test`/`test`.
    pub(crate) fn listen(&self) -> Result<Option<Listen>, Failed> {
        if self.no_console {
            return Ok(None);
        }
        let files: Files = match self.console_files.clone() {
            None => Arc::new(embedded),
            Some(folder) if folder.join("index.html").is_file() => {
                Arc::new(move |path: &str| read(&folder, path))
            }
            Some(folder) => {
                return Err(
                    format!("--console-files: {} has no index.html", folder.display()).into(),
                );
            }
        };
        Ok(Some(Listen {
            address: self.console,
            console: Console::for_development(files, "test", "test"),
        }))
    }
}

fn embedded(path: &str) -> Option<File> {
    Some(File {
        content_type: content_type(path)?,
        content: Bytes::from_static(strongroom_console::file(path)?),
    })
}

fn read(folder: &Path, path: &str) -> Option<File> {
    let relative = path.strip_prefix('/')?;
    // An empty first segment would make the path absolute.
    let is_plain = |segment: &str| !segment.is_empty() && !segment.starts_with('.');
    if !relative.split('/').all(is_plain) {
        return None;
    }
    Some(File {
        content_type: content_type(path)?,
        content: std::fs::read(folder.join(relative)).ok()?.into(),
    })
}
