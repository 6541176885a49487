//! The URL at which clients reach a listener.

use std::net::SocketAddr;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::input;

/// Parses a URL that has only a scheme, a host and a port.
pub(crate) fn parse(text: &str) -> Result<String, &'static str> {
    let url = input::url(text)?;
    let is_bare = url.path() == "/" && url.query().is_none();
    match (url.scheme_str(), url.authority()) {
        (Some(scheme @ ("http" | "https")), Some(host))
            if is_bare && !host.as_str().contains('@') =>
        {
            Ok(format!("{scheme}://{}", host.as_str().to_ascii_lowercase()))
        }
        _ => Err("expected a URL without a path, such as https://acme.example.com:4604"),
    }
}

/// Returns the URL at which this machine reaches a listener.
pub(crate) fn endpoint(scheme: &str, address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        format!("{scheme}://127.0.0.1:{}", address.port())
    } else {
        format!("{scheme}://{address}")
    }
}

/// Deserializes a URL as [`parse`] does.
pub(crate) fn field<'de, D: Deserializer<'de>>(field: D) -> Result<String, D::Error> {
    parse(&String::deserialize(field)?).map_err(D::Error::custom)
}

/// As [`field`], for a setting that may be absent.
pub(crate) fn optional_field<'de, D: Deserializer<'de>>(
    value: D,
) -> Result<Option<String>, D::Error> {
    field(value).map(Some)
}
