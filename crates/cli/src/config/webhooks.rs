//! The `[[webhook]]` and `[heartbeat]` tables of the configuration, and the `--webhook` option of
//! `strongroom dev`. A URL can contain a secret, so no error repeats it.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use http::Uri;
use http::uri::PathAndQuery;
use serde::Deserialize;
use strongroom_base::command::{CONFIG, ENDPOINT_URL, Target};
use strongroom_base::{Env, Secret, hex};
use strongroom_core::nodes::NodeOptions;
use strongroom_core::unsealed::{
    BodyTemplate, Heartbeat, Machine, Receiver, WebhookFormat, WebhookOptions, Webhooks,
};
use strongroom_crypto::digest::sha256;
use strongroom_http_client::{Endpoint, roots};
use strongroom_server::services::CATALOG;
use strongroom_service_notifications::conditions::Sender;
use strongroom_service_notifications::mail::{MailUrl, Relay};
use strongroom_service_notifications::template::{Template, ready_for, ready_names};
use strongroom_service_notifications::{Automation, Rule, Scope, Subscription, check_limits};

use crate::BoxError;
use crate::config::delivery::read_secret;
use crate::config::paths::place_file;
use crate::config::secret_source::kms::is_here;
use crate::input::{self, fields};

const INVALID_URL: &str = "the URL must have the form https://HOST[:PORT]/PATH";
/// The length of the ID of a site or a data folder.
const ID_BYTES: usize = 6;
const HEARTBEAT_SECONDS: u64 = 60;
const HEARTBEAT_SECONDS_MAX: u64 = 24 * 60 * 60;

/// A webhook that alarms can notify, and its subscriptions.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Webhook {
    /// The SNS topic ARN by which alarms name it.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) topic: String,
    url: Option<String>,
    /// A file with the URL, for one that contains a secret.
    url_file: Option<PathBuf>,
    format: Option<WebhookFormat>,
    /// The name of a ready template, or a body with placeholders.
    template: Option<String>,
    /// A file with the bearer token that the server presents, or its password for a mail server.
    token_file: Option<PathBuf>,
    /// PEM certificates to trust instead of the system's.
    pub(crate) ca: Option<PathBuf>,
    #[serde(default)]
    scope: Audience,
    #[serde(default)]
    conditions: bool,
    #[serde(default)]
    events: Vec<Event>,
    /// The ARNs of the users and roles whose routine changes are left out.
    #[serde(default)]
    automation: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Audience {
    /// The account in the topic.
    #[default]
    Account,
    Server,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "invalid value: an event, expected a name, or a table with `name` and `resource`"
)]
enum Event {
    Named(String),
    OfResource { name: String, resource: String },
}

/// The `[heartbeat]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HeartbeatTable {
    url: Option<String>,
    url_file: Option<PathBuf>,
    pub(crate) ca: Option<PathBuf>,
    interval_seconds: Option<u64>,
}

