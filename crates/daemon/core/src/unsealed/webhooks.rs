//! The webhooks of the configuration, which receive alarms, health conditions and events. A caller
//! names a webhook by its topic ARN and never supplies an address. Redirects are not followed.

mod formats;
mod heartbeat;
mod pause;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, RETRY_AFTER, USER_AGENT};
use http::uri::PathAndQuery;
use http::{HeaderValue, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use strongroom_base::id::{AccountId, Region};
use strongroom_base::{Env, Secret, UnixMillis};
use strongroom_http_client::{Endpoint, Flowing, bearer};

use crate::catalog::Task;
use crate::threads::sharded::locked;
use pause::Pause;

pub use formats::{BodyTemplate, Notification, WebhookFormat};
pub use heartbeat::Heartbeat;

const AGENT: &str = "Strongroom";
const WEBHOOKS_MAX: usize = 1024;
/// The timeout of one attempt, including the connection.
const TIMEOUT: Duration = Duration::from_secs(10);
/// SNS API, CreateTopic.
const NAME_LENGTH_MAX: usize = 256;

/// How often open alerts are sent again to a receiver that forgets them when it restarts
/// (Alertmanager's documentation, "Alerts API").
pub const REPETITION_INTERVAL: Duration = Duration::from_secs(30);
/// How long the end of an alert is repeated too, so that such a receiver passes it on.
pub const END_REPETITION_TIME: Duration = Duration::from_secs(5 * 60);

/// A `[[webhook]]` table.
pub struct WebhookOptions {
    /// The SNS topic ARN by which alarms name the webhook.
    pub topic: String,
    /// Where its notifications go.
    pub receiver: Receiver,
    /// The bearer token that authenticates the server to the webhook.
    pub token: Option<Secret<Vec<u8>>>,
    /// The form of the request body.
    pub format: WebhookFormat,
    /// A template for the request body. If present, it is used instead of `format`.
    pub template: Option<Box<dyn BodyTemplate>>,
}

/// The destination of a webhook.
pub enum Receiver {
    /// The scheme, host and port, and the path and query. The path and query can contain a secret,
    /// and are never logged.
    Http(Endpoint, PathAndQuery),
    /// A mail server.
    Mail(Box<dyn Mailer>),
}

/// Sends notifications as e-mail.
pub trait Mailer: Send + Sync {
    /// Makes one attempt, of limited duration, to send a message whose text is `body`.
    fn send<'m>(
        &'m self,
        notification: &'m Notification,
        body: &'m str,
    ) -> Task<'m, Result<(), Refusal>>;
}

/// The configured webhooks.
#[derive(Default)]
pub struct Webhooks {
    by_topic: BTreeMap<String, Webhook>,
    site: OnceLock<String>,
}

struct Webhook {
    account: AccountId,
    region: Region,
    receiver: Receiver,
    authorization: Option<HeaderValue>,
    format: WebhookFormat,
    template: Option<Box<dyn BodyTemplate>>,
    env: Env,
    /// Shared by alarms, conditions and events, because the receiver rate-limits them together.
    pause: Mutex<Pause>,
}

/// A failed attempt.
pub struct Refusal {
    pub error: DeliveryError,
    /// The detailed cause. It may reveal the address, so only the server's log may show it.
    pub cause: String,
    /// The receiver's `Retry-After`.
    pub retry_after: Option<String>,
}

/// Why a notification was not delivered. Accounts see this, so it reveals nothing of the address.
#[derive(Clone, Copy, Debug)]
pub enum DeliveryError {
    Expired,
    NotConfigured,
    NoResponse,
    Status(StatusCode),
    /// A mail server offers no TLS, or its certificate is not trusted.
    MailInsecure,
    /// A mail server refused the login, the sender or the recipient with this code, or asked for a
    /// later attempt.
    MailRefused(u16),
    /// A mail server rejected the content with this code.
    MailRejected(u16),
}

impl DeliveryError {
    /// Returns whether the webhook rejected the message itself, so that a retry would only delay
    /// the following messages.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Status(status) if [400, 413, 422].contains(&status.as_u16()))
            || matches!(self, Self::MailRejected(_))
    }
}

