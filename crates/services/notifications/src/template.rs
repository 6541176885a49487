//! Fills an operator's template with a notification. A JSON template is parsed before it is filled,
//! so no name can change its structure.

mod ready;

use std::time::Duration;

use serde_json::Value;
use strongroom_aws::time::iso8601;
use strongroom_base::{Secret, UnixMillis};
use strongroom_core::harm::ROUTINE;
use strongroom_core::unsealed::{BodyTemplate, Notification};

pub use ready::{ready_for, ready_names};

const TOKEN: &str = "token";
const EXPIRY: &str = "expiry";
const PLACEHOLDERS: [&str; 13] = [
    "subject", "text", "id", "time", "name", "server", "site", "node", "severity", "key", "action",
    EXPIRY, TOKEN,
];
/// How long the alert of an event stays open. No message ends it.
const EVENT_LIFETIME: Duration = Duration::from_secs(60 * 60);
/// How long the alert of a condition or alarm stays open if its end is lost.
const STATE_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);
const ELLIPSIS: &str = "...";

/// A valid template.
pub struct Template {
    body: Body,
    token: Option<Secret<String>>,
    has_expiry: bool,
}

enum Body {
    Json(Value),
    Text(String),
}

/// Why a template is refused. It can contain a secret, so no error repeats it.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTemplate {
    /// It is no ready template, and has no placeholder.
    #[error(
        "the template must be one of {}, or a body with a placeholder such as {{{{text}}}}",
        ready_names()
    )]
    Constant,
    /// It begins like JSON, but has an error in this line and column.
    #[error(
        "the template is invalid JSON at line {0}, column {1}; placeholders belong inside strings"
    )]
    Json(usize, usize),
    /// A placeholder is unknown, is not closed, or is in the name of a member.
    #[error(
        "the template has an invalid placeholder; write {{{{NAME}}}} in a value, where NAME is one of {}",
        PLACEHOLDERS.join(", ")
    )]
    Placeholder,
    /// A filter is unknown.
    #[error("the template has an unknown filter; use slack, code, or a length of at least 3 bytes")]
    Filter,
    /// It needs a token, and the webhook has none.
    #[error("the template contains a token; set token_file")]
    NoToken,
}

/// Returns the value of a placeholder.
type Lookup<'l> = &'l mut dyn FnMut(&str) -> String;

impl Template {
    /// Parses the name of a ready template, or a body. Takes the `token` if the body contains it.
    pub fn parse(text: &str, token: &mut Option<Secret<String>>) -> Result<Self, InvalidTemplate> {
        let text = ready::named(text).unwrap_or(text).trim();
        let body = match text.starts_with(['{', '[']) && !text.starts_with("{{") {
            true => Body::Json(
                serde_json::from_str(text)
                    .map_err(|error| InvalidTemplate::Json(error.line(), error.column()))?,
            ),
            false => Body::Text(text.to_owned()),
        };
        let (mut has_placeholder, mut has_token, mut has_expiry) = (false, false, false);
        body.fill(&mut |name| {
            has_placeholder = true;
            has_token |= name == TOKEN;
            has_expiry |= name == EXPIRY;
            String::new()
        })?;
        if !has_placeholder {
            return Err(InvalidTemplate::Constant);
        }
        let token = has_token.then(|| token.take().ok_or(InvalidTemplate::NoToken));
        Ok(Self {
            body,
            token: token.transpose()?,
            has_expiry,
        })
    }
}

