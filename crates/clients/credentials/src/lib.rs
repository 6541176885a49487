//! Selects the server and the credentials: options, the environment, profiles, a workload's token
//! and the saved login. The commands and the PKCS#11 library share this chain.

#![expect(missing_docs, reason = "public only to this workspace")]

mod aws;
pub mod github;
pub mod login;
pub mod platform;
pub mod profile;
pub mod remedies;
mod role;
pub mod selection;
mod session;
pub mod settings;
mod sts;
mod token;
pub mod variables;

use std::path::{Path, PathBuf};

use strongroom_base::id::Region;
use strongroom_cli_common::{BoxError, documents, input, output, shell, table};
use strongroom_http_client::{Endpoint, Proxy, Service, roots, set_proxy};

use variables::without_login;

pub const STS: Service = Service {
    signing_name: "sts",
    target_prefix: None,
};

/// Where the KMS API is, and whose certificates are trusted. Credentials are never arguments.
#[derive(Clone, Default, clap::Args)]
#[group(skip)]
pub struct Options {
    /// The API endpoint; defaults to AWS_ENDPOINT_URL, then that of your profile or login
    #[arg(long, value_name = "URL")]
    pub endpoint_url: Option<String>,
    /// The Region; defaults to the Region in the key's ARN, then AWS_REGION
    #[arg(long)]
    pub region: Option<String>,
    /// Trust the certificates in this PEM file instead of the system's; defaults to AWS_CA_BUNDLE
    #[arg(long, value_name = "FILE")]
    pub ca: Option<PathBuf>,
    /// Use this profile of ~/.aws/config; defaults to AWS_PROFILE, and otherwise to none
    #[arg(long, value_name = "NAME", value_parser = crate::input::identifier)]
    pub profile: Option<String>,
}

/// Applies `HTTPS_PROXY` and `NO_PROXY` to the connections of this process.
pub fn apply_proxy_variables() {
    set_proxy(Proxy::from_variables(|name| {
        std::env::var_os(name).map(|value| value.to_string_lossy().into_owned())
    }));
}

/// Returns the endpoint at `url`. It trusts the certificates in `ca`, or else the system's.
pub fn endpoint_at(url: &str, ca: Option<&Path>) -> Result<Endpoint, BoxError> {
    let uri = crate::input::url(url)
        .map_err(|reason| format!("--endpoint-url or AWS_ENDPOINT_URL: {reason}"))?;
    let trusted = ca.map(roots).transpose()?;
    let endpoint = Endpoint::new(uri, trusted);
    Ok(endpoint.map_err(|error| format!("the endpoint {}: {error}", without_login(url)))?)
}

/// Returns the Region that an ARN names.
pub fn region_of(key: &str) -> Option<Region> {
    let mut parts = key.split(':');
    let is_arn = parts.next() == Some("arn");
    let region = parts.nth(2).filter(|_| is_arn);
    region?.parse().ok()
}

/// Returns the text of an element. Credentials and session ARNs contain nothing that XML escapes.
pub fn element(xml: &str, name: &str) -> Result<String, BoxError> {
    let rest = xml.split_once(&format!("<{name}>"));
    let text = rest.and_then(|(_, rest)| rest.split('<').next());
    let text = text.ok_or_else(|| format!("the server's response has no {name}"))?;
    Ok(text.to_owned())
}
