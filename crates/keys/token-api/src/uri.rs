//! PKCS#11 URIs (RFC 7512). An error never quotes its input, which may contain a PIN.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use strongroom_base::{input, percent};

/// The longest URI in its canonical form.
pub const URI_BYTES_MAX: usize = 900;

const SCHEME: &str = "pkcs11:";

/// The path attributes of §2.3, except `slot-id`, in the order in which they are printed.
const ATTRIBUTES: [(Attribute, &str); 12] = [
    (Attribute::LibraryManufacturer, "library-manufacturer"),
    (Attribute::LibraryDescription, "library-description"),
    (Attribute::LibraryVersion, "library-version"),
    (Attribute::SlotManufacturer, "slot-manufacturer"),
    (Attribute::SlotDescription, "slot-description"),
    (Attribute::Manufacturer, "manufacturer"),
    (Attribute::Model, "model"),
    (Attribute::Serial, "serial"),
    (Attribute::Token, "token"),
    (Attribute::Object, "object"),
    (Attribute::Id, "id"),
    (Attribute::Type, "type"),
];

/// A path attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the names are those of RFC 7512")]
pub enum Attribute {
    LibraryManufacturer,
    LibraryDescription,
    LibraryVersion,
    SlotManufacturer,
    SlotDescription,
    Manufacturer,
    Model,
    Serial,
    Token,
    Object,
    Id,
    Type,
}

/// A URI that selects a token, or a key in one. It prints as ASCII without control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uri(BTreeMap<Attribute, Vec<u8>>);

/// Why a URI is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UriError {
    /// It has another scheme.
    #[error("the PKCS#11 URI must begin with `pkcs11:`, as in pkcs11:token=NAME")]
    Scheme,
    /// It has `pin-value` or `pin-source`.
    #[error(
        "the PKCS#11 URI must not contain a PIN; remove it, and give strongroom-token a --pin-file"
    )]
    Pin,
    /// It has a query, such as `module-path`.
    #[error(
        "the PKCS#11 URI must not have a query; remove it, because the --module of strongroom-token \
         selects the module"
    )]
    Query,
    /// It has `slot-id`.
    #[error(
        "the PKCS#11 URI must not contain `slot-id`, because slot numbers change; use `token` or `serial`"
    )]
    SlotId,
    /// It has an attribute that RFC 7512 does not define.
    #[error(
        "the PKCS#11 URI has an unknown attribute; use NAME=VALUE pairs separated by `;`, with names such \
         as `token`, `serial`, `object` and `id`"
    )]
    Unknown,
    /// It has this attribute twice.
    #[error("the PKCS#11 URI has `{0}` twice; remove one")]
    Duplicate(&'static str),
    /// This attribute has an invalid value.
    #[error("the PKCS#11 URI has an empty or invalid `{0}`; write special bytes as in %20")]
    Value(&'static str),
    /// Its `type` is not that of a secret or private key.
    #[error("the PKCS#11 URI must have the `type` secret-key or private, or none")]
    Type,
    /// It is longer than [`URI_BYTES_MAX`].
    #[error("the PKCS#11 URI is longer than {URI_BYTES_MAX} bytes; remove unnecessary attributes")]
    TooLong,
    /// It must name a key, but does not.
    #[error("the PKCS#11 URI names no key; add `;object=LABEL` or `;id=%01`")]
    NoKey,
    /// It must name a token, but names a key.
    #[error("the PKCS#11 URI must name only a token; remove `object`, `id` and `type`")]
    NotAToken,
}

impl Uri {
    /// Parses the URI of a key.
    ///
    /// # Errors
    /// [`UriError::NoKey`] if it has neither `object` nor `id`, and those of any URI.
    pub fn of_key(text: &str) -> Result<Self, UriError> {
        let uri: Self = text.parse()?;
        let name = uri.get(Attribute::Object).or(uri.get(Attribute::Id));
        name.is_some().then_some(uri).ok_or(UriError::NoKey)
    }

    /// Parses the URI of a token.
    ///
    /// # Errors
    /// [`UriError::NotAToken`] if it has attributes of a key, and those of any URI.
    pub fn of_token(text: &str) -> Result<Self, UriError> {
        let uri: Self = text.parse()?;
        let is_token = uri.0.keys().all(|attribute| attribute.is_of_token());
        is_token.then_some(uri).ok_or(UriError::NotAToken)
    }

    /// Returns the decoded value of an attribute.
    pub fn get(&self, attribute: Attribute) -> Option<&[u8]> {
        self.0.get(&attribute).map(Vec::as_slice)
    }

    /// Returns whether `token` has all library, slot and token attributes of this URI.
    pub fn selects(&self, token: &Self) -> bool {
        let mut wanted = self.0.iter().filter(|(name, _)| name.is_of_token());
        wanted.all(|(name, value)| token.0.get(name) == Some(value))
    }
}

impl Attribute {
    fn is_of_token(self) -> bool {
        !matches!(self, Self::Object | Self::Id | Self::Type)
    }
}

impl<'v> FromIterator<(Attribute, &'v str)> for Uri {
    fn from_iter<I: IntoIterator<Item = (Attribute, &'v str)>>(attributes: I) -> Self {
        let attributes = attributes.into_iter();
        Self(attributes.map(|(name, text)| (name, text.into())).collect())
    }
}

