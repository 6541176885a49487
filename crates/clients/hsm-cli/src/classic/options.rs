//! Parses the arguments of a command according to its usage line, such as
//! `HANDLE [FILE]` or `-k HANDLE [-out FILE] [-sess]`. Any word may be a misplaced password, so no
//! error repeats one.

use std::path::Path;

use super::status::Failure;
use crate::attributes::parse_number;

#[cfg(test)]
mod tests;

/// The arguments of one command, by option or by the name of a positional argument.
pub(super) struct Options<'w> {
    values: Vec<(&'static str, &'w str)>,
}

/// An argument in a usage line.
struct Parameter {
    name: &'static str,
    has_value: bool,
    is_required: bool,
}

impl<'w> Options<'w> {
    /// Returns the arguments, and the words from the first that is neither an option nor expected.
    pub(super) fn parse<'s>(
        usage: &'static str,
        mut words: &'s [&'w str],
    ) -> Result<(Self, &'s [&'w str]), Failure> {
        let parameters = parameters(usage);
        let mut options = Self { values: Vec::new() };
        for parameter in parameters.iter().filter(|one| !one.is_option()) {
            if let [value, rest @ ..] = words {
                options.values.push((parameter.name, value));
                words = rest;
            }
        }
        let option = |word: &str| {
            parameters
                .iter()
                .find(|one| one.is_option() && one.name == word)
        };
        while let [word, rest @ ..] = words
            && word.starts_with('-')
        {
            let known = option(word).ok_or_else(|| Failure::new("An option is not supported"))?;
            let name = known.name;
            if options.has(name) {
                return Err(Failure::new(format!("{name} is repeated")));
            }
            let (value, rest) = match (known.has_value, rest) {
                (false, _) => ("", rest),
                // After an empty variable, `-l $LABEL -nex` must not create an extractable key.
                (true, [value, rest @ ..]) if option(value).is_none() => (*value, rest),
                (true, _) => return Err(Failure::new(format!("{name} needs a value"))),
            };
            options.values.push((name, value));
            words = rest;
        }
        for parameter in parameters.iter().filter(|one| one.is_required) {
            options.text(parameter.name)?;
        }
        Ok((options, words))
    }

    pub(super) fn get(&self, name: &str) -> Option<&'w str> {
        let found = self.values.iter().find(|(known, _)| *known == name);
        found.map(|(_, value)| *value)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub(super) fn text(&self, name: &str) -> Result<&'w str, Failure> {
        self.get(name)
            .ok_or_else(|| Failure::new(format!("{name} is missing")))
    }

    pub(super) fn path(&self, name: &str) -> Result<&'w Path, Failure> {
        self.text(name).map(Path::new)
    }

    pub(super) fn number(&self, name: &str) -> Result<u64, Failure> {
        number(name, self.text(name)?)
    }

    pub(super) fn optional_number(&self, name: &str) -> Result<Option<u64>, Failure> {
        self.get(name).map(|text| number(name, text)).transpose()
    }

    /// Returns the comma-separated numbers of an option, or none if it is absent.
    pub(super) fn numbers(&self, name: &str) -> Result<Vec<u64>, Failure> {
        let parts = self.get(name).into_iter().flat_map(|text| text.split(','));
        parts.map(|part| number(name, part)).collect()
    }

    /// Returns the value of an argument that is 1 or 0.
    pub(super) fn flag(&self, name: &str) -> Result<bool, Failure> {
        match self.text(name)? {
            "1" => Ok(true),
            "0" => Ok(false),
            _ => Err(Failure::new(format!("{name} must be 0 or 1"))),
        }
    }
}

impl Parameter {
    fn is_option(&self) -> bool {
        self.name.starts_with('-')
    }
}

fn number(name: &str, text: &str) -> Result<u64, Failure> {
    parse_number(text).ok_or_else(|| Failure::new(format!("{name} must be a number")))
}

fn parameters(usage: &'static str) -> Vec<Parameter> {
    let mut parameters: Vec<Parameter> = Vec::new();
    for word in usage.split_whitespace() {
        let name = word.trim_matches(['[', ']']);
        match parameters.last_mut() {
            Some(option) if option.is_option() && !name.starts_with('-') => option.has_value = true,
            _ => parameters.push(Parameter {
                name,
                has_value: false,
                is_required: !word.starts_with('['),
            }),
        }
    }
    parameters
}
