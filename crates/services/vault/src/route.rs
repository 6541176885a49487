//! Parses the method and target of a request. A query parameter that Vault would honour is
//! honoured or refused.
//!
//! Every name is a mount, so the segment after it selects the engine. KV's segments come first: a
//! KV mount may be called `auth` or `transit`.

use http::{Method, Uri};
use strongroom_aws::s3::address::percent_decode;
use strongroom_aws::transit::{alias, alias_prefix};
use strongroom_service_secretsmanager::is_valid_name;

use crate::client::{KMS, SECRETS, STS};
use crate::error::Error;

/// The KV mount that Vault's clients assume.
pub(crate) const SECRET: &str = "secret";

/// What a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub enum Route {
    /// A login, which needs no token.
    LogIn,
    /// The description of the caller's token.
    LookUpToken,
    /// The renewal of the caller's token.
    RenewToken,
    /// The end of the caller's session.
    RevokeToken,
    /// A question about mounts.
    Mounts(MountRoute),
    /// A request of the KV engine.
    Kv(KvRoute),
    /// A request of the transit engine.
    Transit(TransitRoute),
}

/// A question about mounts.
#[derive(Debug, PartialEq, Eq)]
pub enum MountRoute {
    /// The list of mounts.
    List,
    /// The description of the mount that has a path.
    Find(String),
}

/// A request of the KV engine. Its text is a valid name of a secret.
#[derive(Debug, PartialEq, Eq)]
pub enum KvRoute {
    /// A version of a secret, or its current version.
    Read(String, Option<u32>),
    /// The versions of a secret.
    Metadata(String),
    /// The secrets and folders directly below a prefix, which ends with a slash.
    List(String),
    /// A new version of a secret.
    Write(String),
    /// A new version that changes some fields of the current one.
    Patch(String),
    /// The deletion of the current version.
    DeleteCurrent(String),
    /// The deletion of the versions that the body lists.
    DeleteVersions(String),
    /// The deletion of the whole secret.
    Remove(String),
    /// The recovery of the versions that the body lists.
    Undelete(String),
    /// The destruction of the versions that the body lists.
    Destroy(String),
    /// A change of the settings in a secret's metadata.
    Configure(String),
    /// A change of the metadata of an existing secret, which merges the custom metadata.
    PatchMetadata(String),
}

/// A request of the transit engine.
#[derive(Debug, PartialEq, Eq)]
pub enum TransitRoute {
    /// The keys of the mount whose aliases have this prefix.
    List(String),
    /// Random bytes, and their number if the path has it.
    Random(Option<u32>),
    /// A digest. The text is the hash that the path names, and may be empty.
    Hash(String),
    /// A request for one key.
    Key {
        /// Its name in the mount.
        name: String,
        /// Its alias in KMS.
        alias: String,
        /// What the request does with it.
        action: KeyAction,
    },
}

/// What a request does with a transit key.
#[derive(Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are named as in Vault's API")]
pub enum KeyAction {
    Read,
    Create,
    Rotate,
    Configure,
    Delete,
    Use(Usage),
}

/// A cryptographic operation. Its text is the hash that the path names, and may be empty.
#[derive(Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are named as in Vault's API")]
pub enum Usage {
    Encrypt,
    Decrypt,
    Rewrap,
    DataKey,
    WrappedKey,
    Sign(String),
    Verify(String),
    Hmac(String),
}

/// The segments that follow the name of a KV mount.
pub(crate) const KV_SEGMENTS: [&str; 5] = ["data", "delete", "destroy", "metadata", "undelete"];

/// The segments that end the name of a transit mount.
const TRANSIT_SEGMENTS: [&str; 10] = [
    "byok-export",
    "datakey",
    "decrypt",
    "encrypt",
    "export",
    "hmac",
    "keys",
    "rewrap",
    "sign",
    "verify",
];

/// A method. Vault does not tell PUT from POST, nor LIST from GET with `list=true`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Read,
    List,
    Write,
    Patch,
    Delete,
}

impl Route {
    /// Parses a request.
    pub fn parse(method: &Method, uri: &Uri) -> Result<Self, Error> {
        let path = percent_decode(uri.path()).map_err(|_| invalid_path())?;
        let path = path.strip_prefix("/v1/").ok_or(Error::Unsupported)?;
        let verb = verb(method, uri)?;
        let (mount, rest) = path.split_once('/').ok_or(Error::Unsupported)?;
        let (kind, rest) = rest.split_once('/').unwrap_or((rest, ""));
        match (verb, mount, kind, rest) {
            (_, "", _, _) => Err(invalid_path()),
            _ if KV_SEGMENTS.contains(&kind) => kv(verb, mount, kind, rest, uri).map(Self::Kv),
            (Verb::Read, "auth", "token", "lookup-self") => Ok(Self::LookUpToken),
            (Verb::Write, "auth", "token", "renew-self") => Ok(Self::RenewToken),
            (Verb::Write, "auth", "token", "revoke-self") => Ok(Self::RevokeToken),
            (Verb::Write, "auth", _, _) if path.ends_with("/login") => Ok(Self::LogIn),
            (Verb::Read, "sys", "mounts" | "internal", _) => mounts(kind, rest).map(Self::Mounts),
            (_, "sys", "policy" | "policies", _) => Err(Error::invalid(
                "Vault's policies are not supported; give access with `strongroom allow`, or with \
                 an IAM policy",
            )),
            (_, "sys" | "auth", _, _) => Err(Error::Unsupported),
            _ => transit(verb, path).map(Self::Transit),
        }
    }

