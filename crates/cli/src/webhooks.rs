//! The `[[webhook]]` tables of the configuration, and the `--webhook` option of `strongroom dev`.
//! A URL can contain a secret, so no error repeats it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use http::Uri;
use serde::Deserialize;
use strongroom_base::Secret;
use strongroom_client::{Endpoint, roots};
use strongroom_core::kms::{WebhookFormat, WebhookOptions, Webhooks};

use crate::Failed;
use crate::config_paths::place_file;
use crate::delivery::read_secret;
use crate::input::{self, fields};
use crate::secret_source::kms::is_here;

const INVALID_URL: &str = "the URL must have the form https://HOST[:PORT]/PATH";

/// A webhook that alarms can notify.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Webhook {
    /// The SNS topic ARN by which alarms name it.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) topic: String,
    url: String,
    #[serde(default)]
    format: WebhookFormat,
    /// A file with the bearer token that the server presents.
    token_file: Option<PathBuf>,
    /// PEM certificates to trust instead of the system's.
    pub(crate) ca: Option<PathBuf>,
}

impl Webhook {
    /// Parses `ARN=URL`.
    pub(crate) fn parse_option(text: &str) -> Result<Self, &'static str> {
        let (topic, url) = text.split_once('=').ok_or("expected ARN=URL")?;
        Ok(Self {
            topic: input::identifier(topic)?,
            url: url.to_owned(),
            ..Self::default()
        })
    }

    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), Failed> {
        if let Some(file) = &mut self.token_file {
            place_file(folder, "[[webhook]] token_file", file)?;
        }
        if let Some(file) = &mut self.ca {
            place_file(folder, "[[webhook]] ca", file)?;
        }
        Ok(())
    }

    fn options(&self) -> Result<WebhookOptions, Failed> {
        let uri: Uri = self.url.trim().parse().map_err(|_| INVALID_URL)?;
        let (scheme, authority) = uri.scheme_str().zip(uri.authority()).ok_or(INVALID_URL)?;
        if authority.as_str().contains('@') {
            return Err("the URL must not contain credentials; use token_file".into());
        }
        if scheme == "http" && !is_here(authority.host()) {
            return Err("the URL must use https unless the webhook is on this machine".into());
        }
        if scheme == "http" && self.ca.is_some() {
            return Err("ca needs an https URL".into());
        }
        let origin = format!("{scheme}://{authority}").parse();
        let trusted = self.ca.as_deref().map(roots).transpose()?;
        let query = uri.query().map(|query| format!("?{query}"));
        let target = format!("{}{}", uri.path(), query.unwrap_or_default()).parse();
        let token = self.token_file.as_deref();
        let token = token.map(|file| read_secret(file, "the token file"));
        Ok(WebhookOptions {
            topic: self.topic.clone(),
            endpoint: Endpoint::new(origin.map_err(|_| INVALID_URL)?, trusted)?,
            target: target.map_err(|_| INVALID_URL)?,
            token: (token.transpose()?).map(|it| Secret::new(it.expose().as_bytes().to_vec())),
            format: self.format,
        })
    }
}

/// Checks the webhooks and reads their files. Nothing is sent.
pub(crate) fn open(configured: &[Webhook]) -> Result<Arc<Webhooks>, Failed> {
    let mut webhooks = Webhooks::default();
    for webhook in configured {
        let added = webhook.options().and_then(|it| Ok(webhooks.add(it)?));
        added.map_err(|error| format!("webhook {:?}: {error}", webhook.topic))?;
    }
    Ok(Arc::new(webhooks))
}
