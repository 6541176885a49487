//! The parameters of a URL as S3 understands them. Whoever decides on a request and whoever carries it out must read the same,
//! so what could be read in two ways is refused.

use std::borrow::Cow;

use super::address::{InvalidUri, percent_decode};

/// The most parameters of a URL, including the headers that a presigner moves there.
const PARAMETERS_MAX: usize = 512;

/// The parameters of a URL, decoded, in their order. No two have one name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    /// The parameters of `query`, as it was sent; a plus sign is a space. Errors: an escape that is none, a text that is no UTF-8, a name
    /// that stands there twice.
    pub fn parse(query: &str) -> Result<Self, InvalidUri> {
        let mut found = Self::default();
        for (name, value) in pairs(query)? {
            // Names of headers may stand here in any case.
            if found.0.len() == PARAMETERS_MAX || found.get_ignoring_case(&name).is_some() {
                return Err(InvalidUri);
            }
            found.0.push((name, value));
        }
        Ok(found)
    }

    /// The value of the parameter with this name; "" of one without.
    pub fn get(&self, name: &str) -> Option<&str> {
        let mut all = self.0.iter();
        let found = all.find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Whether there is one with this name.
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// All of them, in their order.
    pub fn all(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The same, case ignored.
    pub(super) fn get_ignoring_case(&self, name: &str) -> Option<&str> {
        let mut all = self.0.iter();
        let found = all.find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }
}

/// The pairs of a form, `a=b&c=d`, decoded, in their order: what a query has, and `x-amz-tagging`. A plus sign is a space.
///
/// # Errors
/// An escape that is none, a text that is no UTF-8.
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
