//! The options that select the object store: a folder or a remote S3 store.

use std::path::{Path, PathBuf};

use http::Uri;
use strongroom_base::Env;
use strongroom_http_client::Credentials;
use strongroom_s3_gateway::store::remote::{Remote, RemoteOptions};

use crate::config::forward_proxy::ProxyArguments;
use crate::config::secret_source::credentials;
use crate::{BoxError, input};

#[derive(clap::Args)]
pub(super) struct Location {
    /// The folder to store objects in; the gateway creates it
    #[arg(long, value_name = "DIR", required_unless_present = "store")]
    pub(super) folder: Option<PathBuf>,
    /// Store objects in this S3 store instead: http://host:port or https://host
    #[arg(
        long,
        value_name = "URL", value_parser = input::url,
        conflicts_with = "folder",
        requires = "store_credentials"
    )]
    store: Option<Uri>,
    /// The access key for the store: a file with aws_access_key_id and aws_secret_access_key
    #[arg(long, value_name = "FILE", requires = "store")]
    pub(super) store_credentials: Option<PathBuf>,
    /// The Region of the store
    #[arg(
        long,
        value_name = "NAME",
        default_value = "us-east-1",
        requires = "store"
    )]
    store_region: String,
    /// The CA certificates to verify the store with, a PEM file; defaults to the system's
    #[arg(long, value_name = "FILE", requires = "store")]
    pub(super) store_ca: Option<PathBuf>,
    #[command(flatten)]
    pub(super) proxy: ProxyArguments,
}

pub(super) enum Backend<'l> {
    Folder(&'l Path),
    /// A remote store, and the file with its credentials.
    Remote(Remote, &'l Path),
}

impl Location {
    /// Returns `--store` without the differences of spelling that select no other store.
    pub(super) fn canonical_url(&self) -> String {
        let url = self.store.clone().unwrap_or_default();
        let (scheme, host) = (url.scheme_str().unwrap_or("http"), url.host().unwrap_or(""));
        let port = (url.port_u16()).unwrap_or(if scheme == "https" { 443 } else { 80 });
        let (host, path) = (host.to_ascii_lowercase(), url.path().trim_end_matches('/'));
        format!("{scheme}://{host}:{port}{path}")
    }

    pub(super) fn backend(&self, env: &Env) -> Result<Backend<'_>, BoxError> {
        match (&self.folder, &self.store, &self.store_credentials) {
            (Some(folder), None, _) => Ok(Backend::Folder(folder)),
            (None, Some(endpoint), Some(file)) => {
                let ca = self.store_ca.as_deref();
                let options = RemoteOptions {
                    endpoint: endpoint.clone(),
                    region: self.store_region.trim().to_owned(),
                    credentials: read_credentials(file)?,
                    trusted: ca.map(strongroom_http_client::roots).transpose()?,
                };
                let remote =
                    Remote::new(options, env).map_err(|error| format!("--store: {error}"))?;
                Ok(Backend::Remote(remote, file))
            }
            _ => Err("pass --folder, or --store with --store-credentials".into()),
        }
    }
}

pub(super) fn read_credentials(file: &Path) -> Result<Credentials, BoxError> {
    Ok(credentials::read(file, "the --store-credentials file")?)
}
