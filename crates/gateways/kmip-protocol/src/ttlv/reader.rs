//! Reads TTLV in place. Items borrow from the message, so no length in it causes an allocation.

use strongroom_aws::kmip::Seconds;

use super::{
    ALIGNMENT, BIG_INTEGER, BOOLEAN, BYTE_STRING, DATE_TIME, ENUMERATION, HEADER_BYTES, INTEGER,
    INTERVAL, LONG_INTEGER, STRUCTURE, Scalar, TEXT_STRING,
};
use crate::failure::{Failure, Reason};
use crate::tag::Tag;
use crate::version::Version;

/// The deepest nesting of structures. The supported requests need eight levels.
pub const DEPTH_MAX: usize = 16;

/// A well-formed item. It may be key material, so it does not implement `Debug`.
#[derive(Clone, Copy)]
pub struct Item<'m> {
    /// The item's tag.
    pub tag: Tag,
    kind: u8,
    value: &'m [u8],
}

/// An item that consists of fields. Lookups accept them in any order.
#[derive(Clone, Copy)]
pub struct Structure<'m>(Item<'m>);

/// The Rust type of a TTLV type. An Integer is an `i32`, and an Enumeration a `u32`.
pub trait FromItem<'m>: Sized {
    /// Returns `None` for an item of another type.
    fn from_item(item: Item<'m>) -> Option<Self>;
}

impl<'m> Item<'m> {
    /// Validates `bytes`, which must be exactly one item.
    ///
    /// # Errors
    /// Invalid Message, for a malformed item or more than [`DEPTH_MAX`] levels.
    pub fn parse(mut bytes: &'m [u8]) -> Result<Self, Failure> {
        let item = Self::take_valid(&mut bytes, DEPTH_MAX)?;
        if !bytes.is_empty() {
            return Err(Reason::INVALID_MESSAGE.because("data follows the end of the message"));
        }
        Ok(item)
    }

    /// Returns the value.
    ///
    /// # Errors
    /// Invalid Field, if it has another type.
    pub fn value<T: FromItem<'m>>(self) -> Result<T, Failure> {
        T::from_item(self).ok_or_else(|| {
            Reason::INVALID_FIELD.because(format!("{} has the wrong type", self.tag))
        })
    }

    fn take(bytes: &mut &'m [u8]) -> Option<Self> {
        let (&[high, middle, low, kind, ref length @ ..], rest) =
            bytes.split_first_chunk::<HEADER_BYTES>()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
        *bytes = rest.get(length.checked_next_multiple_of(ALIGNMENT)?..)?;
        Some(Self {
            tag: Tag(u32::from_be_bytes([0, high, middle, low])),
            kind,
            value: rest.get(..length)?,
        })
    }

    fn take_valid(bytes: &mut &'m [u8], levels: usize) -> Result<Self, Failure> {
        let invalid = Reason::INVALID_MESSAGE;
        let item = Self::take(bytes).ok_or_else(|| invalid.because("an item is truncated"))?;
        let is_valid = match item.kind {
            STRUCTURE => {
                let Some(levels) = levels.checked_sub(1) else {
                    return Err(invalid
                        .because(format!("structures are nested more than {DEPTH_MAX} deep")));
                };
                let mut fields = item.value;
                while !fields.is_empty() {
                    Self::take_valid(&mut fields, levels)?;
                }
                true
            }
            INTEGER | ENUMERATION | INTERVAL => item.value.len() == 4,
            LONG_INTEGER | DATE_TIME => item.value.len() == 8,
            BIG_INTEGER => item.value.len().is_multiple_of(ALIGNMENT),
            BOOLEAN => bool::from_item(item).is_some(),
            TEXT_STRING => str::from_utf8(item.value).is_ok(),
            BYTE_STRING => true,
            _ => false,
        };
        if !is_valid {
            let Self { tag, kind, .. } = item;
            return Err(invalid.because(format!("{tag} is not a valid item of type {kind}")));
        }
        Ok(item)
    }

    fn bytes(self, kind: u8) -> Option<&'m [u8]> {
        (self.kind == kind).then_some(self.value)
    }

    fn array<const N: usize>(self, kind: u8) -> Option<[u8; N]> {
        self.bytes(kind)?.try_into().ok()
    }
}