impl fmt::Display for DeliveryError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Expired => out.write_str("The notification is older than 24 hours."),
            Self::NotConfigured => out.write_str("No [[webhook]] table has this topic."),
            Self::NoResponse => out.write_str("The webhook did not respond."),
            Self::Status(code) => {
                write!(out, "The webhook returned HTTP status {}.", code.as_u16())
            }
            Self::MailInsecure => out.write_str("The mail server offers no trusted TLS."),
            Self::MailRefused(code @ ..500) => write!(
                out,
                "The mail server returned SMTP code {code}, which is a temporary failure."
            ),
            Self::MailRefused(code) | Self::MailRejected(code) => {
                write!(out, "The mail server returned SMTP code {code}.")
            }
        }
    }
}

impl Webhooks {
    /// Adds a webhook.
    ///
    /// # Errors
    /// A message that names the invalid setting.
    pub fn add(&mut self, env: &Env, options: WebhookOptions) -> Result<(), String> {
        let (region, account) = parse_topic(&options.topic).ok_or(
            "the topic must be arn:aws:sns:REGION:ACCOUNT:NAME, where NAME has letters, digits, \
             hyphens or underscores",
        )?;
        if self.by_topic.contains_key(&options.topic) {
            return Err("the topic is configured twice".into());
        }
        if self.by_topic.len() == WEBHOOKS_MAX {
            return Err(format!("at most {WEBHOOKS_MAX} webhooks can be configured"));
        }
        let webhook = Webhook {
            account,
            region,
            receiver: options.receiver,
            authorization: options.token.as_ref().map(bearer).transpose()?,
            format: options.format,
            template: options.template,
            env: env.clone(),
            pause: Mutex::default(),
        };
        self.by_topic.insert(options.topic, webhook);
        Ok(())
    }

    /// Sets the ID by which templates name the site that sends the notifications. It is unknown
    /// until the data folder is open. Only the first call has an effect.
    pub fn set_site(&self, site: &str) {
        self.site.get_or_init(|| site.to_owned());
    }

    /// Returns the topics of all webhooks.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.by_topic.keys().map(String::as_str)
    }

    /// Returns whether the alarms of `account` in `region` may notify `topic`.
    pub fn serves(&self, topic: &str, account: AccountId, region: &Region) -> bool {
        let webhook = self.by_topic.get(topic);
        webhook.is_some_and(|webhook| webhook.account == account && webhook.region == *region)
    }

    /// Returns the account in the topic of a configured webhook.
    pub fn account(&self, topic: &str) -> Option<AccountId> {
        self.by_topic.get(topic).map(|webhook| webhook.account)
    }

    /// Returns the account and Region in `topic`, if its webhook needs open alerts again every
    /// [`REPETITION_INTERVAL`].
    pub fn repeating(&self, topic: &str) -> Option<(AccountId, &Region)> {
        let webhook = self.by_topic.get(topic)?;
        let is_needed = webhook.template.as_ref()?.needs_repetition();
        is_needed.then_some((webhook.account, &webhook.region))
    }

    /// Returns whether the webhook is paused after a failure, and that pause began recently. The
    /// caller should then skip its attempt, which would send nothing and only count the same
    /// failure again. Once the pause has lasted longer, this returns `false`, so that the next
    /// attempt counts as a further failure.
    pub fn is_pausing(&self, topic: &str) -> bool {
        self.by_topic
            .get(topic)
            .is_some_and(|webhook| locked(&webhook.pause).is_recent(webhook.env.clock.monotonic()))
    }

    /// Posts a notification once. Any 2xx status is a success. While the receiver needs a pause,
    /// nothing is sent, and its last error is returned again.
    pub async fn post(&self, notification: &Notification) -> Result<(), DeliveryError> {
        let topic = notification.topic.as_str();
        let webhook = self
            .by_topic
            .get(topic)
            .ok_or(DeliveryError::NotConfigured)?;
        let clock = &webhook.env.clock;
        locked(&webhook.pause).check(clock.monotonic())?;
        let site = self.site.get().map_or("", String::as_str);
        let Err(refusal) = webhook.send(notification, site, clock.now()).await else {
            locked(&webhook.pause).count_success();
            return Ok(());
        };
        let Refusal {
            error,
            cause,
            retry_after,
        } = refusal;
        tracing::warn!(topic, cause, "a webhook did not accept a notification");
        let requested = retry_after.and_then(|value| pause::requested(&value, clock.now()));
        locked(&webhook.pause).count_failure(clock.monotonic(), error, requested);
        Err(error)
    }
}

