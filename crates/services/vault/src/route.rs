//! Parses the method and target of a request. A query parameter is either honoured or refused.
//!
//! Every name is a mount, so the segment after it selects the engine. KV's segments come first: a
//! KV mount may be called `auth` or `transit`.

use http::{Method, Uri};
use strongroom_aws::s3::address::percent_decode;
use strongroom_service_secretsmanager::is_valid_name;

use crate::client::SECRETS;
use crate::error::Error;

/// What a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub enum Route {
    /// A login, which needs no token.
    LogIn,
    /// The description of the caller's token.
    LookUpToken,
    /// The renewal of the caller's token.
    RenewToken,
    /// A request of the KV engine.
    Kv(KvRoute),
}

/// A request of the KV engine. Its text is a valid name of a secret.
#[derive(Debug, PartialEq, Eq)]
pub enum KvRoute {
    /// The list of mounts.
    Mounts,
    /// The description of a mount.
    Mount(String),
    /// A version of a secret, or its current version.
    Read(String, Option<u32>),
    /// The versions of a secret.
    Metadata(String),
    /// The secrets and folders directly below a prefix, which ends with a slash.
    List(String),
    /// A new version of a secret.
    Write(String),
    /// The deletion of the current version.
    DeleteCurrent(String),
    /// The deletion of the versions that the body lists.
    DeleteVersions(String),
    /// The deletion of the whole secret.
    Remove(String),
    /// The recovery of the versions that the body lists.
    Undelete(String),
}

/// A method. Vault does not tell PUT from POST, nor LIST from GET with `list=true`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Read,
    List,
    Write,
    Delete,
}

impl Route {
    /// Parses a request.
    pub fn parse(method: &Method, uri: &Uri) -> Result<Self, Error> {
        let path = percent_decode(uri.path()).map_err(|_| invalid_path())?;
        let path = path.strip_prefix("/v1/").ok_or(Error::Unsupported)?;
        let (verb, query) = match (method.as_str(), uri.query().unwrap_or_default()) {
            ("GET" | "LIST", "list=true" | "list=True" | "list=1") | ("LIST", "") => {
                (Verb::List, "")
            }
            ("GET", query) => (Verb::Read, query),
            ("POST" | "PUT", "") => (Verb::Write, ""),
            ("DELETE", "") => (Verb::Delete, ""),
            _ => return Err(Error::Unsupported),
        };
        let (mount, rest) = path.split_once('/').ok_or(Error::Unsupported)?;
        let (kind, rest) = rest.split_once('/').unwrap_or((rest, ""));
        match (verb, mount, kind, rest) {
            (_, "", _, _) => Err(invalid_path()),
            (_, _, "data" | "metadata" | "delete" | "undelete" | "destroy", _) => {
                kv(verb, mount, kind, rest, query).map(Self::Kv)
            }
            _ if !query.is_empty() => Err(Error::Unsupported),
            (Verb::Read, "auth", "token", "lookup-self") => Ok(Self::LookUpToken),
            (Verb::Write, "auth", "token", "renew-self") => Ok(Self::RenewToken),
            (Verb::Write, "auth", _, _) if path.ends_with("/login") => Ok(Self::LogIn),
            (Verb::Read, "sys", "mounts" | "internal", _) => mounts(kind, rest).map(Self::Kv),
            (_, "sys", "policy" | "policies", _) => Err(Error::invalid(
                "Vault's policies are not supported; give access with `strongroom allow`, or with \
                 an IAM policy",
            )),
            _ => Err(Error::Unsupported),
        }
    }

    /// Returns whether only the leader of a cluster may answer it.
    pub(crate) fn is_change(&self) -> bool {
        use KvRoute::{DeleteCurrent, DeleteVersions, Remove, Undelete, Write};
        match self {
            Self::Kv(Write(_) | DeleteCurrent(_) | DeleteVersions(_) | Remove(_) | Undelete(_)) => {
                true
            }
            Self::LogIn | Self::LookUpToken | Self::RenewToken | Self::Kv(_) => false,
        }
    }

    /// Returns the service that it counts as a use of.
    pub(crate) fn service(&self) -> &'static str {
        match self {
            Self::LogIn | Self::LookUpToken | Self::RenewToken | Self::Kv(_) => SECRETS,
        }
    }
}

fn kv(verb: Verb, mount: &str, kind: &str, path: &str, query: &str) -> Result<KvRoute, Error> {
    let mut name = format!("{mount}/{path}");
    if verb == Verb::List && !name.ends_with('/') {
        name.push('/');
    }
    if !is_valid_name(&name) {
        return Err(invalid_path());
    }
    match (verb, kind) {
        (Verb::List, "metadata") => Ok(KvRoute::List(name)),
        _ if path.is_empty() => Err(Error::Unsupported),
        (Verb::Read, "data") => Ok(KvRoute::Read(name, version(query)?)),
        (Verb::Read, "metadata") if query.is_empty() => Ok(KvRoute::Metadata(name)),
        (Verb::Write, "data") => Ok(KvRoute::Write(name)),
        (Verb::Write, "delete") => Ok(KvRoute::DeleteVersions(name)),
        (Verb::Write, "undelete") => Ok(KvRoute::Undelete(name)),
        (Verb::Delete, "data") => Ok(KvRoute::DeleteCurrent(name)),
        (Verb::Delete, "metadata") => Ok(KvRoute::Remove(name)),
        _ => Err(Error::Unsupported),
    }
}

/// Parses `sys/mounts`, `sys/mounts/MOUNT[/tune]` and `sys/internal/ui/mounts/MOUNT/…`.
fn mounts(kind: &str, rest: &str) -> Result<KvRoute, Error> {
    let segments: Vec<&str> = rest.split('/').collect();
    match (kind, segments.as_slice()) {
        ("mounts", [""]) => Ok(KvRoute::Mounts),
        ("mounts", [mount] | [mount, "" | "tune"]) | ("internal", ["ui", "mounts", mount, ..]) => {
            match is_valid_name(mount) {
                true => Ok(KvRoute::Mount((*mount).to_owned())),
                false => Err(invalid_path()),
            }
        }
        _ => Err(Error::Unsupported),
    }
}

/// Version 0 means the current one.
fn version(query: &str) -> Result<Option<u32>, Error> {
    if query.is_empty() {
        return Ok(None);
    }
    let number: u32 = query
        .strip_prefix("version=")
        .and_then(|number| number.parse().ok())
        .ok_or_else(|| Error::invalid("the only query parameter is version, a number"))?;
    Ok((number != 0).then_some(number))
}

fn invalid_path() -> Error {
    Error::invalid("a path has up to 512 letters, digits and /_+=.@-")
}