    /// Returns whether only the leader of a cluster may answer it.
    pub(crate) fn is_change(&self) -> bool {
        match self {
            Self::RevokeToken => true,
            Self::LogIn | Self::LookUpToken | Self::RenewToken | Self::Mounts(_) => false,
            Self::Kv(route) => !matches!(
                route,
                KvRoute::Read(..) | KvRoute::Metadata(_) | KvRoute::List(_)
            ),
            Self::Transit(
                TransitRoute::List(_) | TransitRoute::Random(_) | TransitRoute::Hash(_),
            ) => false,
            Self::Transit(TransitRoute::Key { action, .. }) => {
                !matches!(action, KeyAction::Read | KeyAction::Use(_))
            }
        }
    }

    /// Returns the service that it counts as a use of.
    pub(crate) fn service(&self) -> &'static str {
        match self {
            Self::LogIn | Self::LookUpToken | Self::RenewToken | Self::Mounts(_) | Self::Kv(_) => {
                SECRETS
            }
            Self::RevokeToken => STS,
            Self::Transit(_) => KMS,
        }
    }

    /// Returns the names of the query parameters that mean nothing to Vault on this route.
    pub(crate) fn unknown_in_query<'u>(&self, uri: &'u Uri) -> impl Iterator<Item = &'u str> {
        let known: &[&str] = match self {
            Self::Kv(KvRoute::Read(..)) => &["version"],
            Self::Transit(TransitRoute::Key { .. }) => &["context"],
            _ => &["after", "limit"],
        };
        let names = query(uri).map(|(name, _)| name);
        names.filter(move |name| *name != "list" && !known.contains(name))
    }
}

impl TransitRoute {
    /// Returns the request that a write to `path` would be, if any.
    pub(crate) fn of_path(path: &str) -> Option<Self> {
        transit(Verb::Write, path).ok()
    }
}

/// Returns whether `segment` names an operation of Vault's transit engine.
pub(crate) fn is_operation(segment: &str) -> bool {
    segment != "keys" && TRANSIT_SEGMENTS.contains(&segment) || matches!(segment, "hash" | "random")
}

/// Returns the start of `path` that names a transit mount.
pub(crate) fn transit_mount(path: &str) -> Option<&str> {
    path.match_indices('/').find_map(|(index, _)| {
        let (mount, rest) = path.split_at_checked(index)?;
        TRANSIT_SEGMENTS
            .contains(&rest.split('/').nth(1)?)
            .then_some(mount)
    })
}

fn query(uri: &Uri) -> impl Iterator<Item = (&str, &str)> {
    let pairs = uri.query().unwrap_or_default().split('&');
    let pairs = pairs.filter(|pair| !pair.is_empty());
    pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

fn verb(method: &Method, uri: &Uri) -> Result<Verb, Error> {
    let mut verb = match method.as_str() {
        "GET" => Verb::Read,
        "LIST" => Verb::List,
        "POST" | "PUT" => Verb::Write,
        "PATCH" => Verb::Patch,
        "DELETE" => Verb::Delete,
        _ => return Err(Error::Unsupported),
    };
    for pair in query(uri) {
        match pair {
            ("list", "true" | "True" | "1") if matches!(verb, Verb::Read | Verb::List) => {
                verb = Verb::List;
            }
            (_, "") | ("limit", "0") | ("list" | "scan", "false" | "False" | "0") => {}
            ("after" | "help" | "limit" | "list" | "scan", _) => return Err(Error::Unsupported),
            // Vault would decode it, perhaps to a name that it honours.
            (name, _) if name.contains('%') => return Err(Error::Unsupported),
            _ => {}
        }
    }
    Ok(verb)
}

fn kv(verb: Verb, mount: &str, kind: &str, path: &str, uri: &Uri) -> Result<KvRoute, Error> {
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
        (Verb::Read, "data") => Ok(KvRoute::Read(name, version(uri)?)),
        (Verb::Read, "metadata") => Ok(KvRoute::Metadata(name)),
        (Verb::Write, "metadata") => Ok(KvRoute::Configure(name)),
        (Verb::Patch, "metadata") => Ok(KvRoute::PatchMetadata(name)),
        (Verb::Write, "destroy") => Ok(KvRoute::Destroy(name)),
        (Verb::Write, "data") => Ok(KvRoute::Write(name)),
        (Verb::Patch, "data") => Ok(KvRoute::Patch(name)),
        (Verb::Write, "delete") => Ok(KvRoute::DeleteVersions(name)),
        (Verb::Write, "undelete") => Ok(KvRoute::Undelete(name)),
        (Verb::Delete, "data") => Ok(KvRoute::DeleteCurrent(name)),
        (Verb::Delete, "metadata") => Ok(KvRoute::Remove(name)),
        _ => Err(Error::Unsupported),
    }
}