impl Webhook {
    /// Parses `ARN=URL`.
    pub(crate) fn parse_option(text: &str) -> Result<Self, &'static str> {
        let (topic, url) = text.split_once('=').ok_or("expected ARN=URL")?;
        Ok(Self {
            topic: input::identifier(topic)?,
            url: Some(url.to_owned()),
            ..Self::default()
        })
    }

    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        place_all(
            folder,
            [
                ("[[webhook]] url_file", &mut self.url_file),
                ("[[webhook]] token_file", &mut self.token_file),
                ("[[webhook]] ca", &mut self.ca),
            ],
        )
    }

    /// Returns a text that is equal on nodes that give this webhook the same messages.
    pub(crate) fn fingerprint(&self) -> String {
        let Self {
            topic,
            scope,
            conditions,
            events,
            automation,
            ..
        } = self;
        match *conditions || !events.is_empty() {
            true if automation.is_empty() => format!("{topic} {scope:?} {conditions} {events:?}"),
            true => format!("{topic} {scope:?} {conditions} {events:?} {automation:?}"),
            // As in version 0.7.0, whose nodes would otherwise seem to differ.
            false => topic.clone(),
        }
    }

    /// Returns the remedy for a receiver that has rejected the body of a request.
    pub(crate) fn body_remedy(&self) -> Result<String, BoxError> {
        let ready = match self.options()?.receiver {
            Receiver::Http(endpoint, target) => template_for(&endpoint, &target),
            Receiver::Mail(_) => None,
        };
        let instead = self.format.map_or("", |_| " in place of `format`");
        Ok(match ready {
            Some(name) if self.template.as_deref() == Some(name) => {
                format!(
                    "The URL looks like one for the template {name}; check the URL and the token."
                )
            }
            Some(name) => format!("Set template = \"{name}\"{instead} in its [[webhook]] table."),
            None => format!(
                "Set `template`{instead} in its [[webhook]] table: one of {}, or the body that the receiver expects.",
                ready_names()
            ),
        })
    }

    fn options(&self) -> Result<WebhookOptions, BoxError> {
        let url = read_url(self.url.as_deref(), self.url_file.as_deref())?;
        let token = self.token_file.as_deref();
        let token = token.map(|file| read_secret(file, "the token file"));
        let mut token = token.transpose()?;
        if self.format.is_some() && MailUrl::is_meant(url.expose()) {
            return Err("a mail has no format; to change its text, set template".into());
        }
        // A relay takes the token first, so that no template can put its password into a mail.
        let receiver = receiver(url.expose(), self.ca.as_deref(), &mut token)?;
        if self.format.is_some() && self.template.is_some() {
            return Err("set either format or template".into());
        }
        let template: Option<Box<dyn BodyTemplate>> = match &self.template {
            Some(text) => Some(Box::new(Template::parse(text, &mut token)?)),
            None => None,
        };
        Ok(WebhookOptions {
            topic: self.topic.clone(),
            receiver,
            token: token.map(|it| Secret::new(it.expose().as_bytes().to_vec())),
            format: self.format.unwrap_or_default(),
            template,
        })
    }

    fn subscription(&self, webhooks: &Webhooks) -> Result<Subscription, BoxError> {
        let scope = match self.scope {
            Audience::Server => Scope::Server,
            Audience::Account => Scope::Account(
                webhooks
                    .account(&self.topic)
                    .ok_or("the topic is unknown")?,
            ),
        };
        let mut events = Vec::new();
        for event in &self.events {
            events.extend(match event {
                Event::Named(name) => Rule::parse(&CATALOG, name, None)?,
                Event::OfResource { name, resource } => {
                    Rule::parse(&CATALOG, name, Some(resource))?
                }
            });
        }
        let automation = self.automation.iter().map(|arn| Automation::parse(arn));
        Ok(Subscription {
            automation: automation.collect::<Result<_, _>>()?,
            topic: self.topic.clone(),
            scope,
            conditions: self.conditions,
            events,
        })
    }

    fn fault(&self, error: &BoxError) -> BoxError {
        format!("webhook {:?}: {error}", self.topic).into()
    }
}

impl HeartbeatTable {
    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        place_all(
            folder,
            [
                ("[heartbeat] url_file", &mut self.url_file),
                ("[heartbeat] ca", &mut self.ca),
            ],
        )
    }

    /// Checks the table and reads its files. Nothing is sent.
    pub(crate) fn open(&self) -> Result<Heartbeat, BoxError> {
        let seconds = self.interval_seconds.unwrap_or(HEARTBEAT_SECONDS);
        if !(1..=HEARTBEAT_SECONDS_MAX).contains(&seconds) {
            return Err(format!(
                "[heartbeat] interval_seconds must be from 1 to {HEARTBEAT_SECONDS_MAX}"
            )
            .into());
        }
        let (endpoint, target) = read_url(self.url.as_deref(), self.url_file.as_deref())
            .and_then(|url| parse_url(url.expose(), self.ca.as_deref()))
            .map_err(|error| format!("[heartbeat]: {error}"))?;
        Ok(Heartbeat {
            endpoint,
            target,
            interval: Duration::from_secs(seconds),
        })
    }
}

/// Checks the webhooks and reads their files. Nothing is sent.
pub(crate) fn open(configured: &[Webhook]) -> Result<Arc<Webhooks>, BoxError> {
    let (env, mut webhooks) = (Env::system(), Webhooks::default());
    for webhook in configured {
        let added = webhook.options().and_then(|it| Ok(webhooks.add(&env, it)?));
        added.map_err(|error| webhook.fault(&error))?;
    }
    Ok(Arc::new(webhooks))
}

/// Checks the subscriptions of the `webhooks` that [`open`] has returned.
pub(crate) fn subscriptions(
    configured: &[Webhook],
    webhooks: &Webhooks,
) -> Result<Vec<Subscription>, BoxError> {
    let subscribe = |webhook: &Webhook| {
        webhook
            .subscription(webhooks)
            .map_err(|error| webhook.fault(&error))
    };
    let subscriptions = configured
        .iter()
        .map(subscribe)
        .collect::<Result<Vec<_>, _>>()?;
    check_limits(&subscriptions)?;
    Ok(subscriptions)
}

