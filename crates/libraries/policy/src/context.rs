//! The evaluator's access to the condition keys of a request. A key whose lookup fails is never
//! treated as absent.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// The values of a condition key in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Values<'v> {
    /// The request has no such key.
    Absent,
    /// The value of a single-valued key.
    One(Cow<'v, str>),
    /// The values of a multivalued key. The list may also be empty, or have a single value.
    Many(Vec<Cow<'v, str>>),
    /// The key is ambiguous. Condition keys ignore case, but the request has several names for this
    /// key that differ only in case, such as the tags `env` and `Env`. Each entry is one of those
    /// names with its values. `spellings.rs` decides how a statement tests them.
    Spellings(Vec<(String, Values<'v>)>),
}

impl<'v> Values<'v> {
    /// Returns the values of the `entries` whose name is `name` once it is [`folded`].
    pub fn named<'n>(entries: impl Iterator<Item = (&'n str, Self)>, name: &str) -> Self {
        let mut found = entries.filter(|(key, _)| folds_to(key, name));
        match (found.next(), found.next()) {
            (None, _) => Self::Absent,
            (Some((_, values)), None) => values,
            (Some(first), Some(second)) => {
                let all = [first, second].into_iter().chain(found);
                Self::Spellings(all.map(|(key, values)| (key.to_owned(), values)).collect())
            }
        }
    }

    /// Returns every value as text.
    pub fn into_texts(self) -> Vec<String> {
        match self {
            Self::Absent => Vec::new(),
            Self::One(value) => vec![value.into_owned()],
            Self::Many(values) => values.into_iter().map(Cow::into_owned).collect(),
            Self::Spellings(all) => all
                .into_iter()
                .flat_map(|(_, values)| values.into_texts())
                .collect(),
        }
    }
}

/// A condition key has no single known value. Either its lookup failed, or the context leaves it
/// open, as a context for a whole [period](Context::period) does with the request's time. An
/// ambiguous key ([`Values::Spellings`]) also yields this error at first, and the test is then
/// repeated for each of its names.
///
/// If the error remains, [`decide`](crate::decide()) denies the request. Reports instead assume the
/// most or the least permissive result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Undetermined;

/// A source of values for condition keys.
pub trait Context {
    /// Returns the values of `key`, which must be in lower case as [`folded`] returns it. Fails if
    /// they cannot be determined.
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined>;

    /// For a context that stands for all requests in a period, returns the first and the last
    /// second of that period. The request's time is undetermined then, but a "before" or "after"
    /// condition still has a result if it is the same at both ends.
    fn period(&self) -> Option<[i64; 2]> {
        None
    }
}

/// Returns the form in which condition keys are compared: Unicode lower case.
pub fn folded(key: &str) -> String {
    key.to_lowercase()
}

/// Returns whether `key` equals `name` once it is [`folded`]. `name` must already be folded.
pub fn folds_to(key: &str, name: &str) -> bool {
    if !key.is_ascii() {
        return folded(key) == name;
    }
    let letters = key.bytes().map(|letter| letter.to_ascii_lowercase());
    key.len() == name.len() && letters.eq(name.bytes())
}

/// Condition keys held in memory, for simulations and tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MapContext(BTreeMap<String, Held>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Held {
    One(String),
    Many(Vec<String>),
}

impl MapContext {
    /// Returns a context without keys.
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Sets the case-insensitive `key` to a single value, replacing any earlier values.
    pub fn set_one(&mut self, key: &str, value: impl Into<String>) {
        self.0.insert(folded(key), Held::One(value.into()));
    }

    /// Makes the case-insensitive `key` multivalued with `values`, replacing any earlier values.
    pub fn set_many(&mut self, key: &str, values: Vec<String>) {
        self.0.insert(folded(key), Held::Many(values));
    }
}

impl Context for MapContext {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        Ok(match self.0.get(key) {
            None => Values::Absent,
            Some(Held::One(value)) => Values::One(Cow::Borrowed(value)),
            Some(Held::Many(values)) => Values::Many(
                values
                    .iter()
                    .map(|value| Cow::Borrowed(value.as_str()))
                    .collect(),
            ),
        })
    }
}
