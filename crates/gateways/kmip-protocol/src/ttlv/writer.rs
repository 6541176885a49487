//! Writes TTLV for one protocol version.

use strongroom_base::Secret;

use super::{
    ALIGNMENT, BIG_INTEGER, BOOLEAN, BYTE_STRING, DATE_TIME, ENUMERATION, INTEGER, INTERVAL,
    LONG_INTEGER, STRUCTURE, Scalar, TEXT_STRING,
};
use crate::tag::Tag;
use crate::version::Version;

/// A sequence of items. It omits those whose tags a later version introduced.
pub struct Writer {
    version: Version,
    encoded: Secret<Vec<u8>>,
}

impl Writer {
    /// Returns an empty sequence.
    pub fn new(version: Version) -> Self {
        Self {
            version,
            encoded: Secret::new(Vec::new()),
        }
    }

    /// Returns the version that is written.
    pub fn version(&self) -> Version {
        self.version
    }

    /// Returns the encoded items.
    pub fn as_bytes(&self) -> &[u8] {
        self.encoded.expose()
    }

    /// Appends the items of `other`.
    pub fn append(&mut self, other: &Self) {
        self.encoded
            .expose_mut()
            .extend_from_slice(other.as_bytes());
    }

    /// Appends a Structure with the fields that `write` adds.
    pub fn structure(&mut self, tag: Tag, write: impl FnOnce(&mut Self)) {
        let mut fields = Self::new(self.version);
        write(&mut fields);
        self.item(tag, STRUCTURE, fields.as_bytes());
    }

    /// Appends an Integer.
    pub fn integer(&mut self, tag: Tag, value: i32) {
        self.item(tag, INTEGER, &value.to_be_bytes());
    }

    /// Appends an Enumeration.
    pub fn enumeration(&mut self, tag: Tag, value: u32) {
        self.item(tag, ENUMERATION, &value.to_be_bytes());
    }

    /// Appends a Text String.
    pub fn text(&mut self, tag: Tag, value: &str) {
        self.item(tag, TEXT_STRING, value.as_bytes());
    }

    /// Appends a Byte String.
    pub fn bytes(&mut self, tag: Tag, value: &[u8]) {
        self.item(tag, BYTE_STRING, value);
    }

    /// Appends a value of any type but Structure.
    pub fn scalar(&mut self, tag: Tag, value: &Scalar) {
        match value {
            Scalar::Integer(value) => self.integer(tag, *value),
            Scalar::LongInteger(value) => self.item(tag, LONG_INTEGER, &value.to_be_bytes()),
            Scalar::BigInteger(value) => self.item(tag, BIG_INTEGER, value),
            Scalar::Enumeration(value) => self.enumeration(tag, *value),
            Scalar::Boolean(value) => self.item(tag, BOOLEAN, &u64::from(*value).to_be_bytes()),
            Scalar::Text(value) => self.text(tag, value),
            Scalar::Bytes(value) => self.bytes(tag, value),
            Scalar::DateTime(value) => self.item(tag, DATE_TIME, &value.to_be_bytes()),
            Scalar::Interval(value) => self.item(tag, INTERVAL, &value.to_be_bytes()),
        }
    }

    fn item(&mut self, tag: Tag, kind: u8, value: &[u8]) {
        if !self.version.has_tag(tag) {
            return;
        }
        let [_, high, middle, low] = tag.0.to_be_bytes();
        // The limits on messages keep every value far below this size.
        let length = u32::try_from(value.len()).unwrap_or(u32::MAX);
        let out = self.encoded.expose_mut();
        out.extend_from_slice(&[high, middle, low, kind]);
        out.extend_from_slice(&length.to_be_bytes());
        out.extend_from_slice(value);
        out.resize(out.len().next_multiple_of(ALIGNMENT), 0);
    }
}
