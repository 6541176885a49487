//! Reads TOML and YAML. An error names the line and what was expected, but never the content, which
//! may be a secret.

use std::ops::Range;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_saphyr::{DefaultMessageFormatter, Error, MessageFormatter};
use strongroom_base::FileFault;
use strongroom_commands::documents::line_of;
pub(crate) use strongroom_commands::documents::{Lines, from_json, read_text};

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
        let fault = FileFault::unexpected_structure(path, error.message());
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
            None => FileFault::unexpected_structure(
                path,
                &DefaultMessageFormatter.format_message(error),
            ),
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

fn at_span(fault: FileFault, text: &str, span: Option<Range<usize>>) -> FileFault {
    match span {
        Some(span) => fault.at_line(Lines::of(text).at(span.start)),
        None => fault,
    }
}
