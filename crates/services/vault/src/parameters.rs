//! The parameters in a request's body. Each is honoured or refused. As in Vault, null counts as
//! absent, and a number or flag may be a string, which is how `bao write` sends it.

use strongroom_aws::json::{self, Json};
use strongroom_base::memory;
use strongroom_core::threads::queue::body;

use crate::error::Error;

/// The longest name of an unknown parameter that an error repeats, in characters.
const SHOWN_NAME_LENGTH_MAX: usize = 64;

/// Parses a body. Its memory counts for the account of the next call.
pub(crate) fn parse(bytes: &[u8]) -> Result<Json<'_>, Error> {
    // Vault's Go client sends null for a request without parameters.
    if matches!(bytes.trim_ascii(), b"" | b"null") {
        return Ok(Json::Object(Vec::new()));
    }
    let (parsed, growth) = memory::measure(|| json::parse(bytes));
    body::grow(growth.max(0).unsigned_abs());
    parsed.map_err(|error| match error.message() {
        Some(message) => Error::invalid(message),
        None => Error::invalid("the body must be one JSON object, without duplicate members"),
    })
}

/// A JSON object that has only known members.
#[derive(Clone, Copy)]
pub(crate) struct Parameters<'p>(&'p Json<'p>);

impl<'p> Parameters<'p> {
    /// Refuses an object with a member that is in none of the `known` lists.
    pub(crate) fn new(json: &'p Json<'p>, known: &[&[&str]]) -> Result<Self, Error> {
        let Json::Object(members) = json else {
            return Err(Error::invalid("parameters must be a JSON object"));
        };
        for (name, value) in members {
            let name: &str = name;
            if *value != Json::Null && !known.iter().any(|names| names.contains(&name)) {
                let name: String = name.chars().take(SHOWN_NAME_LENGTH_MAX).collect();
                return Err(Error::invalid(format!(
                    "the parameter {name} is not supported here; the supported ones are [{}]",
                    known.concat().join(", ")
                )));
            }
        }
        Ok(Self(json))
    }

    pub(crate) fn get(self, name: &str) -> Option<&'p Json<'p>> {
        self.0.get(name).filter(|value| **value != Json::Null)
    }

    pub(crate) fn text(self, name: &str) -> Result<Option<&'p str>, Error> {
        match self.get(name) {
            None => Ok(None),
            Some(Json::String(text)) => Ok(Some(text)),
            Some(_) => Err(must_be(name, "a string")),
        }
    }

    pub(crate) fn required(self, name: &str) -> Result<&'p str, Error> {
        self.text(name)?
            .ok_or_else(|| Error::invalid(format!("missing {name}")))
    }

    /// Returns the numbers of an array, or of a string with commas.
    pub(crate) fn numbers(self, name: &str) -> Result<Vec<u32>, Error> {
        let numbers: Option<Vec<u32>> = match self.get(name) {
            None => Some(Vec::new()),
            Some(Json::Array(items)) => items.iter().map(number).collect(),
            Some(Json::String(list)) => list.split(',').map(|item| item.parse().ok()).collect(),
            Some(single) => number(single).map(|number| vec![number]),
        };
        numbers.ok_or_else(|| must_be(name, "a list of whole numbers"))
    }
}

fn number(json: &Json<'_>) -> Option<u32> {
    match json {
        Json::Number(text) | Json::String(text) => text.parse().ok(),
        _ => None,
    }
}

fn must_be(name: &str, kind: &str) -> Error {
    Error::invalid(format!("{name} must be {kind}"))
}
