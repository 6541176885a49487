//! Why a call was not done, and what to do next. It repeats what the server said, and makes nothing up.

use std::fmt::Write;

use strongroom_base::id::{KeyId, Region};
use strongroom_client::{NotDone, Unreachable};
use strongroom_envelope::Context;

use super::settings::{Settings, without_login};
use crate::table::printable;

/// What a call was about.
#[derive(Clone, Copy)]
pub(crate) struct Asked<'a> {
    /// The operation, such as `DescribeKey`.
    pub(crate) operation: &'a str,
    /// The key, as the person named it.
    pub(crate) key: Option<&'a str>,
    /// The encryption context.
    pub(crate) context: Option<&'a Context>,
}

impl<'a> Asked<'a> {
    /// A call that is about no key.
    pub(crate) fn of(operation: &'a str) -> Self {
        Self {
            operation,
            key: None,
            context: None,
        }
    }

    /// A call that is about `key`.
    pub(crate) fn about(operation: &'a str, key: &'a str) -> Self {
        Self {
            key: Some(key),
            ..Self::of(operation)
        }
    }
}

/// The error, and in a line of its own what to do next, where that is known.
pub(super) fn explained(
    error: &NotDone,
    asked: &Asked<'_>,
    settings: &Settings,
    region: &Region,
) -> String {
    let (text, next) = match error {
        NotDone::Unreachable(error) => unreachable(error, settings, region),
        NotDone::Credentials => (error.to_string(), None),
        NotDone::Refused { code, message } => {
            let next = after_refusal(code, message, asked, settings, region);
            (error.to_string(), next)
        }
    };
    let text = printable(&text);
    match next {
        Some(next) => format!("{text}\n  {}", printable(&next)),
        None => text,
    }
}

fn unreachable(
    error: &Unreachable,
    settings: &Settings,
    region: &Region,
) -> (String, Option<String>) {
    let url = without_login(&settings.url(region).unwrap_or_default());
    let is_here = ["//127.0.0.1", "//localhost", "//[::1]"]
        .iter()
        .any(|host| url.contains(host));
    let next = match error {
        Unreachable::Tls(_) => "pass the CA certificate to trust: --ca FILE",
        _ if is_here => "start a server: strongroom dev",
        _ => "check the endpoint: --endpoint-url URL, or AWS_ENDPOINT_URL",
    };
    (
        format!("cannot reach {url}: {error}"),
        Some(next.to_owned()),
    )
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
        // AWS has no such command, and explains nothing.
        "AccessDeniedException" if !settings.is_aws(region) => {
            let explain = explain(message, asked, region)?;
            Some(format!("to see why, run this on the server: {explain}"))
        }
        "NotFoundException" if asked.key.is_some_and(is_bare_name) => {
            Some(format!("an alias needs its prefix: alias/{}", key?))
        }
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
        "UnrecognizedClientException"
        | "InvalidClientTokenId"
        | "InvalidSignatureException"
        | "SignatureDoesNotMatch" => Some(
            "this server does not accept the credentials; `strongroom dev` writes its credentials \
             to strongroom-data/aws.env"
                .to_owned(),
        ),
        "DisabledException" => Some(format!("enable it: aws kms enable-key --key-id {}", key?)),
        "KMSInvalidStateException" => {
            Some(format!("check its state: strongroom key describe {}", key?))
        }
        _ => None,
    }
}

/// Whether it is neither a key id nor anything with a prefix.
fn is_bare_name(key: &str) -> bool {
    !key.contains(['/', ':']) && key.parse::<KeyId>().is_err()
}

/// The command that explains a denial, from its message: `User: ARN is not authorized to perform: ACTION on resource: ARN …`.
fn explain(message: &str, asked: &Asked<'_>, region: &Region) -> Option<String> {
    let (principal, rest) = message
        .strip_prefix("User: ")?
        .split_once(" is not authorized to perform: ")?;
    let action = rest.split(' ').next()?;
    let mut command = format!(
        "strongroom explain --principal {} --action {action}",
        quoted(principal)
    );
    let named = rest
        .split_once(" on resource: ")
        .and_then(|(_, rest)| rest.split(' ').next());
    if let Some(resource) = named.or(asked.key) {
        write!(command, " --resource {}", quoted(resource)).ok()?;
    }
    write!(command, " --region {region}").ok()?;
    for (key, value) in asked.context.into_iter().flatten() {
        let pair = format!("kms:EncryptionContext:{key}={value}");
        write!(command, " --context {}", quoted(&pair)).ok()?;
    }
    Some(command)
}

/// The text as a shell takes it for one word.
fn quoted(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-./:=@%+,".contains(&byte);
    if !text.is_empty() && text.bytes().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests;
