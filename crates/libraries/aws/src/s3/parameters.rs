//! Query parameters. Authorization and execution must interpret a query in the same way, so
//! ambiguous queries are rejected.

use std::borrow::Cow;

use super::address::{InvalidUri, percent_decode};

/// Maximum number of parameters, including the headers that a presigner moves into the URL.
const PARAMETERS_MAX: usize = 512;
/// The only parameter that is sent once for each item of its list.
const LIST_VALUED: &str = "tagKeys";

/// Decoded query parameters, in order. Names other than `tagKeys` are unique, ignoring case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    /// Parses a raw query, in which a plus sign is a space. Fails on an invalid escape, invalid
    /// UTF-8, a repeated name or too many parameters.
    pub fn parse(query: &str) -> Result<Self, InvalidUri> {
        let mut found = Self::default();
        for (name, value) in pairs(query)? {
            // Compare without case, because parameters can stand for headers.
            let is_repeated = name != LIST_VALUED && found.get_ignoring_case(&name).is_some();
            if found.0.len() == PARAMETERS_MAX || is_repeated {
                return Err(InvalidUri);
            }
            found.0.push((name, value));
        }
        Ok(found)
    }

    /// Returns a parameter's value. A parameter without one is the empty string.
    pub fn get(&self, name: &str) -> Option<&str> {
        let mut all = self.0.iter();
        let found = all.find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Returns whether the parameter is present.
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Returns all parameters, in order.
    pub fn all(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Like [`Parameters::get`], but ignores the case of the name.
    pub(super) fn get_ignoring_case(&self, name: &str) -> Option<&str> {
        let mut all = self.0.iter();
        let found = all.find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }
}

/// Decodes `a=b&c=d`, the format of queries and of `x-amz-tagging`. A plus sign is a space.
///
/// # Errors
///
/// [`InvalidUri`] for an invalid escape or invalid UTF-8.
pub fn pairs(form: &str) -> Result<Vec<(String, String)>, InvalidUri> {
    let parts = form.split('&').filter(|part| !part.is_empty());
    let pair = |part: &str| {
        let (name, value) = part.split_once('=').unwrap_or((part, ""));
        Ok((text(name)?, text(value)?))
    };
    parts.map(pair).collect()
}

fn text(encoded: &str) -> Result<String, InvalidUri> {
    percent_decode(&encoded.replace('+', " ")).map(Cow::into_owned)
}

#[cfg(test)]
mod tests {
    use super::{InvalidUri, Parameters};

    #[test]
    fn names_and_values_are_decoded_once() {
        let found = Parameters::parse("uploads&prefix=a+%2Bb%2520&&X-Amz-Date=1=2").unwrap();
        for (name, value) in [
            ("uploads", Some("")),
            ("prefix", Some("a +b%20")),
            ("X-Amz-Date", Some("1=2")),
            ("x-amz-date", None),
            ("", None),
        ] {
            assert_eq!(found.get(name), value, "{name}");
        }
        assert_eq!(found.get_ignoring_case("x-amz-date"), Some("1=2"));
        for query in ["a=1&a=2", "a=1&A=1", "a=%", "%ff=1"] {
            assert_eq!(Parameters::parse(query), Err(InvalidUri), "{query}");
        }
    }
}
