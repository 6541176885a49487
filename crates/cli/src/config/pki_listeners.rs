//! The listeners for CRLs and for ACME: their settings, and binding them.

use std::net::SocketAddr;

use serde::Deserialize;
use serde_json::{Map, Value};
use strongroom_core::unsealed::Settings;
use strongroom_server::http::PkiListeners;
use tokio::net::TcpListener;

use crate::input::{self, fields};
use crate::{BoxError, base_url, server};

/// The `[crl]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Crl {
    /// The address. It never uses TLS.
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
}

/// The `[acme]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Acme {
    /// The address. It uses TLS if the API does.
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
    /// The scheme, host and port at which clients reach it. Requests are signed for this URL.
    #[serde(deserialize_with = "base_url::field")]
    url: String,
}

/// Where to listen. These are also the options of `strongroom dev`.
#[derive(Clone, clap::Args)]
#[group(skip)]
pub(crate) struct Listen {
    /// Serve certificate revocation lists at this address
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    crl: Option<SocketAddr>,
    /// Serve ACME clients at this address
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    pub(crate) acme: Option<SocketAddr>,
    /// The URL at which ACME clients reach that address; defaults to http://ADDR, or https with --tls
    #[arg(long, value_name = "URL", requires = "acme", value_parser = base_url::parse)]
    acme_url: Option<String>,
}

/// The bound addresses.
#[derive(Clone, Copy)]
pub(crate) struct Addresses {
    crl: Option<SocketAddr>,
    pub(crate) acme: Option<SocketAddr>,
}

impl Listen {
    /// Returns the listeners of a configuration.
    pub(crate) fn configured(crl: Option<&Crl>, acme: Option<&Acme>) -> Self {
        Self {
            crl: crl.map(|crl| crl.listen),
            acme: acme.map(|acme| acme.listen),
            acme_url: acme.map(|acme| acme.url.clone()),
        }
    }

    /// Binds the listeners, and notes them in `settings`.
    pub(crate) async fn bind(
        &self,
        scheme: &str,
        settings: &mut Settings,
    ) -> Result<(PkiListeners, Addresses), BoxError> {
        let (crl, acme) = (bind(self.crl).await?, bind(self.acme).await?);
        let addresses = Addresses {
            crl: crl.as_ref().map(TcpListener::local_addr).transpose()?,
            acme: acme.as_ref().map(TcpListener::local_addr).transpose()?,
        };
        let default_url = addresses
            .acme
            .map(|address| format!("{scheme}://{address}"));
        settings.has_crl_listener = crl.is_some();
        settings.acme_url = self.acme_url.clone().or(default_url).map(Into::into);
        Ok((PkiListeners { crl, acme }, addresses))
    }
}

impl Addresses {
    /// Returns the part of the start message that names the listeners.
    pub(crate) fn note(self, scheme: &str) -> String {
        let crl = self
            .crl
            .map(|address| format!("; CRLs at http://{address}"));
        let acme = self
            .acme
            .map(|address| format!("; ACME at {scheme}://{address}"));
        crl.into_iter().chain(acme).collect()
    }

    /// Adds the URLs to the JSON that `strongroom dev` prints.
    pub(crate) fn add_to(self, scheme: &str, ready: &mut Map<String, Value>) {
        for (name, scheme, address) in [("crl", "http", self.crl), ("acme", scheme, self.acme)] {
            ready.extend(address.map(|it| (name.to_owned(), format!("{scheme}://{it}").into())));
        }
    }
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, BoxError> {
    match address {
        Some(address) => Ok(Some(server::bind(address).await?)),
        None => Ok(None),
    }
}