impl<'m> Structure<'m> {
    /// Returns the fields in order.
    pub fn fields(self) -> impl Iterator<Item = Item<'m>> {
        let mut rest = self.0.value;
        std::iter::from_fn(move || Item::take(&mut rest))
    }

    /// Returns the values of a field that may be repeated.
    ///
    /// # Errors
    /// One has another type.
    pub fn repeated<T: FromItem<'m>>(self, tag: Tag) -> Result<Vec<T>, Failure> {
        self.fields()
            .filter(|field| field.tag == tag)
            .map(Item::value)
            .collect()
    }

    /// Returns the value of a field that may be absent.
    ///
    /// # Errors
    /// It is repeated or has another type.
    pub fn optional<T: FromItem<'m>>(self, tag: Tag) -> Result<Option<T>, Failure> {
        let mut found = self.fields().filter(|field| field.tag == tag);
        let first = found.next();
        if found.next().is_some() {
            return Err(
                Reason::INVALID_FIELD.because(format!("{tag} is repeated in {}", self.0.tag))
            );
        }
        first.map(Item::value).transpose()
    }

    /// Returns the value of a field.
    ///
    /// # Errors
    /// It is absent, is repeated or has another type.
    pub fn required<T: FromItem<'m>>(self, tag: Tag) -> Result<T, Failure> {
        self.optional(tag)?.ok_or_else(|| {
            Reason::INVALID_MESSAGE.because(format!("{tag} is missing from {}", self.0.tag))
        })
    }

    /// Refuses all other fields, because ignoring one could change the meaning of a request.
    pub(crate) fn allow(self, tags: &[Tag]) -> Result<(), Failure> {
        let Some(Item { tag, .. }) = self.fields().find(|field| !tags.contains(&field.tag)) else {
            return Ok(());
        };
        let reason = match Version::of_tag(tag) {
            Some(_) => Reason::FEATURE_NOT_SUPPORTED,
            None => Reason::INVALID_FIELD,
        };
        Err(reason.because(format!("{tag} is not supported in {}", self.0.tag)))
    }
}

impl<'m> FromItem<'m> for Item<'m> {
    fn from_item(item: Item<'m>) -> Option<Self> {
        Some(item)
    }
}

impl<'m> FromItem<'m> for Structure<'m> {
    fn from_item(item: Item<'m>) -> Option<Self> {
        (item.kind == STRUCTURE).then_some(Self(item))
    }
}

impl<'m> FromItem<'m> for i32 {
    fn from_item(item: Item<'m>) -> Option<Self> {
        item.array(INTEGER).map(Self::from_be_bytes)
    }
}

impl<'m> FromItem<'m> for u32 {
    fn from_item(item: Item<'m>) -> Option<Self> {
        item.array(ENUMERATION).map(Self::from_be_bytes)
    }
}

impl<'m> FromItem<'m> for bool {
    fn from_item(item: Item<'m>) -> Option<Self> {
        let value = u64::from_be_bytes(item.array(BOOLEAN)?);
        (value <= 1).then_some(value == 1)
    }
}

impl<'m> FromItem<'m> for &'m str {
    fn from_item(item: Item<'m>) -> Option<Self> {
        str::from_utf8(item.bytes(TEXT_STRING)?).ok()
    }
}

impl<'m> FromItem<'m> for &'m [u8] {
    fn from_item(item: Item<'m>) -> Option<Self> {
        item.bytes(BYTE_STRING)
    }
}

impl<'m> FromItem<'m> for Seconds {
    fn from_item(item: Item<'m>) -> Option<Self> {
        item.array(DATE_TIME).map(i64::from_be_bytes).map(Self)
    }
}

impl<'m> FromItem<'m> for Scalar {
    fn from_item(item: Item<'m>) -> Option<Self> {
        Some(match item.kind {
            INTEGER => Self::Integer(i32::from_item(item)?),
            LONG_INTEGER => Self::LongInteger(i64::from_be_bytes(item.array(LONG_INTEGER)?)),
            BIG_INTEGER => Self::BigInteger(item.value.to_vec()),
            ENUMERATION => Self::Enumeration(u32::from_item(item)?),
            BOOLEAN => Self::Boolean(bool::from_item(item)?),
            TEXT_STRING => Self::Text(<&str>::from_item(item)?.to_owned()),
            BYTE_STRING => Self::Bytes(item.value.to_vec()),
            DATE_TIME => Self::DateTime(Seconds::from_item(item)?.0),
            INTERVAL => Self::Interval(u32::from_be_bytes(item.array(INTERVAL)?)),
            _ => return None,
        })
    }
}
