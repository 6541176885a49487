//! The listener that unlocks disks: its settings.

use std::net::SocketAddr;

use serde::Deserialize;

use crate::base_url;
use crate::input::{self, fields};

/// The `[disks]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Disks {
    /// The address. It never uses TLS.
    #[serde(deserialize_with = "fields::listen")]
    pub(crate) listen: SocketAddr,
    /// The scheme, host and port at which machines reach it.
    #[serde(deserialize_with = "base_url::field")]
    url: String,
}

/// Where to listen. These are also the options of `strongroom dev`.
#[derive(Clone, clap::Args)]
#[group(skip)]
pub(crate) struct Listen {
    /// Unlock the disks of machines with clevis at this address; defaults to that of the API
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    pub(crate) disks: Option<SocketAddr>,
    /// The URL at which machines reach that address; defaults to http://ADDR
    #[arg(long, value_name = "URL", value_parser = base_url::parse)]
    disks_url: Option<String>,
}

impl Listen {
    /// Returns the listener of a configuration.
    pub(crate) fn configured(table: Option<&Disks>) -> Self {
        Self {
            disks: table.map(|table| table.listen),
            disks_url: table.map(|table| table.url.clone()),
        }
    }

    /// Returns the URL of the listener, once it is bound to `address`.
    pub(crate) fn url(&self, scheme: &str, address: SocketAddr) -> String {
        let url = self.disks_url.clone();
        url.unwrap_or_else(|| base_url::endpoint(scheme, address))
    }
}
