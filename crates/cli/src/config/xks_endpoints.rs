//! The `[[xks_endpoint]]` tables of the configuration, and the `--xks-endpoint` option of
//! `strongroom dev`.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use strongroom_base::input::address;
use strongroom_http_client::{Endpoint, certificates, private_key, roots};
use strongroom_service_kms::xks_endpoints::XksEndpoints;

use crate::BoxError;
use crate::config::paths::place_file;
use crate::input::{self, fields};

const HTTPS_PORT: u16 = 443;

/// An XKS proxy that external key stores may use.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct XksEndpoint {
    /// The XksProxyUriEndpoint of the stores.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) uri: String,
    /// Where to connect, instead of port 443 of the host in `uri`.
    #[serde(default, deserialize_with = "fields::optional")]
    address: Option<String>,
    /// PEM certificates to trust instead of the system's.
    pub(crate) ca: Option<PathBuf>,
    /// The client certificate for mutual TLS, in PEM.
    pub(crate) certificate: Option<PathBuf>,
    /// The private key of that certificate, in PEM.
    key: Option<PathBuf>,
    /// The XksProxyVpcEndpointServiceName of the stores.
    #[serde(default, deserialize_with = "fields::optional")]
    pub(crate) vpc_endpoint_service: Option<String>,
}

#[derive(clap::Args)]
pub(crate) struct XksArguments {
    /// Allow external key stores to use this XKS proxy, optionally at another address; may be
    /// repeated
    #[arg(long, value_name = "URI[=HOST:PORT]", value_parser = parse_option)]
    xks_endpoint: Vec<XksEndpoint>,
    /// A PEM file with the certificates to trust for XKS proxies, instead of the system's
    #[arg(long, value_name = "FILE", requires = "xks_endpoint")]
    xks_ca: Option<PathBuf>,
}

impl XksArguments {
    /// Returns the endpoints on the command line.
    pub(crate) fn open(&self) -> Result<XksEndpoints, BoxError> {
        let mut endpoints = self.xks_endpoint.clone();
        for endpoint in &mut endpoints {
            endpoint.ca.clone_from(&self.xks_ca);
        }
        open(&endpoints)
    }
}

impl XksEndpoint {
    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        let files = [
            ("[[xks_endpoint]] ca", &mut self.ca),
            ("[[xks_endpoint]] certificate", &mut self.certificate),
            ("[[xks_endpoint]] key", &mut self.key),
        ];
        for (setting, file) in files {
            if let Some(file) = file {
                place_file(folder, setting, file)?;
            }
        }
        Ok(())
    }

    fn endpoint(&self) -> Result<Endpoint, BoxError> {
        let trusted = self.ca.as_deref().map(roots).transpose()?;
        let mut endpoint = Endpoint::new(input::url(&self.uri)?, trusted)?;
        if let Some(text) = &self.address {
            let remote = address::remote(text, Some(HTTPS_PORT));
            let remote = remote.map_err(|expected| format!("address must be {expected}"))?;
            let (host, port) = remote.rsplit_once(':').unwrap_or_default();
            endpoint = endpoint.with_address(host, port.parse()?);
        }
        match (&self.certificate, &self.key) {
            (None, None) => Ok(endpoint),
            (Some(certificate), Some(key)) => {
                let key = private_key(key, "[[xks_endpoint]] key")?;
                Ok(endpoint.with_identity(certificates(certificate)?, key)?)
            }
            _ => Err("set both certificate and key, or neither".into()),
        }
    }
}

/// Checks the endpoints and reads their files. Nothing is sent.
pub(crate) fn open(configured: &[XksEndpoint]) -> Result<XksEndpoints, BoxError> {
    let mut endpoints = XksEndpoints::default();
    for one in configured {
        let service = one.vpc_endpoint_service.clone();
        let added = one
            .endpoint()
            .and_then(|endpoint| Ok(endpoints.add(endpoint, service)?));
        added.map_err(|error| format!("XKS endpoint {:?}: {error}", one.uri))?;
    }
    Ok(endpoints)
}

fn parse_option(text: &str) -> Result<XksEndpoint, &'static str> {
    let (uri, address) = match text.split_once('=') {
        Some((uri, address)) => (uri, Some(address.to_owned())),
        None => (text, None),
    };
    Ok(XksEndpoint {
        uri: input::identifier(uri)?,
        address,
        ..XksEndpoint::default()
    })
}
