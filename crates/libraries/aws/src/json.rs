//! JSON as requests may write it, and as replies are written. What two readers could understand
//! differently (a duplicated member, bytes after the value) is refused.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::text;

mod numbers;
mod writer;

use numbers::Numbers;
pub use writer::Writer;

/// Objects and arrays that may lie in each other, the outermost included.
pub const DEPTH_MAX: usize = 16;

/// Values that one body may hold, containers included: 500 queries of GetMetricData with 30 dimensions each.
pub const VALUES_MAX: usize = 65_536;

/// Members up to which pairs are compared to find a name that stands twice; sorting more is cheaper.
const PAIRS_MEMBERS_MAX: usize = 8;

/// A JSON value, which borrows the texts that have no escapes from where it was read. It has no `Debug`, since requests
/// carry plaintexts.
#[derive(Clone, PartialEq, Eq)]
#[cfg_attr(test, derive(Debug))]
pub enum Json<'t> {
    /// `null`
    Null,
    /// `true` or `false`
    Bool(bool),
    /// The text of a number: of an integer as sent, of any other the shortest in which a double is written, or as sent if no
    /// double is that number.
    Number(Cow<'t, str>),
    /// A string.
    String(Cow<'t, str>),
    /// An array.
    Array(Vec<Json<'t>>),
    /// An object in the order it was sent; names are unique.
    Object(Vec<(Cow<'t, str>, Json<'t>)>),
}

/// Why a body is not the JSON object it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotJson {
    /// It cannot be read, or in more than one way.
    Malformed,
    /// More than [`DEPTH_MAX`] objects and arrays lie in each other.
    TooDeep,
    /// It holds more than [`VALUES_MAX`] values.
    TooManyValues,
}

impl NotJson {
    /// What the client is told besides that. AWS says nothing of what cannot be read.
    pub fn message(self) -> Option<String> {
        match self {
            Self::Malformed => None,
            Self::TooDeep => Some(text::body_too_deep(DEPTH_MAX)),
            Self::TooManyValues => Some(text::too_many_values(VALUES_MAX)),
        }
    }
}

impl<'t> Json<'t> {
    /// Returns a double as AWS JSON writes it: one that is not finite is a string.
    pub fn of_double(value: f64) -> Self {
        match value {
            _ if value.is_finite() => Self::Number(format!("{value:?}").into()),
            f64::INFINITY => Self::String("Infinity".into()),
            f64::NEG_INFINITY => Self::String("-Infinity".into()),
            _ => Self::String("NaN".into()),
        }
    }

    /// The value of the member `name`, when this is an object that has it.
    pub fn get(&self, name: &str) -> Option<&Self> {
        match self {
            Self::Object(members) => members
                .iter()
                .find(|(known, _)| known == name)
                .map(|(_, value)| value),
            _ => None,
        }
    }

    /// The same value with texts of its own.
    pub fn into_owned(self) -> Json<'static> {
        let owned = |text: Cow<'t, str>| Cow::Owned(text.into_owned());
        match self {
            Self::Null => Json::Null,
            Self::Bool(value) => Json::Bool(value),
            Self::Number(text) => Json::Number(owned(text)),
            Self::String(text) => Json::String(owned(text)),
            Self::Array(items) => Json::Array(items.into_iter().map(Self::into_owned).collect()),
            Self::Object(members) => {
                let members = members.into_iter();
                let owned = members.map(|(name, value)| (owned(name), value.into_owned()));
                Json::Object(owned.collect())
            }
        }
    }
}

/// Reads one JSON object that fills `body`. An empty body is the empty object, as on AWS.
pub fn parse(body: &[u8]) -> Result<Json<'_>, NotJson> {
    if body.is_empty() {
        return Ok(Json::Object(Vec::new()));
    }
    match read(body, VALUES_MAX)? {
        object @ Json::Object(_) => Ok(object),
        _ => Err(NotJson::Malformed),
    }
}

/// Reads what [`Writer`] wrote, however many values that are. What is not JSON, which a writer does not
/// write, is null; nothing written is the empty object.
pub(crate) fn parse_written(bytes: &[u8]) -> Json<'_> {
    if bytes.is_empty() {
        return Json::Object(Vec::new());
    }
    read(bytes, usize::MAX).unwrap_or(Json::Null)
}

