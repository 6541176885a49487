//! The address of a store: `etcd://HOST:PORT,HOST:PORT/PREFIX`.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use http::uri::Authority;
use strongroom_base::input;

const SCHEME: &str = "etcd://";
const DEFAULT_PORT: u16 = 2379;
pub(crate) const MEMBERS_MAX: usize = 16;
/// Every key carries the prefix, and a transaction must fit etcd's default limit of 1.5 MiB.
const PREFIX_BYTES_MAX: usize = 128;

/// The members of an etcd cluster, and the prefix of one store's keys in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    pub(crate) members: Vec<Member>,
    pub(crate) prefix: String,
}

/// Why a text is not a [`Location`]. It does not quote the text, which may contain a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}; write etcd://HOST:PORT,HOST:PORT/PREFIX")]
pub struct InvalidLocation(&'static str);

/// The client address of one etcd member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member(Authority);

impl FromStr for Location {
    type Err = InvalidLocation;

    fn from_str(text: &str) -> Result<Self, InvalidLocation> {
        let rest = input::trim(text).strip_prefix(SCHEME);
        let rest = rest.ok_or(InvalidLocation("the address does not begin with etcd://"))?;
        if rest.contains("://") {
            return Err(InvalidLocation(
                "a member has a scheme, but [cluster.etcd] selects TLS",
            ));
        }
        let (members, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let members = members.split(',').map(Member::parse);
        let members: Vec<Member> = members.collect::<Result<_, _>>()?;
        if members.len() > MEMBERS_MAX {
            return Err(InvalidLocation("the address has more than 16 members"));
        }
        let prefix = parse_prefix(prefix)?;
        Ok(Self { members, prefix })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: Vec<&str> = self.members.iter().map(|one| one.0.as_str()).collect();
        write!(out, "{SCHEME}{}/{}", members.join(","), self.prefix)
    }
}

impl Member {
    pub(crate) fn parse(text: &str) -> Result<Self, InvalidLocation> {
        if text.contains('@') {
            return Err(InvalidLocation(
                "the address has a user name, but nodes log in with the certificate in [cluster.etcd]",
            ));
        }
        let address = input::address::remote(text, Some(DEFAULT_PORT)).ok();
        let authority = address.and_then(|address| address.parse::<Authority>().ok());
        authority
            .filter(|authority| authority.port_u16().is_some_and(|port| port != 0))
            .map(Self)
            .ok_or(InvalidLocation("a member is not a host with a port"))
    }

    /// The name or IP address, without the brackets of IPv6.
    pub(crate) fn host(&self) -> &str {
        self.0.host().trim_matches(['[', ']'])
    }

    pub(crate) fn authority(&self) -> &Authority {
        &self.0
    }

    pub(crate) fn is_loopback(&self) -> bool {
        let address = self.host().parse::<IpAddr>();
        self.host() == "localhost" || address.is_ok_and(|address| address.is_loopback())
    }

    /// Whether it is `0.0.0.0` or `[::]`, which name no machine.
    pub(crate) fn is_unspecified(&self) -> bool {
        let address = self.host().parse::<IpAddr>();
        address.is_ok_and(|address| address.is_unspecified())
    }
}

impl fmt::Display for Member {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(out)
    }
}

/// A prefix has no slash, so that one store's keys never lie within another's.
fn parse_prefix(text: &str) -> Result<String, InvalidLocation> {
    let prefix = text.strip_suffix('/').unwrap_or(text);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if prefix.is_empty() {
        return Err(InvalidLocation("the address has no prefix"));
    }
    if prefix.len() > PREFIX_BYTES_MAX || !prefix.bytes().all(is_allowed) {
        return Err(InvalidLocation(
            "the prefix must have at most 128 letters, digits, dots, hyphens and underscores",
        ));
    }
    Ok(prefix.to_owned())
}

#[cfg(test)]
mod tests;
