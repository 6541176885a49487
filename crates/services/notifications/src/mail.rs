//! Sends a notification as e-mail through a relay. Only a relay on this machine may be used without
//! TLS, and a failed handshake never falls back to plain text.

mod url;

use std::io;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use mail_send::mail_builder::MessageBuilder;
use mail_send::mail_builder::headers::date::Date;
use mail_send::mail_builder::headers::raw::Raw;
use mail_send::smtp::message::Parameters;
use mail_send::{Error, SmtpClient, SmtpClientBuilder};
use strongroom_base::Secret;
use strongroom_core::catalog::Task;
use strongroom_core::unsealed::{DeliveryError, Mailer, Notification, Refusal};
use strongroom_http_client::{Trusted, connector};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::message::one_line;
pub use url::{InvalidMailUrl, MailUrl};

/// The time for one attempt. Some servers delay their greeting by seconds, to deter spam.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The wait for the reply to QUIT, after the server has accepted the message.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const SUBJECT_CHARS_MAX: usize = 200;
/// A word of a reply is hidden if it shares this many characters with the encoded credentials.
const ECHO_LENGTH_MIN: usize = 6;
const HIDDEN: &str = "[hidden]";

/// A mail server, with the sender and the recipient of one webhook.
pub struct Relay {
    url: MailUrl,
    password: Option<Secret<String>>,
    /// Absent for a relay on this machine that is used without TLS.
    tls: Option<TlsConnector>,
}

impl Relay {
    /// Uses TLS, with the `trusted` certificates or else those of the system.
    pub fn secure(
        url: MailUrl,
        password: Option<Secret<String>>,
        trusted: Option<Trusted>,
    ) -> io::Result<Self> {
        Ok(Self {
            url,
            password,
            tls: Some(connector(trusted)?),
        })
    }

    /// Uses no TLS. The caller has checked that the host is this machine.
    pub fn local(url: MailUrl, password: Option<Secret<String>>) -> Self {
        Self {
            url,
            password,
            tls: None,
        }
    }

    async fn attempt(&self, message: &[u8]) -> Result<(), Refusal> {
        let url = &self.url;
        let Some(tls) = &self.tls else {
            let stream = TcpStream::connect((url.address(), url.port)).await;
            let mut client = SmtpClient {
                stream: stream.map_err(|error| refusal(Error::Io(error)))?,
                timeout: TIMEOUT,
            };
            let greeting = client.read().await.map_err(refusal)?;
            if greeting.code() != 220 {
                return Err(refusal(Error::UnexpectedReply(greeting)));
            }
            return self.submit(client, message).await;
        };
        let mut builder =
            SmtpClientBuilder::new_with_tls_connector(url.address(), url.port, tls.clone())
                .implicit_tls(url.is_implicit_tls)
                .helo_host(url.sender_domain())
                .say_ehlo(false)
                .timeout(TIMEOUT);
        // The library would omit the brackets of an IPv6 address.
        builder.addr = format!("{}:{}", url.host, url.port);
        self.submit(builder.connect().await.map_err(refusal)?, message)
            .await
    }

    async fn submit<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        mut client: SmtpClient<S>,
        message: &[u8],
    ) -> Result<(), Refusal> {
        let (url, none) = (&self.url, Parameters::new());
        let offer = client.ehlo(url.sender_domain()).await.map_err(refusal)?;
        if let (Some(user), Some(password)) = (&url.user, &self.password) {
            let credentials =
                mail_send::Credentials::new(user.as_str(), password.expose().as_str());
            let login = client.authenticate(&credentials, &offer).await;
            login.map_err(|error| {
                let mut refusal = refusal(error);
                refusal.cause = without_password(&refusal.cause, user, password.expose());
                refusal
            })?;
        }
        client.mail_from(&url.from, &none).await.map_err(refusal)?;
        client.rcpt_to(&url.to, &none).await.map_err(refusal)?;
        if let Err(error) = client.data(message).await {
            // RFC 3463 §3.3: the mailbox is full, and can be emptied.
            let is_full = matches!(&error, Error::UnexpectedReply(reply) if reply.esc == [5, 2, 2]);
            let mut refusal = refusal(error);
            // RFC 5321 §4.2.5: after a permanent failure here, the same message must not be repeated.
            if let DeliveryError::MailRefused(code @ 500..) = refusal.error
                && !is_full
            {
                refusal.error = DeliveryError::MailRejected(code);
            }
            return Err(refusal);
        }
        // The server has taken the message, whatever follows.
        let _closed = timeout(QUIT_TIMEOUT, client.quit()).await;
        Ok(())
    }

    fn compose(&self, notification: &Notification, body: &str) -> io::Result<Vec<u8>> {
        let url = &self.url;
        let subject = String::from_iter(
            one_line(&notification.subject)
                .chars()
                .take(SUBJECT_CHARS_MAX),
        );
        // RFC 2047 §6.1: a reader would decode a name that looks like an encoded word.
        let subject = subject.replace("=?", "=\u{200b}?");
        MessageBuilder::new()
            .from(("Strongroom", url.from.as_str()))
            .to(url.to.as_str())
            .subject(format!("[Strongroom] {subject}"))
            .date(Date::new(notification.time.seconds()))
            // Mailboxes drop a repeated message by this ID.
            .message_id(format!("{}@{}", notification.id, url.sender_domain()))
            // RFC 3834 §5: no automatic replies.
            .header("Auto-Submitted", Raw::new("auto-generated"))
            .text_body(body)
            .write_to_vec()
    }
}