impl FromStr for Uri {
    type Err = UriError;

    fn from_str(text: &str) -> Result<Self, UriError> {
        let text = input::trim(text);
        let (scheme, path) = text
            .split_at_checked(SCHEME.len())
            .ok_or(UriError::Scheme)?;
        if !scheme.eq_ignore_ascii_case(SCHEME) {
            return Err(UriError::Scheme);
        }
        // Many programs accept the PIN in the path too. After a mistyped separator, it would be
        // stored and printed as part of another value.
        let has = |name: &str| {
            let mut windows = path.as_bytes().windows(name.len());
            windows.any(|window| window.eq_ignore_ascii_case(name.as_bytes()))
        };
        if has("pin-value=") || has("pin-source=") {
            return Err(UriError::Pin);
        }
        if path.contains('?') {
            return Err(UriError::Query);
        }
        let mut attributes = BTreeMap::new();
        for pair in path.split(';').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').ok_or(UriError::Unknown)?;
            let mut known = ATTRIBUTES.into_iter();
            let (attribute, name) = match known.find(|(_, known)| known.eq_ignore_ascii_case(name))
            {
                Some(found) => found,
                None if name.eq_ignore_ascii_case("slot-id") => return Err(UriError::SlotId),
                None => return Err(UriError::Unknown),
            };
            let value = match (attribute, value) {
                (Attribute::Type, "secret-key" | "private") => Some(value.into()),
                (Attribute::Type, _) => return Err(UriError::Type),
                (Attribute::Object | Attribute::Id, "") => None,
                (Attribute::LibraryVersion, _) => parse_version(value),
                _ => percent_decode(value),
            };
            let value = value.ok_or(UriError::Value(name))?;
            if attributes.insert(attribute, value).is_some() {
                return Err(UriError::Duplicate(name));
            }
        }
        let uri = Self(attributes);
        let fits = uri.to_string().len() <= URI_BYTES_MAX;
        fits.then_some(uri).ok_or(UriError::TooLong)
    }
}

impl fmt::Display for Uri {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(SCHEME)?;
        let mut separator = "";
        for (attribute, name) in ATTRIBUTES {
            let Some(value) = self.get(attribute) else {
                continue;
            };
            let mut encoded = String::new();
            match attribute {
                // §2.3: the whole value of `id` should be percent-encoded.
                Attribute::Id => percent::encode_all(value, &mut encoded),
                _ => percent::encode(value, &mut encoded),
            }
            write!(out, "{separator}{name}={encoded}")?;
            separator = ";";
        }
        Ok(())
    }
}

/// §2.3: a version without a minor number has the minor number 0.
fn parse_version(text: &str) -> Option<Vec<u8>> {
    let (major, minor) = text.split_once('.').unwrap_or((text, "0"));
    let (major, minor) = (major.parse::<u8>().ok()?, minor.parse::<u8>().ok()?);
    Some(format!("{major}.{minor}").into_bytes())
}

/// Also accepts characters that should have been encoded, such as the spaces in many labels.
fn percent_decode(text: &str) -> Option<Vec<u8>> {
    if text.contains(char::is_control) {
        return None;
    }
    percent::decode(text.as_bytes())
}

#[cfg(test)]
mod tests;
