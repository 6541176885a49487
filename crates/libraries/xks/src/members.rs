//! Typed access to the members of JSON objects. A member that is `null` counts as absent.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::json::{self, Json, Writer};

use crate::error::Invalid;

/// An object that is being read.
#[derive(Clone, Copy)]
pub(crate) struct Members<'j>(&'j Json<'j>);

/// An object that is being written.
pub(crate) struct Output<'w>(&'w mut Writer);

impl<'j> Members<'j> {
    /// Parses `body` as an object and passes it to `read`.
    pub(crate) fn parse<T>(
        body: &[u8],
        read: impl FnOnce(Members<'_>) -> Result<T, Invalid>,
    ) -> Result<T, Invalid> {
        let object = json::parse(body).map_err(|_| Invalid::NotJson)?;
        read(Members(&object))
    }

    /// Fails if the object has a member that is not in `known`.
    pub(crate) fn allow_only(self, known: &[&str]) -> Result<(), Invalid> {
        match self.0 {
            Json::Object(all) if all.iter().all(|(name, _)| known.contains(&&**name)) => Ok(()),
            _ => Err(Invalid::UnknownMember),
        }
    }

    pub(crate) fn object(self, name: &'static str) -> Result<Self, Invalid> {
        Self::of(name, self.required(name)?)
    }

    /// Returns the members of `value`, which belongs to the member `name`.
    pub(crate) fn of(name: &'static str, value: &'j Json<'j>) -> Result<Self, Invalid> {
        match value {
            Json::Object(_) => Ok(Self(value)),
            _ => Err(Invalid::Malformed(name, "an object")),
        }
    }

    pub(crate) fn array(self, name: &'static str) -> Result<&'j [Json<'j>], Invalid> {
        match self.required(name)? {
            Json::Array(items) => Ok(items),
            _ => Err(Invalid::Malformed(name, "an array")),
        }
    }

    pub(crate) fn positive_integer(self, name: &'static str) -> Result<u32, Invalid> {
        let number = match self.required(name)? {
            Json::Number(text) => text.parse::<u32>().ok().filter(|number| *number > 0),
            _ => None,
        };
        number.ok_or(Invalid::Malformed(name, "a positive integer"))
    }

    pub(crate) fn text(self, name: &'static str) -> Result<&'j str, Invalid> {
        self.optional_text(name)?.ok_or(Invalid::Missing(name))
    }

    pub(crate) fn optional_text(self, name: &'static str) -> Result<Option<&'j str>, Invalid> {
        self.get(name).map(|value| text(name, value)).transpose()
    }

    pub(crate) fn bytes(self, name: &'static str) -> Result<Vec<u8>, Invalid> {
        self.optional_bytes(name)?.ok_or(Invalid::Missing(name))
    }

    pub(crate) fn optional_bytes(self, name: &'static str) -> Result<Option<Vec<u8>>, Invalid> {
        let decoded = self.optional_text(name)?.map(|text| STANDARD.decode(text));
        let decoded = decoded.transpose();
        decoded.map_err(|_| Invalid::Malformed(name, "padded Base64"))
    }

    fn required(self, name: &'static str) -> Result<&'j Json<'j>, Invalid> {
        self.get(name).ok_or(Invalid::Missing(name))
    }

    fn get(self, name: &str) -> Option<&'j Json<'j>> {
        self.0.get(name).filter(|value| **value != Json::Null)
    }
}

/// Returns the string `value`, which belongs to the member `name`.
pub(crate) fn text<'j>(name: &'static str, value: &'j Json<'j>) -> Result<&'j str, Invalid> {
    match value {
        Json::String(text) => Ok(text),
        _ => Err(Invalid::Malformed(name, "a string")),
    }
}

/// Returns the JSON object whose members `write` writes.
pub(crate) fn write_object(write: impl FnOnce(&mut Output<'_>)) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.object(|writer| write(&mut Output(writer)));
    writer.into_bytes()
}

impl Output<'_> {
    pub(crate) fn object(&mut self, name: &str, write: impl FnOnce(&mut Output<'_>)) {
        self.0.name(name);
        self.0.object(|writer| write(&mut Output(writer)));
    }

    pub(crate) fn objects<T>(&mut self, name: &str, items: &[T], write: fn(&T, &mut Output<'_>)) {
        self.0.name(name);
        self.0.array(|writer| {
            for item in items {
                writer.object(|writer| write(item, &mut Output(writer)));
            }
        });
    }

    pub(crate) fn texts(&mut self, name: &str, items: &[String]) {
        self.0.name(name);
        self.0.array(|writer| {
            for item in items {
                writer.string(item);
            }
        });
    }

    pub(crate) fn integer(&mut self, name: &str, value: u32) {
        self.0.name(name);
        self.0.literal(value);
    }

    pub(crate) fn text(&mut self, name: &str, value: &str) {
        self.0.name(name);
        self.0.string(value);
    }

    pub(crate) fn bytes(&mut self, name: &str, value: &[u8]) {
        self.0.name(name);
        self.0.base64(value);
    }

    /// Writes the member unless `value` is empty.
    pub(crate) fn optional_bytes(&mut self, name: &str, value: &[u8]) {
        if !value.is_empty() {
            self.bytes(name, value);
        }
    }
}
