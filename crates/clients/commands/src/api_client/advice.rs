//! Why a call was not done, and what to do next. It repeats what the server said, and makes nothing up.

use std::io::ErrorKind;

use strongroom_aws::text::NEEDS_APPROVAL;
use strongroom_base::id::Region;
use strongroom_credentials::remedies::{
    CHECK_CLOCKS, CHECK_PORT, explain_request, is_about_time, is_client_only,
};
use strongroom_credentials::settings::Settings;
use strongroom_credentials::variables::without_login;
use strongroom_http_client::{RequestError, TlsFault, Unreachable};

use super::{ApiClient, region_of};
use crate::shell::quoted;
use crate::table::printable;

const CHECK_ENDPOINT: &str = "check the endpoint: --endpoint-url URL, or AWS_ENDPOINT_URL";
const NO_ENDPOINT: &str = "no endpoint is set, so the request was for AWS; to call Strongroom, pass \
                           --endpoint-url or set AWS_ENDPOINT_URL";

/// What a call was about.
#[derive(Clone, Copy)]
pub struct Asked<'a> {
    /// The operation, such as `DescribeKey`.
    pub operation: &'a str,
    /// The key, as the person named it.
    pub key: Option<&'a str>,
}

impl<'a> Asked<'a> {
    /// A call that is about no key.
    pub fn of(operation: &'a str) -> Self {
        Self {
            operation,
            key: None,
        }
    }

    /// A call that is about `key`.
    pub fn about(operation: &'a str, key: &'a str) -> Self {
        Self {
            key: Some(key),
            ..Self::of(operation)
        }
    }
}

/// The error, and in lines of their own the cause of a denial and what to do next, where those are known.
pub(super) fn explained(error: &RequestError, asked: &Asked<'_>, api_client: &ApiClient) -> String {
    let (settings, client) = (&api_client.settings, &api_client.client);
    let region = client.region();
    let mut cause = None;
    let (text, next) = match error {
        RequestError::Unreachable(error) => unreachable(error, settings, region),
        RequestError::Credentials => (error.to_string(), None),
        RequestError::Refused { .. }
            if settings.is_region_asked_for
                && asked
                    .key
                    .and_then(region_of)
                    .is_some_and(|own| own != *region) =>
        {
            (
                error.to_string(),
                Some(format!("the key is not in {region}; remove --region")),
            )
        }
        // The policies allow the call, and the message has the next step.
        RequestError::Refused { message, .. } if message.contains(NEEDS_APPROVAL) => {
            (error.to_string(), None)
        }
        // AWS has no such command, and explains nothing.
        RequestError::Refused { code, .. }
            if code.starts_with("AccessDenied") && !settings.is_aws() =>
        {
            cause = api_client.explain_denial(error);
            (error.to_string(), client.request_id().map(explain_request))
        }
        RequestError::Refused { code, message } => {
            let next = api_client
                .explain_denial(error)
                .or_else(|| after_refusal(code, message, asked, settings, region));
            (error.to_string(), next)
        }
    };
    let lines = [text].into_iter().chain(cause).chain(next);
    Vec::from_iter(lines.map(|line| printable(&line))).join("\n  ")
}

fn unreachable(
    error: &Unreachable,
    settings: &Settings,
    region: &Region,
) -> (String, Option<String>) {
    let url = without_login(&settings.url(region).unwrap_or_default());
    let next = match error {
        _ if settings.endpoint.is_none() && !matches!(error, Unreachable::Tls(_)) => {
            NO_ENDPOINT.to_owned()
        }
        Unreachable::Tls(error) => after_handshake(TlsFault::of(error).as_ref(), settings),
        Unreachable::Connect(error) if error.kind() == ErrorKind::ConnectionRefused => {
            after_closed_port(&url).to_owned()
        }
        Unreachable::Proxy(_) => "check HTTPS_PROXY, or add the host to NO_PROXY".to_owned(),
        Unreachable::Ended(_) => format!("check the scheme, and {CHECK_PORT}"),
        Unreachable::Connect(_) | Unreachable::Timeout => CHECK_ENDPOINT.to_owned(),
    };
    (format!("cannot reach {url}: {error}"), Some(next))
}

fn after_closed_port(url: &str) -> &'static str {
    let is_here = ["//127.0.0.1", "//localhost", "//[::1]"]
        .iter()
        .any(|host| url.contains(host));
    match is_here {
        true if crate::package::has_unit_for(crate::package::CONFIG.as_ref()) => {
            "check the port, or start the server: systemctl start strongroom"
        }
        true if is_client_only() => "check the port, and that the server runs",
        true if url.starts_with("http:") => {
            "check the port, or start the server: strongroom serve, or for development strongroom dev"
        }
        true => "check the port, or start the server: strongroom serve",
        false => {
            "check the port, that the server runs, and that its `listen` setting is not 127.0.0.1"
        }
    }
}