/// Identifies the server with the data folder `data` in its alerts.
///
/// A standby or a copy has the same store, configuration and perhaps host name as its original, so
/// a single server is known by what copying does not preserve.
pub(crate) fn sender(
    data: &Path,
    machine: Option<&Machine>,
    node: Option<&NodeOptions>,
) -> Result<Sender, BoxError> {
    let id = |parts: &[&[u8]]| hex::encode(sha256(parts).get(..ID_BYTES).unwrap_or_default());
    let found = data.metadata()?;
    let birth = found.created().ok();
    let birth = birth.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let machine = machine.and_then(|machine| machine.id.as_deref());
    let folder = id(&[
        &found.ino().to_be_bytes(),
        &birth.unwrap_or_default().as_nanos().to_be_bytes(),
        machine.unwrap_or_default(),
    ]);
    Ok(Sender {
        name: node.map_or_else(host_name, |node| node.name.clone()),
        site: node.map_or_else(|| folder.clone(), |node| id(&[&node.file.history])),
        node: node.map(|node| node.file.id),
        folder,
    })
}

/// Returns the server with this `endpoint` and `configuration` file, as the commands in its messages
/// name it.
pub(crate) fn target(endpoint: String, configuration: &Path) -> Target {
    let mut options = vec![(ENDPOINT_URL, endpoint)];
    // No other process can read a configuration that came through a pipe.
    let file = std::path::absolute(configuration).ok();
    let file = file.filter(|file| file.is_file());
    options.extend(file.map(|file| (CONFIG, file.display().to_string())));
    crate::advice::target(options)
}

/// Returns the name by which messages call this machine.
pub(crate) fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

/// Parses the URL of a webhook. A mail server takes the `token` as its password.
pub(crate) fn receiver(
    url: &str,
    ca: Option<&Path>,
    token: &mut Option<Secret<String>>,
) -> Result<Receiver, BoxError> {
    if !MailUrl::is_meant(url) {
        return parse_url(url, ca).map(|(endpoint, target)| Receiver::Http(endpoint, target));
    }
    let (url, password) = (url.parse::<MailUrl>()?, token.take());
    if url.user.is_some() != password.is_some() {
        return Err("the login at a mail server needs both &user=NAME in the URL and the password in a token file".into());
    }
    let relay = match url.is_implicit_tls || ca.is_some() || !is_here(&url.host) {
        true => Relay::secure(url, password, ca.map(roots).transpose()?)?,
        false => Relay::local(url, password),
    };
    Ok(Receiver::Mail(Box::new(relay)))
}

/// Splits a URL into the receiver and the target of its requests.
pub(crate) fn parse_url(
    url: &str,
    ca: Option<&Path>,
) -> Result<(Endpoint, PathAndQuery), BoxError> {
    let uri: Uri = url.trim().parse().map_err(|_| INVALID_URL)?;
    let (scheme, authority) = uri.scheme_str().zip(uri.authority()).ok_or(INVALID_URL)?;
    if authority.as_str().contains('@') {
        return Err("the URL must not contain credentials; use token_file".into());
    }
    if scheme == "http" && !is_here(authority.host()) {
        return Err("the URL must use https unless the webhook is on this machine".into());
    }
    if scheme == "http" && ca.is_some() {
        return Err("ca needs an https URL".into());
    }
    let origin = format!("{scheme}://{authority}").parse();
    let trusted = ca.map(roots).transpose()?;
    let query = uri.query().map(|query| format!("?{query}"));
    let target = format!("{}{}", uri.path(), query.unwrap_or_default()).parse();
    Ok((
        Endpoint::new(origin.map_err(|_| INVALID_URL)?, trusted)?,
        target.map_err(|_| INVALID_URL)?,
    ))
}

/// Returns the ready template for the result of [`parse_url`], if that reveals its service.
pub(crate) fn template_for(endpoint: &Endpoint, target: &PathAndQuery) -> Option<&'static str> {
    ready_for(endpoint.uri().host()?, target.path())
}

fn read_url(url: Option<&str>, file: Option<&Path>) -> Result<Secret<String>, BoxError> {
    match (url, file) {
        (Some(url), None) => Ok(Secret::new(url.to_owned())),
        (None, Some(file)) => Ok(read_secret(file, "the URL file")?),
        _ => Err("set either url or url_file".into()),
    }
}

fn place_all<const N: usize>(
    folder: &Path,
    files: [(&'static str, &mut Option<PathBuf>); N],
) -> Result<(), BoxError> {
    for (setting, file) in files {
        if let Some(file) = file {
            place_file(folder, setting, file)?;
        }
    }
    Ok(())
}