impl Webhook {
    async fn send(
        &self,
        notification: &Notification,
        site: &str,
        now: UnixMillis,
    ) -> Result<(), Refusal> {
        let body = match (&self.template, &self.receiver) {
            (Some(template), _) => template.render(notification, site, now),
            (None, Receiver::Http(..)) => self.format.render(notification),
            (None, Receiver::Mail(_)) => notification.text.clone(),
        };
        match &self.receiver {
            Receiver::Http(endpoint, target) => {
                let request = self.request((endpoint, target), notification, &body);
                exchange(endpoint, request).await
            }
            Receiver::Mail(mailer) => mailer.send(notification, &body).await,
        }
    }

    /// Builds the HTTP request. It has the headers of SNS, whatever the format of its body.
    fn request(
        &self,
        (endpoint, target): (&Endpoint, &PathAndQuery),
        Notification { id, topic, .. }: &Notification,
        body: &str,
    ) -> http::Result<Request<Full<Bytes>>> {
        let mut request = Request::post(target.as_str())
            .header(HOST, endpoint.authority())
            .header(USER_AGENT, AGENT)
            .header("x-amz-sns-message-type", "Notification")
            .header("x-amz-sns-message-id", id)
            .header("x-amz-sns-topic-arn", topic);
        request = match (&self.template, self.format) {
            (Some(template), _) => request.header(CONTENT_TYPE, template.content_type()),
            (None, WebhookFormat::Raw) => request
                .header(CONTENT_TYPE, "application/json")
                .header("x-amz-sns-rawdelivery", "true"),
            (None, WebhookFormat::Sns) => request.header(CONTENT_TYPE, "text/plain; charset=UTF-8"),
            (None, WebhookFormat::Slack) => request.header(CONTENT_TYPE, "application/json"),
        };
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        request.body(Full::from(body.to_owned()))
    }
}

/// Sends one request. It does not wait for the body of the response.
async fn exchange(
    endpoint: &Endpoint,
    request: http::Result<Request<Full<Bytes>>>,
) -> Result<(), Refusal> {
    let send = async {
        let request = request.map_err(|error| error.to_string())?;
        let request: Request<Flowing> = request.map(|body| body.map_err(Into::into).boxed_unsync());
        let mut flow = endpoint
            .open_flow()
            .await
            .map_err(|error| error.to_string())?;
        flow.send(request).await.map_err(|error| error.to_string())
    };
    let response = tokio::time::timeout(TIMEOUT, send)
        .await
        .unwrap_or_else(|_| Err("the request timed out".to_owned()))
        .map_err(|cause| Refusal {
            error: DeliveryError::NoResponse,
            cause,
            retry_after: None,
        })?;
    match response.status() {
        status if status.is_success() => Ok(()),
        status => Err(Refusal {
            error: DeliveryError::Status(status),
            cause: format!("HTTP status {status}"),
            retry_after: response
                .headers()
                .get(RETRY_AFTER)
                .and_then(|value| Some(value.to_str().ok()?.to_owned())),
        }),
    }
}

fn parse_topic(arn: &str) -> Option<(Region, AccountId)> {
    let parts: Vec<&str> = arn.split(':').collect();
    let ["arn", partition, "sns", region, account, name] = parts[..] else {
        return None;
    };
    let region: Region = region.parse().ok()?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_valid = partition == region.partition()
        && (1..=NAME_LENGTH_MAX).contains(&name.len())
        && name.bytes().all(is_allowed);
    is_valid.then_some((region, account.parse().ok()?))
}