impl Mailer for Relay {
    fn send<'m>(
        &'m self,
        notification: &'m Notification,
        body: &'m str,
    ) -> Task<'m, Result<(), Refusal>> {
        Box::pin(async move {
            let message = self.compose(notification, body);
            let message = message.map_err(|error| refusal(Error::Io(error)))?;
            let attempt = timeout(TIMEOUT, self.attempt(&message)).await;
            attempt.unwrap_or_else(|_| Err(refusal(Error::Timeout)))
        })
    }
}

fn describe_reply(code: u16, status: [u8; 3], text: &str) -> String {
    let status = match status {
        [0, ..] => String::new(),
        [class, subject, detail] => format!(" {class}.{subject}.{detail}"),
    };
    format!("the mail server answered {code}{status} {}", one_line(text))
}

/// A reply can repeat the client's command or a part of it, which has the password in base64.
fn without_password(text: &str, user: &str, password: &str) -> String {
    let plain = Secret::new(format!("\0{user}\0{password}"));
    let sent =
        [plain.expose().as_str(), password].map(|it| Secret::new(STANDARD_NO_PAD.encode(it)));
    let is_echo = |word: &str| {
        sent.iter().any(|sent| {
            let sent = sent.expose();
            let length = sent.len().min(ECHO_LENGTH_MIN);
            let mut parts = (0..sent.len()).filter_map(|start| sent.get(start..start + length));
            parts.any(|part| word.contains(part))
        })
    };
    let text = text.replace(password, HIDDEN);
    let words = text.split(' ');
    Vec::from_iter(words.map(|word| if is_echo(word) { HIDDEN } else { word })).join(" ")
}

fn refusal(error: Error) -> Refusal {
    let (error, cause) = match error {
        Error::AuthenticationFailed(reply) => {
            let answer = describe_reply(reply.code(), reply.esc, &reply.message);
            // RFC 4954 §6: only this code can mean wrong credentials, and servers also use it for
            // a login that their settings forbid.
            let advice = match reply.code() {
                535 => "; if that names no other cause, check `user` in the URL, and token_file",
                _ => "",
            };
            (
                DeliveryError::MailRefused(reply.code()),
                format!("the login failed: {answer}{advice}"),
            )
        }
        // RFC 4954 §4: the code of a server that is asked for a mechanism which it does not offer.
        Error::UnsupportedAuthMechanism => (
            DeliveryError::MailRefused(504),
            "the server offers no login by PLAIN or LOGIN; it may need TLS, or no `user`"
                .to_owned(),
        ),
        Error::UnexpectedReply(reply) => (
            DeliveryError::MailRefused(reply.code()),
            describe_reply(reply.code(), reply.esc, &reply.message),
        ),
        Error::MissingStartTls => (
            DeliveryError::MailInsecure,
            "the server does not offer STARTTLS; try smtps:// and port 465".to_owned(),
        ),
        Error::Tls(error) => (
            DeliveryError::MailInsecure,
            format!("TLS failed: {error}; check the scheme and port, or set ca"),
        ),
        error => (DeliveryError::NoResponse, error.to_string()),
    };
    Refusal {
        error,
        cause,
        retry_after: None,
    }
}
