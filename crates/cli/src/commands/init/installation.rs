//! Remembers in a ConfigMap that an installation of the Helm chart has a server. If all its volumes
//! are lost, nothing else tells an empty pod from that of a first installation.
//!
//! Kubernetes passes the record to each new container as a variable, so only the first start needs
//! the API server. Unlike options, variables do not stop the image of an earlier version.

use std::env;
use std::path::{Path, PathBuf};

use http::Method;
use strongroom_base::Secret;
use strongroom_http_client::exchange::{Exchange, TIMEOUT};
use strongroom_http_client::roots;

use crate::config::delivery::read_secret;
use crate::{BoxError, output};

/// Is set once the ConfigMap has the record.
const RECORD_VARIABLE: &str = "STRONGROOM_INITIALIZED";
/// The URL of the ConfigMap.
const URL_VARIABLE: &str = "STRONGROOM_INSTALLATION_URL";
/// The folder with the service account's `token`, and the API server's `ca.crt`.
const CREDENTIALS_VARIABLE: &str = "STRONGROOM_INSTALLATION_CREDENTIALS";
const RECORD: &str = r#"{"data": {"initialized": "true"}}"#;

/// Fails if the installation has had a server, whose keys a new one in `data` would lack.
pub(super) fn require_new(data: &Path) -> Result<(), BoxError> {
    if env::var_os(RECORD_VARIABLE).is_none() {
        return Ok(());
    }
    Err(format!(
        "{} is empty, but this installation has had a server, so no new one was created\n  \
         to get its keys back, restore its volumes or its backup target, or set maintenance=true and restore a backup\n  \
         for a new server without those keys, uninstall the chart and install it again",
        data.display()
    )
    .into())
}

/// Records that the installation has a server. Outside the chart, it does nothing.
#[expect(
    clippy::disallowed_methods,
    reason = "Kubernetes passes the record as a variable"
)]
pub(super) async fn record() -> Result<(), BoxError> {
    let (Ok(url), None) = (env::var(URL_VARIABLE), env::var_os(RECORD_VARIABLE)) else {
        return Ok(());
    };
    patch(&url).await.map_err(|error| {
        format!(
            "cannot record in {url} that this installation has a server: {error}\n  let the pod \
             reach the API server, or set initialize=false"
        )
        .into()
    })
}

/// As [`record`], for a server that may already have keys, and must therefore start regardless.
pub(super) async fn record_or_warn() {
    if let Err(error) = record().await {
        output::note(&format!("strongroom: warning: {error}"));
    }
}

async fn patch(url: &str) -> Result<(), BoxError> {
    let folder = env::var_os(CREDENTIALS_VARIABLE).map(PathBuf::from);
    let folder = folder.ok_or_else(|| format!("{CREDENTIALS_VARIABLE} is not set"))?;
    let token = read_secret(&folder.join("token"), CREDENTIALS_VARIABLE)?;
    let exchange = Exchange {
        url,
        form: Some(RECORD),
        authorization: Some(Secret::new(format!("Bearer {}", token.expose()))),
        trusted: Some(roots(&folder.join("ca.crt"))?),
    };
    let sent = exchange.send_with(Method::PATCH, "application/merge-patch+json", TIMEOUT);
    let status = sent.await.map_err(|error| error.to_string())?.status();
    match status.is_success() {
        true => Ok(()),
        false => Err(format!("HTTP status {}", status.as_u16()).into()),
    }
}