fn after_handshake(fault: Option<&TlsFault>, settings: &Settings) -> String {
    match (fault, &settings.ca) {
        (Some(TlsFault::NotTls), _) => {
            format!("use http:// if the server has no [tls] table; otherwise {CHECK_PORT}")
        }
        (Some(TlsFault::Closed), _) => CHECK_PORT.to_owned(),
        (Some(TlsFault::Untrusted), None) => {
            "pass the CA certificate to trust: --ca FILE, or AWS_CA_BUNDLE".to_owned()
        }
        (Some(TlsFault::Untrusted), Some(ca)) => format!(
            "--ca or AWS_CA_BUNDLE: {} must contain the server's CA, and the server's certificate \
             file any intermediate CAs",
            ca.display()
        ),
        (Some(TlsFault::OtherNames(names)), _) if names.is_empty() => {
            "give the server a certificate with its host name as a subjectAltName".to_owned()
        }
        (Some(TlsFault::OtherNames(_)), _) => {
            "use that name in the URL, or give the server a certificate for this one".to_owned()
        }
        (Some(TlsFault::Expired(_)), _) => {
            "renew the certificate, or correct this machine's clock".to_owned()
        }
        (Some(TlsFault::NotYetValid(_)), _) => {
            "correct the clock of this machine, or of the one that issued the certificate"
                .to_owned()
        }
        (None, _) => "check the server's certificate and TLS settings".to_owned(),
    }
}

fn sign_in_again(settings: &Settings) -> &'static str {
    match settings.source.as_str() {
        "login" => "sign in again: strongroom login",
        _ => "sign in again, or unset AWS_SESSION_TOKEN if it is left over from another session",
    }
}

fn after_unknown_key(settings: &Settings) -> String {
    if settings.endpoint.is_none() {
        return NO_ENDPOINT.to_owned();
    }
    let Some(key) = &settings.access_key else {
        return "the server refuses its own session; check that the endpoint leads to one server or cluster".to_owned();
    };
    if key.session_token.is_some() {
        return format!(
            "this server does not accept the credentials: the session has ended, or is that of \
             another server; {}",
            sign_in_again(settings)
        );
    }
    let next = if key.access_key_id == "test" {
        if is_client_only() {
            return "only a development server accepts test/test; ask your administrator for a settings file".to_owned();
        }
        "only a development server accepts test/test; load the admin.env of `strongroom setup`, \
         or use the key that `strongroom init` printed"
    } else {
        "AWS_ACCESS_KEY_ID must be an active access key that this server has issued"
    };
    format!("this server does not accept the credentials: {next}")
}

fn after_refusal(
    code: &str,
    message: &str,
    asked: &Asked<'_>,
    settings: &Settings,
    region: &Region,
) -> Option<String> {
    let key = asked.key.map(quoted);
    match code {
        "NotFoundException" => Some(format!(
            "list those in {region}: strongroom {} list",
            if asked.key.is_some_and(|key| key.contains("alias/")) {
                "alias"
            } else {
                "key"
            }
        )),
        "ValidationException" if message.contains("specify a KeyUsage") => {
            Some("specify the key usage, such as --usage SIGN_VERIFY".to_owned())
        }
        "UnrecognizedClientException" | "InvalidClientTokenId" => Some(after_unknown_key(settings)),
        "ExpiredTokenException" | "ExpiredToken" => Some(format!(
            "the session has expired; {}",
            sign_in_again(settings)
        )),
        "InvalidSignatureException" | "SignatureDoesNotMatch" if is_about_time(message) => {
            Some(CHECK_CLOCKS.to_owned())
        }
        "InvalidSignatureException" | "SignatureDoesNotMatch" => Some(
            "this server does not accept the credentials: AWS_SECRET_ACCESS_KEY does not belong \
             to AWS_ACCESS_KEY_ID, or a proxy has changed the request"
                .to_owned(),
        ),
        "UnknownOperationException" if message.starts_with("Strongroom does not support") => {
            Some("the server is older than this command; upgrade it".to_owned())
        }
        // The metrics listener and other web servers answer without an exception's name.
        _ if code == "UnknownOperationException" || code.starts_with("HTTP status 4") => {
            let url = without_login(&settings.url(region).unwrap_or_default());
            Some(format!(
                "{url} does not serve {}; remove any path, and {CHECK_PORT}",
                asked.operation
            ))
        }
        "UnsupportedOperationException" if asked.operation == "GetPublicKey" => Some(
            "this needs an asymmetric key: \
             strongroom key create --spec ECC_NIST_P256 --usage SIGN_VERIFY"
                .to_owned(),
        ),
        "InvalidRequestException" if message.contains("marked for deletion") => {
            Some("to use it again: strongroom secret restore NAME".to_owned())
        }
        "DecryptionFailure" => Some(
            "check the state of the secret's key; `strongroom key cancel-deletion` and \
             `strongroom key enable` restore it"
                .to_owned(),
        ),
        "IncorrectKeyMaterialException" => Some(
            "check the material; `key import` needs --new-material exactly if a symmetric key has \
             never had it"
                .to_owned(),
        ),
        "DisabledException" => Some(format!("enable it: strongroom key enable {}", key?)),
        "KMSInvalidStateException" => {
            Some(format!("check its state: strongroom key describe {}", key?))
        }
        _ => None,
    }
}