fn read(bytes: &[u8], values_max: usize) -> Result<Json<'_>, NotJson> {
    // The whole at once costs less than string by string; outside of strings JSON is ASCII.
    let text = str::from_utf8(bytes).map_err(|_| NotJson::Malformed)?;
    let body = Body {
        values_left: Cell::new(values_max),
        exceeded: Cell::new(None),
        numbers: Numbers::of(text),
    };
    let reader = Reader {
        depth_left: DEPTH_MAX,
        body: &body,
    };
    let mut source = serde_json::Deserializer::from_str(text);
    let value = reader.deserialize(&mut source);
    let value = value.map_err(|_| body.exceeded.get().unwrap_or(NotJson::Malformed))?;
    source.end().map_err(|_| NotJson::Malformed)?;
    Ok(value)
}

/// What the readers of all values in a body share.
struct Body<'t> {
    /// How many values it may still hold.
    values_left: Cell<usize>,
    /// The limit that ended the reading, if one did.
    exceeded: Cell<Option<NotJson>>,
    numbers: Numbers<'t>,
}

/// Reads one value, and counts down what the whole body may still hold.
#[derive(Clone, Copy)]
struct Reader<'a> {
    depth_left: usize,
    body: &'a Body<'a>,
}

impl Reader<'_> {
    fn inner<E: Error>(self) -> Result<Self, E> {
        let depth_left = self.depth_left.checked_sub(1);
        let depth_left = depth_left.ok_or_else(|| self.exceeds::<E>(NotJson::TooDeep))?;
        Ok(Self { depth_left, ..self })
    }

    fn count<E: Error>(self) -> Result<(), E> {
        let left = self.body.values_left.get().checked_sub(1);
        let left = left.ok_or_else(|| self.exceeds::<E>(NotJson::TooManyValues))?;
        self.body.values_left.set(left);
        Ok(())
    }

    fn exceeds<E: Error>(self, limit: NotJson) -> E {
        self.body.exceeded.set(Some(limit));
        E::custom("beyond a limit")
    }
}

impl<'de> DeserializeSeed<'de> for Reader<'_> {
    type Value = Json<'de>;

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<Json<'de>, D::Error> {
        self.count()?;
        source.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Reader<'_> {
    type Value = Json<'de>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Json<'de>, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json<'de>, E> {
        Ok(Json::Bool(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json<'de>, E> {
        self.body.numbers.pass();
        Ok(Json::Number(value.to_string().into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json<'de>, E> {
        self.body.numbers.pass();
        Ok(Json::Number(value.to_string().into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json<'de>, E> {
        Ok(Json::Number(self.body.numbers.take(value).into()))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Json<'de>, E> {
        Text.visit_str(value).map(Json::String)
    }

    fn visit_borrowed_str<E: Error>(self, value: &'de str) -> Result<Json<'de>, E> {
        Text.visit_borrowed_str(value).map(Json::String)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut source: A) -> Result<Json<'de>, A::Error> {
        let reader = self.inner()?;
        let mut items = Vec::new();
        while let Some(item) = source.next_element_seed(reader)? {
            items.push(item);
        }
        Ok(Json::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut source: A) -> Result<Json<'de>, A::Error> {
        let reader = self.inner()?;
        let mut members = Vec::new();
        while let Some(name) = source.next_key_seed(Text)? {
            members.push((name, source.next_value_seed(reader)?));
        }
        if has_duplicates(&members) {
            return Err(A::Error::custom("duplicate member"));
        }
        Ok(Json::Object(members))
    }
}

/// Reads a string: borrowed, unless it had escapes.
struct Text;

impl<'de> DeserializeSeed<'de> for Text {
    type Value = Cow<'de, str>;

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<Cow<'de, str>, D::Error> {
        source.deserialize_str(self)
    }
}

impl<'de> Visitor<'de> for Text {
    type Value = Cow<'de, str>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a string")
    }

    fn visit_str<E>(self, value: &str) -> Result<Cow<'de, str>, E> {
        Ok(Cow::Owned(value.to_owned()))
    }

    fn visit_borrowed_str<E>(self, value: &'de str) -> Result<Cow<'de, str>, E> {
        Ok(Cow::Borrowed(value))
    }
}

/// Whether a name stands twice among `members`.
pub(crate) fn has_duplicates(members: &[(Cow<'_, str>, Json<'_>)]) -> bool {
    if members.len() <= PAIRS_MEMBERS_MAX {
        let mut rest = members;
        while let [(name, _), after @ ..] = rest {
            if after.iter().any(|(other, _)| other == name) {
                return true;
            }
            rest = after;
        }
        return false;
    }
    let mut names: Vec<&str> = members.iter().map(|(name, _)| name.as_ref()).collect();
    names.sort_unstable();
    names.array_windows().any(|[one, next]| one == next)
}

#[cfg(test)]
mod tests;
