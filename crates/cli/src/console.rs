//! Hands the console's files to the server, and holds the console options of `strongroom dev`.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use strongroom_console::content_type;
use strongroom_server::http::console::{Console, File, Files};
use strongroom_server::http::root_of;
use strongroom_server::http::tls::Certificate;

use crate::settings_file::{Ca, SettingsFile};
use crate::{BoxError, input};

/// The kernel chooses the port. Any fixed port could be the one that another server needs.
pub(crate) const DEFAULT_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

const SETTINGS_PATH: &str = "/settings-template.txt";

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
    pub(crate) fn new(address: SocketAddr, certificate: Option<Arc<Certificate>>) -> Self {
        Self {
            address: Some(address),
            console: Console::new(with_settings(Arc::new(embedded), certificate)),
        }
    }
}

impl ConsoleArguments {
    /// Returns the console of a development server, which offers its credentials `test`/`test`.
    pub(crate) fn listen(&self) -> Result<Option<Listen>, BoxError> {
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
            console: Console::for_development(with_settings(files, None), "test", "test"),
        }))
    }
}

/// Adds the settings file of a new user, in which the page replaces the words between `@` signs.
/// The CA's certificate is public: every TLS handshake shows it.
fn with_settings(files: Files, certificate: Option<Arc<Certificate>>) -> Files {
    Arc::new(move |path: &str| {
        if path != SETTINGS_PATH {
            return files(path);
        }
        let root = certificate.as_deref().and_then(root_of);
        let template = SettingsFile {
            endpoint: "@ENDPOINT@",
            region: "@REGION@",
            ca: match root.as_slice() {
                [] => Ca::System,
                roots => Ca::Embedded(roots),
            },
            access_key_id: "@ACCESS_KEY_ID@",
            secret_access_key: "@SECRET_ACCESS_KEY@",
        };
        Some(File {
            content_type: "text/plain; charset=utf-8",
            content: template.script().expose().clone().into(),
        })
    })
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
