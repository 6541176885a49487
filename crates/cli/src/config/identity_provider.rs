//! The `[[oidc]]` tables of the configuration.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use strongroom_core::identity::oidc::discovery::{
    Discovery, Options, REFRESH_INTERVAL, ReadSecret,
};
use strongroom_http_client::exchange::secure_origin;
use strongroom_http_client::roots;
use strongroom_server::protocol::sign_in::SignIn;

use crate::BoxError;
use crate::config::delivery::read_secret;
use crate::config::paths::place_file;
use crate::config::sign_in;
use crate::input::fields;

const REFRESH_SECONDS: RangeInclusive<u64> = 1..=86_400;
const TOKEN_FILE: &str = "[[oidc]] token_file";
const SECRET_FILE: &str = "[oidc.sign_in] client_secret_file";

/// An OpenID Connect provider.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct IdentityProvider {
    /// The issuer as its tokens write it, an https URL.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) issuer: String,
    /// The client IDs that tokens may be issued to.
    #[serde(deserialize_with = "fields::trimmed_list")]
    pub(crate) audiences: Vec<String>,
    /// A file with its JWK set. With one, the server never calls the provider.
    pub(crate) keys: Option<PathBuf>,
    discovery_url: Option<String>,
    /// PEM certificates to trust instead of the system's.
    pub(crate) ca: Option<PathBuf>,
    token_file: Option<PathBuf>,
    refresh_seconds: Option<u64>,
    sign_in: Option<sign_in::Configured>,
}

/// Returns single sign-on with the provider that has an `[oidc.sign_in]` table, if any.
pub(crate) fn sign_in_of(providers: &[IdentityProvider]) -> Result<Option<Arc<SignIn>>, BoxError> {
    let mut tables = providers
        .iter()
        .filter_map(|provider| Some((provider, provider.sign_in.as_ref()?)));
    let Some((provider, table)) = tables.next() else {
        return Ok(None);
    };
    if tables.next().is_some() {
        return Err("only one [[oidc]] provider may have [oidc.sign_in]".into());
    }
    let settings = provider
        .discovery_url()
        .and_then(|url| table.settings(&provider.issuer, &provider.audiences, url))
        .map_err(|reason| format!("[oidc.sign_in]: {reason}"))?;
    let secret = secret_reader(provider.client_secret_file(), SECRET_FILE)?;
    Ok(Some(Arc::new(SignIn::new(settings, secret))))
}

impl IdentityProvider {
    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        let secret = self
            .sign_in
            .as_mut()
            .and_then(|table| table.client_secret_file.as_mut());
        for (setting, file) in [
            ("[[oidc]] keys", self.keys.as_mut()),
            ("[[oidc]] ca", self.ca.as_mut()),
            (TOKEN_FILE, self.token_file.as_mut()),
            (SECRET_FILE, secret),
        ] {
            if let Some(file) = file {
                place_file(folder, setting, file)?;
            }
        }
        Ok(())
    }

    /// Refuses the settings that a provider with a key file would ignore.
    pub(crate) fn check_offline(&self) -> Result<(), BoxError> {
        let settings = [
            ("ca", self.ca.is_some()),
            ("token_file", self.token_file.is_some()),
            ("refresh_seconds", self.refresh_seconds.is_some()),
            ("client_secret_file", self.client_secret_file().is_some()),
            (
                "discovery_url",
                self.discovery_url.is_some() && self.sign_in.is_none(),
            ),
        ];
        match settings.iter().find(|(_, is_set)| *is_set) {
            None => Ok(()),
            Some((name, _)) => Err(format!(
                "the server never calls a provider that has `keys`; remove `keys` or `{name}`"
            )
            .into()),
        }
    }

    /// Checks the settings for fetching keys, and reads their files. Nothing is sent.
    pub(crate) fn discovery(&self) -> Result<Discovery, BoxError> {
        let seconds = self.refresh_seconds.unwrap_or(REFRESH_INTERVAL.as_secs());
        if !REFRESH_SECONDS.contains(&seconds) {
            let (least, most) = REFRESH_SECONDS.into_inner();
            return Err(format!("refresh_seconds must be from {least} to {most}").into());
        }
        Ok(Discovery::new(Options {
            issuer: self.issuer.clone(),
            url: self.discovery_url()?,
            trusted: self.ca.as_deref().map(roots).transpose()?,
            token: secret_reader(self.token_file.as_deref(), TOKEN_FILE)?,
            interval: Duration::from_secs(seconds),
        }))
    }

    fn discovery_url(&self) -> Result<String, BoxError> {
        let nested = self
            .sign_in
            .as_ref()
            .and_then(|table| table.discovery_url.as_ref());
        match (self.discovery_url.as_ref(), nested) {
            (Some(_), Some(_)) => Err("set discovery_url only once, in [[oidc]]".into()),
            (Some(url), None) | (None, Some(url)) => {
                secure_origin(url).map_err(|reason| format!("discovery_url {reason}"))?;
                Ok(url.clone())
            }
            // OpenID Connect Discovery §4.1.
            (None, None) => {
                let base = self.issuer.trim_end_matches('/');
                Ok(format!("{base}/.well-known/openid-configuration"))
            }
        }
    }

    fn client_secret_file(&self) -> Option<&Path> {
        self.sign_in.as_ref()?.client_secret_file.as_deref()
    }
}

/// Checks the file now, and reads it again for each use: Kubernetes replaces a pod's token hourly.
fn secret_reader(
    file: Option<&Path>,
    setting: &'static str,
) -> Result<Option<ReadSecret>, BoxError> {
    let Some(file) = file.map(Path::to_owned) else {
        return Ok(None);
    };
    read_secret(&file, setting)?;
    if !file.is_file() {
        return Err(format!("{setting} is read repeatedly, and must be a regular file").into());
    }
    Ok(Some(Box::new(move || read_secret(&file, setting))))
}
