//! Chooses the proxy for outgoing HTTPS connections. Client commands follow the environment.
//! Servers follow only their settings, so that an inherited variable changes no route.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strongroom_http_client::{Exemption, Proxy, set_proxy};

use crate::BoxError;
use crate::config::paths::place_file;

/// The `[proxy]` table.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    url: String,
    #[serde(default)]
    no_proxy: Vec<String>,
    credentials_file: Option<PathBuf>,
}

// The same settings, for servers without a configuration file.
#[derive(clap::Args)]
pub(crate) struct ProxyArguments {
    /// Make outgoing HTTPS connections through this proxy: http://host:port
    #[arg(long, value_name = "URL")]
    proxy: Option<String>,
    /// Reach these domains, addresses or CIDR blocks without the proxy; separated by commas
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', requires = "proxy")]
    no_proxy: Vec<String>,
    /// A file with USER:PASSWORD for the proxy
    #[arg(long, value_name = "FILE", requires = "proxy")]
    pub(crate) proxy_credentials: Option<PathBuf>,
}

/// Sets the proxy of this process from a configuration. It reads no file.
pub(crate) fn apply_table(table: Option<&Configured>) -> Result<(), BoxError> {
    set_proxy(table.map(Configured::open).transpose()?);
    Ok(())
}

impl Configured {
    /// Makes a relative path relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        match &mut self.credentials_file {
            Some(file) => place_file(folder, "[proxy] credentials_file", file),
            None => Ok(()),
        }
    }

    pub(crate) fn open(&self) -> Result<Proxy, BoxError> {
        let exemptions = exemptions("[proxy] no_proxy", &self.no_proxy)?;
        Proxy::new(&self.url, self.credentials_file.clone(), exemptions)
            .map_err(|error| format!("[proxy] url: {error}").into())
    }
}

impl ProxyArguments {
    /// Sets the proxy of this process.
    pub(crate) fn apply(&self) -> Result<(), BoxError> {
        let open = |url: &str| -> Result<Proxy, BoxError> {
            let exemptions = exemptions("--no-proxy", &self.no_proxy)?;
            let proxy = Proxy::new(url, self.proxy_credentials.clone(), exemptions)
                .map_err(|error| format!("--proxy: {error}"))?;
            proxy.check_credentials()?;
            Ok(proxy)
        };
        set_proxy(self.proxy.as_deref().map(open).transpose()?);
        Ok(())
    }
}

fn exemptions(setting: &str, entries: &[String]) -> Result<Vec<Exemption>, BoxError> {
    let parse = |entry: &String| {
        Exemption::parse(entry).ok_or_else(|| {
            format!("{setting}: {entry:?} is not a domain, an IP address or a CIDR block").into()
        })
    };
    entries
        .iter()
        .filter(|entry| !entry.is_empty())
        .map(parse)
        .collect()
}
