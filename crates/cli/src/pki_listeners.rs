//! The listeners for CRLs and for ACME: their settings, and binding them.

use std::net::SocketAddr;

use serde::Deserialize;
use serde_json::{Map, Value};
use strongroom_server::http::PkiListeners;
use tokio::net::TcpListener;

use crate::input::fields;
use crate::{Failed, input, server};

/// The `[crl]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Crl {
    /// The address. It never uses TLS.
    #[serde(deserialize_with = "fields::listen")]
    listen: SocketAddr,
}

/// The options of `strongroom dev`.
#[derive(Clone, clap::Args)]
#[group(skip)]
pub(crate) struct Listen {
    /// Where to serve the revocation lists of certificate authorities; port 0 chooses a free one
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    crl: Option<SocketAddr>,
}

/// The bound addresses.
#[derive(Clone, Copy)]
pub(crate) struct Addresses {
    crl: Option<SocketAddr>,
}

impl Listen {
    /// Returns the listeners of a configuration.
    pub(crate) fn configured(crl: Option<&Crl>) -> Self {
        Self {
            crl: crl.map(|crl| crl.listen),
        }
    }

    pub(crate) async fn bind(&self) -> Result<(PkiListeners, Addresses), Failed> {
        let crl = bind(self.crl).await?;
        let addresses = Addresses {
            crl: crl.as_ref().map(TcpListener::local_addr).transpose()?,
        };
        Ok((PkiListeners { crl }, addresses))
    }
}

impl Addresses {
    /// Returns the part of the start message that names the listeners.
    pub(crate) fn note(self) -> String {
        let crl = self
            .crl
            .map(|address| format!("; CRLs at http://{address}/crl/"));
        crl.unwrap_or_default()
    }

    /// Adds the URLs to the JSON that `strongroom dev` prints.
    pub(crate) fn add_to(self, ready: &mut Map<String, Value>) {
        if let Some(address) = self.crl {
            ready.insert("crl".to_owned(), format!("http://{address}").into());
        }
    }
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, Failed> {
    match address {
        Some(address) => Ok(Some(server::bind(address).await?)),
        None => Ok(None),
    }
}
