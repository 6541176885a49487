//! Reads files in TOML, YAML and JSON. Any of them may hold a secret, if only because the wrong file was named: what is wrong
//! is told by line and by what was expected, never by what is there.

use std::fs::File;
use std::ops::Range;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_saphyr::{DefaultMessageFormatter, Error, MessageFormatter};
use strongroom_base::{FileFault, saved};

/// The text of the file at `path`, which has `bytes_max` bytes at most, however it was saved.
pub(crate) fn read_text(path: &Path, bytes_max: u64) -> Result<String, FileFault> {
    let read = File::open(path).and_then(|file| saved::read_text(file, bytes_max));
    let text = read.map_err(|error| FileFault::unreadable(path, &error))?;
    let text = text.expose();
    // Text copied from some terminals ends its lines with CR alone.
    Ok(if text.contains('\n') {
        text.clone()
    } else {
        text.replace('\r', "\n")
    })
}

/// What `text`, the content of the file at `path`, says in TOML.
pub(crate) fn from_toml<'t, T: Deserialize<'t>>(
    path: &Path,
    text: &'t str,
) -> Result<T, FileFault> {
    let document = toml::Deserializer::parse(text).map_err(|error| {
        let number = error.span().map(|span| Lines::of(text).at(span.start));
        let fault = FileFault::toml_syntax(path, line_of(text, number), error.message());
        at_span(fault, text, error.span())
    })?;
    T::deserialize(document).map_err(|error| {
        let fault = FileFault::misshapen(path, error.message());
        // What is missing from the whole file is missing from no line.
        let span = error.span().filter(|span| *span != (0..text.len()));
        at_span(fault, text, span)
    })
}

/// The same in YAML.
pub(crate) fn from_yaml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, FileFault> {
    // A final separator starts a second document with nothing in it.
    let text = text.trim_end().strip_suffix("\n---").unwrap_or(text);
    serde_saphyr::from_str(text).map_err(|error| {
        let line = error
            .location()
            .and_then(|at| usize::try_from(at.line()).ok());
        let error = error.original_error();
        let fault = match yaml_reason(error) {
            Some(reason) => FileFault::syntax(path, line_of(text, line), reason),
            None => FileFault::misshapen(path, &DefaultMessageFormatter.format_message(error)),
        };
        match line {
            Some(line) => fault.at_line(line),
            None => fault,
        }
    })
}

/// Describes the errors that come from the YAML parser rather than from serde.
fn yaml_reason(error: &Error) -> Option<&'static str> {
    Some(match error {
        Error::ExternalMessage { .. } | Error::Eof { .. } => {
            "invalid YAML; check indentation, tabs and quotes"
        }
        Error::MultipleDocuments { .. } => "a second document starts here; remove the `---`",
        Error::DuplicateMappingKey { .. } => "this key appears twice; remove one, or merge them",
        Error::NullIntoString { .. } => "the value is missing; enter one, or remove the entry",
        Error::Unexpected { expected, .. } if expected.contains("sequence") => {
            "expected a list; put each item on its own line after `- `"
        }
        Error::Unexpected { expected, .. } if expected.contains("mapping") => {
            "expected indented `Name: value` lines, with a space after each colon"
        }
        Error::Unexpected { .. } => "expected a single value; put it in quotes",
        _ => return None,
    })
}

/// The same in JSON.
pub(crate) fn from_json<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, FileFault> {
    serde_json::from_str(text).map_err(|error| {
        let message = error.to_string();
        let fault = match message.rsplit_once(" at line ") {
            Some((message, _)) if error.is_data() => FileFault::misshapen(path, message),
            _ => FileFault::syntax(
                path,
                line_of(text, Some(error.line())),
                "invalid or truncated JSON",
            ),
        };
        fault.at_line(error.line())
    })
}

/// Where the lines of a text end.
pub(crate) struct Lines(Vec<usize>);

impl Lines {
    /// Those of `text`.
    pub(crate) fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(end, _)| end).collect())
    }

    /// The line, counted from 1, that has the byte at `offset`.
    pub(crate) fn at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}

/// Returns the line with this number, counted from 1; empty if there is none.
fn line_of(text: &str, number: Option<usize>) -> &str {
    let line = number.and_then(|number| text.lines().nth(number.checked_sub(1)?));
    line.unwrap_or_default()
}

fn at_span(fault: FileFault, text: &str, span: Option<Range<usize>>) -> FileFault {
    match span {
        Some(span) => fault.at_line(Lines::of(text).at(span.start)),
        None => fault,
    }
}

#[cfg(test)]
mod tests {
    use super::Lines;

    #[test]
    fn lines_are_counted_from_one() {
        let text = "a\nbc\n\nd";
        let lines = Lines::of(text);
        for (offset, line) in [(0, 1), (1, 1), (2, 2), (4, 2), (5, 3), (6, 4), (7, 4)] {
            assert_eq!(lines.at(offset), line, "{offset}");
        }
        assert_eq!(Lines::of("").at(0), 1);
    }
}
