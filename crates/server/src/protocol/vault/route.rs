//! Parses the method and target of a request. A query parameter is either honoured or refused.

use http::{Method, Uri};
use strongroom_aws::s3::address::percent_decode;
use strongroom_service_secretsmanager::is_valid_name;

use super::error::Error;

/// What a request asks for. Names and prefixes are valid names of secrets.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// The description of the caller's token.
    Token,
    /// The description of a mount.
    Mount(String),
    /// A version of a secret, or its current version.
    Read { name: String, version: Option<u32> },
    /// A new version of a secret.
    Write { name: String },
    /// The secrets and folders directly below a prefix, which ends with a slash.
    List { prefix: String },
}

impl Route {
    /// Parses a request.
    pub(crate) fn parse(method: &Method, uri: &Uri) -> Result<Self, Error> {
        const INVALID_PATH: Error =
            Error::Invalid("a path has up to 512 letters, digits and /_+=.@-");
        let path = percent_decode(uri.path()).map_err(|_| INVALID_PATH)?;
        let path = path.strip_prefix("/v1/").ok_or(Error::Unsupported)?;
        let (mount, rest) = path.split_once('/').ok_or(Error::Unsupported)?;
        let (kind, rest) = rest.split_once('/').unwrap_or((rest, ""));
        let name = format!("{mount}/{rest}");
        if mount.is_empty() || !is_valid_name(&name) {
            return Err(INVALID_PATH);
        }
        let query = uri.query().unwrap_or_default();
        match (method.as_str(), kind, query) {
            ("GET", "token", "") if name == "auth/lookup-self" => Ok(Self::Token),
            ("GET", "mounts" | "internal", "") if mount == "sys" => mount_of(kind, rest),
            ("GET", "data", _) if !rest.is_empty() => Ok(Self::Read {
                name,
                version: version(query)?,
            }),
            ("POST" | "PUT", "data", "") if !rest.is_empty() => Ok(Self::Write { name }),
            ("GET" | "LIST", "metadata", "list=true" | "list=True" | "list=1")
            | ("LIST", "metadata", "") => {
                let prefix = format!("{}/", name.strip_suffix('/').unwrap_or(&name));
                is_valid_name(&prefix)
                    .then_some(Self::List { prefix })
                    .ok_or(INVALID_PATH)
            }
            _ => Err(Error::Unsupported),
        }
    }
}

/// Parses `sys/mounts/MOUNT`, `sys/mounts/MOUNT/tune` and `sys/internal/ui/mounts/MOUNT/…`.
fn mount_of(kind: &str, rest: &str) -> Result<Route, Error> {
    let segments: Vec<&str> = rest.split('/').collect();
    match (kind, segments.as_slice()) {
        ("mounts", [mount] | [mount, "" | "tune"]) | ("internal", ["ui", "mounts", mount, ..])
            if !mount.is_empty() =>
        {
            Ok(Route::Mount((*mount).to_owned()))
        }
        _ => Err(Error::Unsupported),
    }
}

/// Version 0 means the current one.
fn version(query: &str) -> Result<Option<u32>, Error> {
    if query.is_empty() {
        return Ok(None);
    }
    let number = query
        .strip_prefix("version=")
        .and_then(|number| number.parse().ok());
    let number = number.ok_or(Error::Invalid(
        "the only query parameter is version, a number",
    ))?;
    Ok((number != 0).then_some(number))
}
