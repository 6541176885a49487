//! Deserializers for fields of hand-written TOML and YAML files.

use std::fmt;
use std::net::SocketAddr;

use serde::de::{DeserializeOwned, Error, IntoDeserializer, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};
use strongroom_base::input::{self, address};

/// A string that may be written without quotes if it is a number, such as a port or an account id.
pub struct Scalar(pub String);

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ScalarVisitor).map(Self)
    }
}

struct ScalarVisitor;

impl Visitor<'_> for ScalarVisitor {
    type Value = String;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a string")
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }
}

/// Reads an address to listen on, into a `SocketAddr` or an optional one.
pub fn listen<'de, D: Deserializer<'de>, T: From<SocketAddr>>(field: D) -> Result<T, D::Error> {
    let Scalar(text) = Scalar::deserialize(field)?;
    let invalid = |expected| Error::invalid_value(Unexpected::Other("address"), &expected);
    address::listen(&text).map(T::from).map_err(invalid)
}

/// Reads a string without its surrounding white space.
pub fn trimmed<'de, D: Deserializer<'de>>(field: D) -> Result<String, D::Error> {
    Ok(input::trim(&String::deserialize(field)?).to_owned())
}

/// Reads a list of strings without their surrounding white space.
pub fn trimmed_list<'de, D: Deserializer<'de>>(field: D) -> Result<Vec<String>, D::Error> {
    let list = Vec::<String>::deserialize(field)?;
    Ok(list
        .iter()
        .map(|text| input::trim(text).to_owned())
        .collect())
}

/// Reads a variant of a lower-case enum, written in either case.
pub fn keyword<'de, D: Deserializer<'de>, T: DeserializeOwned>(field: D) -> Result<T, D::Error> {
    T::deserialize(trimmed(field)?.to_ascii_lowercase().into_deserializer())
}

/// Reads an optional string; a blank one counts as absent.
pub fn optional<'de, D: Deserializer<'de>>(field: D) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(field)?;
    Ok(text.and_then(|text| super::identifier(&text).ok()))
}

/// Reads an optional constant of the KMS API.
pub fn constant<'de, D: Deserializer<'de>>(field: D) -> Result<Option<String>, D::Error> {
    Ok(optional(field)?.as_deref().map(super::constant))
}

/// Reads a YAML key without a value, such as `Aliases:`, as an empty collection.
pub fn or_empty<'de, D, T>(field: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Option::deserialize(field).map(Option::unwrap_or_default)
}