fn transit(verb: Verb, path: &str) -> Result<TransitRoute, Error> {
    let invalid_name = || {
        Error::invalid(
            "the names of a mount and a key have letters, digits and _, and - or . between them; \
             together they have up to 230, and do not begin with aws and a separator",
        )
    };
    let Some(mount) = transit_mount(path) else {
        return tool(path)
            .filter(|_| verb == Verb::Write)
            .ok_or(Error::Unsupported);
    };
    let rest = path.get(mount.len() + 1..).unwrap_or_default();
    let segments: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    let rest = segments.as_slice();
    let (name, action) = match (verb, rest) {
        (Verb::List, ["keys"]) => {
            return alias_prefix(mount)
                .map(TransitRoute::List)
                .ok_or_else(invalid_name);
        }
        (Verb::Read, ["keys", name]) => (*name, KeyAction::Read),
        (Verb::Delete, ["keys", name]) => (*name, KeyAction::Delete),
        (Verb::Write, ["keys", name]) => (*name, KeyAction::Create),
        (Verb::Write, ["keys", name, "rotate"]) => (*name, KeyAction::Rotate),
        (Verb::Write, ["keys", name, "config"]) => (*name, KeyAction::Configure),
        (_, ["export" | "byok-export", ..]) => return Err(Error::invalid("no key is exportable")),
        (Verb::Write, _) => {
            let (name, usage) = usage(rest).ok_or(Error::Unsupported)?;
            (name, KeyAction::Use(usage))
        }
        _ => return Err(Error::Unsupported),
    };
    Ok(TransitRoute::Key {
        alias: alias(mount, name).ok_or_else(invalid_name)?,
        name: name.to_owned(),
        action,
    })
}

/// Parses `MOUNT/random[/SOURCE][/BYTES]` and `MOUNT/hash[/ALGORITHM]`. Every source is the key process.
fn tool(path: &str) -> Option<TransitRoute> {
    let segments = path.trim_end_matches('/').split('/').skip(1);
    let segments: Vec<&str> = segments
        .skip_while(|segment| !is_operation(segment))
        .collect();
    match *segments.as_slice() {
        ["hash"] => Some(TransitRoute::Hash(String::new())),
        ["hash", name] => Some(TransitRoute::Hash(name.to_owned())),
        ["random"] | ["random", "all" | "platform" | "seal"] => Some(TransitRoute::Random(None)),
        ["random", count] | ["random", "all" | "platform" | "seal", count] => {
            Some(TransitRoute::Random(Some(count.parse().ok()?)))
        }
        _ => None,
    }
}

/// Returns the key's name and the operation.
fn usage<'s>(segments: &[&'s str]) -> Option<(&'s str, Usage)> {
    let (kind, name, hash) = match *segments {
        ["datakey", "plaintext", name] => return Some((name, Usage::DataKey)),
        ["datakey", "wrapped", name] => return Some((name, Usage::WrappedKey)),
        [kind, name] => (kind, name, ""),
        [kind, name, hash] => (kind, name, hash),
        _ => return None,
    };
    let usage = match (kind, hash) {
        ("encrypt", "") => Usage::Encrypt,
        ("decrypt", "") => Usage::Decrypt,
        ("rewrap", "") => Usage::Rewrap,
        ("sign", _) => Usage::Sign(hash.to_owned()),
        ("verify", _) => Usage::Verify(hash.to_owned()),
        ("hmac", _) => Usage::Hmac(hash.to_owned()),
        _ => return None,
    };
    Some((name, usage))
}

/// Parses `sys/mounts`, `sys/mounts/MOUNT[/tune]` and `sys/internal/ui/mounts/MOUNT/…`.
fn mounts(kind: &str, rest: &str) -> Result<MountRoute, Error> {
    let segments: Vec<&str> = rest.split('/').collect();
    let (mount, path) = match (kind, segments.as_slice()) {
        ("mounts", [""]) => return Ok(MountRoute::List),
        ("mounts", [mount] | [mount, "" | "tune"]) => (mount, (*mount).to_owned()),
        ("internal", ["ui", "mounts", path @ ..]) => {
            (path.first().ok_or(Error::Unsupported)?, path.join("/"))
        }
        _ => return Err(Error::Unsupported),
    };
    match is_valid_name(mount) {
        true => Ok(MountRoute::Find(path)),
        false => Err(invalid_path()),
    }
}

/// Version 0 means the current one.
fn version(uri: &Uri) -> Result<Option<u32>, Error> {
    let mut numbers = query(uri).filter(|(name, value)| *name == "version" && !value.is_empty());
    let number: u32 = match (numbers.next(), numbers.next()) {
        (None, _) => Some(0),
        (Some((_, number)), None) => number.parse().ok(),
        (Some(_), Some(_)) => None,
    }
    .ok_or_else(|| Error::invalid("version must be one number"))?;
    Ok((number != 0).then_some(number))
}

fn invalid_path() -> Error {
    Error::invalid("a path has up to 512 letters, digits and /_+=.@-")
}
