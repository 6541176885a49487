//! The URL of a webhook that is a mail server: `smtp://HOST[:PORT]?from=ADDRESS&to=ADDRESS`.

use std::str::FromStr;

use http::Uri;
use strongroom_aws::s3::address::percent_decode;

/// RFC 8314 §3.3 and RFC 6409 §3.1.
const IMPLICIT_TLS_PORT: u16 = 465;
const SUBMISSION_PORT: u16 = 587;
/// RFC 5321 §4.5.3.1.3, without the angle brackets.
const ADDRESS_LENGTH_MAX: usize = 254;

/// A valid URL. Its addresses are safe in SMTP commands and in headers.
#[derive(Debug, PartialEq, Eq)]
pub struct MailUrl {
    /// A name or an address, which has brackets if it is one of IPv6.
    pub host: String,
    pub(super) port: u16,
    /// Whether TLS begins with the connection, instead of by STARTTLS.
    pub is_implicit_tls: bool,
    pub(super) from: String,
    pub(super) to: String,
    /// The name for the login.
    pub user: Option<String>,
}

/// Why a URL is refused. It can contain a secret, so no error repeats it.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidMailUrl {
    /// It has a path, a fragment, an invalid host or port, or an unknown or missing parameter.
    #[error(
        "the URL of a mail server must have the form smtp://HOST[:PORT]?from=ADDRESS&to=ADDRESS[&user=NAME]"
    )]
    Form,
    /// It has credentials before the host.
    #[error(
        "the URL must not contain credentials; add &user=NAME, and put the password in token_file"
    )]
    Credentials,
    /// It has several recipients.
    #[error("the URL must have one recipient; use a mailing list, or a [[webhook]] table for each")]
    Recipients,
    /// The value of this parameter is no plain address.
    #[error("`{0}` in the URL must be a plain ASCII address, such as ops@example.com")]
    Address(&'static str),
}

impl MailUrl {
    /// Returns whether `url` has the scheme of a mail server.
    pub fn is_meant(url: &str) -> bool {
        ["smtp://", "smtps://"]
            .iter()
            .any(|scheme| url.trim().starts_with(scheme))
    }

    pub(super) fn address(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    pub(super) fn sender_domain(&self) -> &str {
        self.from.rsplit('@').next().unwrap_or_default()
    }
}

impl FromStr for MailUrl {
    type Err = InvalidMailUrl;

    fn from_str(text: &str) -> Result<Self, InvalidMailUrl> {
        use InvalidMailUrl::Form;
        let uri: Uri = text.trim().parse().map_err(|_| Form)?;
        let authority = uri.authority().ok_or(Form)?;
        if authority.as_str().contains('@') {
            return Err(InvalidMailUrl::Credentials);
        }
        let (is_implicit_tls, default_port) = match uri.scheme_str() {
            Some("smtps") => (true, IMPLICIT_TLS_PORT),
            Some("smtp") => (false, SUBMISSION_PORT),
            _ => return Err(Form),
        };
        // `Uri` reports an invalid port as absent, and drops a fragment.
        let port = match authority.as_str() == authority.host() {
            true => default_port,
            false => authority.port_u16().filter(|port| *port != 0).ok_or(Form)?,
        };
        if authority.host().is_empty() || !["", "/"].contains(&uri.path()) || text.contains('#') {
            return Err(Form);
        }
        let (mut from, mut to, mut user) = (None, None, None);
        for pair in uri.query().ok_or(Form)?.split('&') {
            let (name, value) = pair.split_once('=').ok_or(Form)?;
            let value = percent_decode(value).map_err(|_| Form)?.into_owned();
            match name {
                "to" if to.is_some() || value.contains(',') => {
                    return Err(InvalidMailUrl::Recipients);
                }
                "to" => to = Some(address("to", value)?),
                "from" if from.is_none() => from = Some(address("from", value)?),
                "user"
                    if user.is_none() && !value.is_empty() && !value.contains(char::is_control) =>
                {
                    user = Some(value);
                }
                _ => return Err(Form),
            }
        }
        Ok(Self {
            host: authority.host().to_owned(),
            port,
            is_implicit_tls,
            from: from.ok_or(Form)?,
            to: to.ok_or(Form)?,
            user,
        })
    }
}

/// RFC 5321 §4.1.2, without quoted strings and address literals.
fn address(parameter: &'static str, text: String) -> Result<String, InvalidMailUrl> {
    let is_dotted = |part: &str, others: &[u8]| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || others.contains(&byte);
        part.split('.')
            .all(|atom| !atom.is_empty() && atom.bytes().all(is_allowed))
    };
    let is_valid = text.len() <= ADDRESS_LENGTH_MAX
        && text.split_once('@').is_some_and(|(local, domain)| {
            is_dotted(local, b"!#$%&'*+-/=?^_`{|}~") && is_dotted(domain, b"-")
        });
    is_valid
        .then_some(text)
        .ok_or(InvalidMailUrl::Address(parameter))
}

#[cfg(test)]
mod tests;
