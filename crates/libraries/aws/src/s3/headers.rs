//! The effective headers of a request, whether they arrive as HTTP headers, query parameters or
//! form fields. Every value is kept or rejected; none is dropped because of its encoding.

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue};

use super::form::Form;
use super::{Code, Error, Parameters};

const AMZ_PREFIX: &str = "x-amz-";
/// Standard headers that must not be repeated.
const SINGLE_VALUED: &[&str] = &[
    "authorization",
    "content-length",
    "content-md5",
    "content-type",
    "date",
    "host",
];
/// `x-amz-` headers that some SDKs send once for each item of their list.
const LIST_VALUED: &[&str] = &[
    "x-amz-object-attributes",
    "x-amz-optional-object-attributes",
];
/// The HTTP headers that apply to a form upload. The others describe the form, not the object.
const FORM_TRANSPORT: &[&str] = &["host", "referer", "user-agent"];

/// Headers with unique, lower-case names. Each character of a value stands for one byte.
#[derive(Debug, Default)]
pub(super) struct Headers(Vec<(HeaderName, String)>);

impl Headers {
    /// Merges the HTTP headers with the `x-amz-` parameters, which S3 treats as headers.
    pub(super) fn from_http(sent: &HeaderMap, parameters: &Parameters) -> Result<Self, Error> {
        let mut headers = Self(Vec::with_capacity(sent.len()));
        for (name, value) in sent {
            let value = latin1(value.as_bytes());
            // A `HeaderMap` yields the values of one name consecutively.
            match headers.0.last_mut().filter(|(last, _)| last == name) {
                None => headers.0.push((name.clone(), value.into_owned())),
                Some(_) if is_single_valued(name.as_str()) => return Err(repeated(name)),
                Some((_, list)) => list.extend([",", &value]),
            }
        }
        for (name, value) in parameters.all() {
            let prefix = name.get(..AMZ_PREFIX.len());
            if prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(AMZ_PREFIX)) {
                headers.add_text(name, value)?;
            }
        }
        Ok(headers)
    }

    /// Replaces the headers of a form upload with those that its fields stand for.
    pub(super) fn apply_form(&mut self, form: &Form) -> Result<(), Error> {
        self.retain(|name| FORM_TRANSPORT.contains(&name));
        form.headers()
            .try_for_each(|(name, value)| self.add_text(name, value))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.iter()
            .find_map(|(known, value)| (known == name).then_some(value))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.0.retain(|(name, _)| keep(name.as_str()));
    }

    fn add_text(&mut self, name: &str, text: &str) -> Result<(), Error> {
        let invalid = || {
            let message = "The name or the value contains characters that a header cannot have.";
            Error::new(Code::InvalidArgument, message).with("ArgumentName", name)
        };
        let header = HeaderName::try_from(name).map_err(|_| invalid())?;
        let value = header_value(text).ok_or_else(invalid)?;
        match self.get(header.as_str()) {
            None => self.0.push((header, latin1(value.as_bytes()).into_owned())),
            Some(known) if decode(known) == text => {}
            Some(_) => return Err(repeated(&header)),
        }
        Ok(())
    }
}

/// Maps each byte to the character with the same code.
pub fn latin1(bytes: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(bytes) {
        Ok(text) if text.is_ascii() => text.into(),
        _ => bytes.iter().copied().map(char::from).collect(),
    }
}

/// Encodes `text` as Latin-1 if possible, else as UTF-8. Returns `None` for control characters.
pub fn header_value(text: &str) -> Option<HeaderValue> {
    let bytes = latin1_bytes(text).unwrap_or(text.as_bytes().into());
    HeaderValue::from_bytes(&bytes).ok()
}

/// Interprets a header value as UTF-8 if it is valid, else as Latin-1: clients send both.
pub(super) fn decode(value: &str) -> Cow<'_, str> {
    match latin1_bytes(value) {
        Some(Cow::Owned(bytes)) => String::from_utf8(bytes).map_or(value.into(), Cow::Owned),
        Some(Cow::Borrowed(_)) | None => value.into(),
    }
}

/// The inverse of [`latin1`].
pub(super) fn latin1_bytes(text: &str) -> Option<Cow<'_, [u8]>> {
    match text.is_ascii() {
        true => Some(text.as_bytes().into()),
        false => text.chars().map(|one| u8::try_from(one).ok()).collect(),
    }
}

fn is_single_valued(name: &str) -> bool {
    SINGLE_VALUED.contains(&name) || name.starts_with(AMZ_PREFIX) && !LIST_VALUED.contains(&name)
}

fn repeated(name: &HeaderName) -> Error {
    let message = format!("The request has more than one value for {name}. Send only one.");
    Error::new(Code::InvalidArgument, message).with("ArgumentName", name.as_str())
}