impl BodyTemplate for Template {
    fn content_type(&self) -> &'static str {
        match self.body {
            Body::Json(_) => "application/json",
            Body::Text(_) => "text/plain; charset=UTF-8",
        }
    }

    /// A receiver that needs the expiry of an alert keeps a list of them, as Alertmanager does.
    fn needs_repetition(&self) -> bool {
        self.has_expiry
    }

    fn render(&self, notification: &Notification, site: &str, now: UnixMillis) -> String {
        let members: Value = serde_json::from_str(&notification.message).unwrap_or_default();
        let member = |name: &str| members.get(name).and_then(Value::as_str);
        let (alarm, id) = (member("AlarmArn"), &notification.id);
        let name = member("Name")
            .or_else(|| member("AlarmName"))
            .unwrap_or("test");
        // A condition names the site and node of its beginning, which can differ from today's.
        let site = match member("Type") {
            Some("Condition") => member("Site").unwrap_or_default(),
            _ => site,
        };
        let node = member("Node").unwrap_or_default();
        let (key, severity, lifetime) = match (member("Type"), alarm) {
            (_, Some(arn)) => (alert_key(&[site, arn]), "critical", STATE_LIFETIME),
            (Some("Condition"), _) => (
                alert_key(&[site, node, name, &notification.topic]),
                member("Severity").unwrap_or("warning"),
                STATE_LIFETIME,
            ),
            _ if name == ROUTINE => (id.clone(), "info", EVENT_LIFETIME),
            (Some("Test"), _) => (id.clone(), "info", EVENT_LIFETIME),
            _ => (id.clone(), "warning", EVENT_LIFETIME),
        };
        let (action, expiry) = match (member("State"), member("NewStateValue")) {
            (Some("ended"), _) | (_, Some("OK")) => ("resolve", notification.time),
            _ => ("trigger", now.max(notification.time).plus(lifetime)),
        };
        let filled = self.body.fill(&mut |placeholder| match placeholder {
            "subject" => notification.subject.clone(),
            "text" => notification.text.clone(),
            "id" => id.clone(),
            "time" => iso8601(notification.time),
            "name" => name.to_owned(),
            "server" => member("Server").unwrap_or("Strongroom").to_owned(),
            "site" => site.to_owned(),
            "node" => node.to_owned(),
            "severity" => severity.to_owned(),
            "key" => key.clone(),
            "action" => action.to_owned(),
            EXPIRY => iso8601(expiry),
            TOKEN => self
                .token
                .as_ref()
                .map(|token| token.expose().clone())
                .unwrap_or_default(),
            _ => String::new(),
        });
        // No error depends on the values, so `parse` has found them all.
        filled.unwrap_or_default()
    }
}

impl Body {
    fn fill(&self, lookup: Lookup<'_>) -> Result<String, InvalidTemplate> {
        match self {
            Self::Text(text) => fill_text(text, lookup),
            Self::Json(json) => {
                let mut json = json.clone();
                fill_json(&mut json, lookup)?;
                Ok(json.to_string())
            }
        }
    }
}

/// Joins the parts that are not empty. The longest comes last, because a receiver may cut the key.
fn alert_key(parts: &[&str]) -> String {
    Vec::from_iter(parts.iter().copied().filter(|part| !part.is_empty())).join(" ")
}

fn fill_json(json: &mut Value, lookup: Lookup<'_>) -> Result<(), InvalidTemplate> {
    match json {
        Value::String(text) => *text = fill_text(text, lookup)?,
        Value::Array(items) => {
            for item in items {
                fill_json(item, lookup)?;
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                if name.contains("{{") {
                    return Err(InvalidTemplate::Placeholder);
                }
                fill_json(member, lookup)?;
            }
        }
        _ => {}
    }
    Ok(())
}

fn fill_text(mut text: &str, lookup: Lookup<'_>) -> Result<String, InvalidTemplate> {
    let mut filled = String::new();
    while let Some((literal, rest)) = text.split_once("{{") {
        let (placeholder, rest) = rest.split_once("}}").ok_or(InvalidTemplate::Placeholder)?;
        let mut words = placeholder.split('|').map(str::trim);
        let name = words.next().filter(|name| PLACEHOLDERS.contains(name));
        let mut value = lookup(name.ok_or(InvalidTemplate::Placeholder)?);
        for filter in words {
            value = filtered(&value, filter).ok_or(InvalidTemplate::Filter)?;
        }
        filled.extend([literal, value.as_str()]);
        text = rest;
    }
    Ok(filled + text)
}

fn filtered(value: &str, filter: &str) -> Option<String> {
    Some(match filter {
        // Slack, "Formatting text": unescaped, these characters form links and mentions.
        "slack" => value
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;"),
        // Markdown has no escapes in a code block, and Mattermost translates `<!channel>` even
        // there. A zero-width space breaks both a fence and a mention. A single backtick gets none,
        // because the reader would copy it with the command that follows. The second pass separates
        // the pairs of a longer run.
        "code" => value
            .replace("``", "`\u{200b}`")
            .replace("``", "`\u{200b}`")
            .replace('<', "<\u{200b}"),
        _ => {
            let limit: usize = filter.parse().ok()?;
            let kept = limit.checked_sub(ELLIPSIS.len())?;
            if value.len() <= limit {
                return Some(value.to_owned());
            }
            let start = (0..=kept).rev().find_map(|end| value.get(..end))?;
            // The beginning of a command could do something else than the whole.
            let line = start.rsplit('\n').next().unwrap_or_default();
            let has_command = line.contains("aws ") || line.contains("strongroom ");
            let earlier = start.strip_suffix(line);
            let earlier = earlier.filter(|lines| has_command && !lines.is_empty());
            format!("{}{ELLIPSIS}", earlier.unwrap_or(start))
        }
    })
}
