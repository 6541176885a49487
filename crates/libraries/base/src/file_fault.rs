//! Errors about files that may hold secrets. They never quote the file's content.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use crate::access;
use crate::input::is_blank;
use crate::saved::NOT_TEXT;

/// The prefixes of serde errors that quote the input, each with the text that replaces the prefix
/// and the quotation. The rest of the error, from [`EXPECTED`] on, describes the expected value and
/// is kept.
const QUOTING: [(&str, &str); 5] = [
    ("unknown field ", "unknown field"),
    ("unknown variant ", "unknown value"),
    ("invalid type: ", "invalid type"),
    ("invalid value: ", "invalid value"),
    ("invalid length ", "invalid length"),
];
const EXPECTED: &str = ", expected ";
/// The prefixes of serde errors that name only the program's own fields.
const NAMING: [&str; 2] = ["missing field ", "duplicate field "];

/// Why a file cannot be used: its name, an optional line number, and a reason that quotes no input.
///
/// Return this error from code that reads a file that may hold secrets. It cannot wrap a parser's
/// error, because parsers' errors quote the offending line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileFault {
    path: PathBuf,
    line: Option<usize>,
    reason: String,
}

impl FileFault {
    /// Creates an error for the file at `path`, with a fixed reason.
    pub fn new(path: &Path, reason: &'static str) -> Self {
        Self::because(path, reason.to_owned())
    }

    /// The file at `path` cannot be opened or read.
    pub fn unreadable(path: &Path, error: &io::Error) -> Self {
        let reason = match (error.raw_os_error(), error.kind()) {
            (Some(code), _) => access::explain(path, &io::Error::from_raw_os_error(code)),
            (None, io::ErrorKind::InvalidData) => NOT_TEXT.to_owned(),
            (None, io::ErrorKind::FileTooLarge) => "the file is too large".to_owned(),
            (None, kind) => kind.to_string(),
        };
        Self::because(path, reason)
    }

    /// Creates an error for a file that cannot be opened, naming `setting` instead of the path. The
    /// user may have entered the secret itself in place of a file name.
    pub fn unopened(setting: &'static str, path: &Path, error: &io::Error) -> Self {
        Self {
            path: setting.into(),
            ..Self::unreadable(path, error)
        }
    }

    /// Creates an error for a file with an unexpected structure, from serde's `message`.
    pub fn unexpected_structure(path: &Path, message: &str) -> Self {
        Self::because(path, without_input(message))
    }

    /// A syntax error in `line`. `fallback` is the reason unless the line has a common pasting error.
    pub fn syntax(path: &Path, line: &str, fallback: &'static str) -> Self {
        let reason = if line.contains(['“', '”', '„', '‘', '’']) {
            "the line has typographic quotes; replace them with straight quotes"
        } else if line.starts_with("```") {
            "the line is a Markdown code fence; remove it"
        } else if line.contains(|character: char| !character.is_ascii() && is_blank(character)) {
            "the line has a non-breaking space or an invisible character; retype it"
        } else {
            fallback
        };
        Self::new(path, reason)
    }

    /// The file is not valid TOML at `line`; `message` is the parser's, and is never shown.
    pub fn toml_syntax(path: &Path, line: &str, message: &str) -> Self {
        let reason = if message.starts_with("duplicate key") {
            "this setting or table appears twice; remove one, or merge them"
        } else if line.trim_end().ends_with('=') && line.matches('=').count() == 1 {
            "the setting has no value; enter one, or remove the line"
        } else if cfg!(windows) && line.contains('\\') {
            "invalid TOML; put a path with backslashes in single quotes"
        } else {
            "invalid TOML; check the quotes, brackets and line breaks"
        };
        Self::syntax(path, line, reason)
    }

    /// Adds a line number, counted from 1.
    #[must_use]
    pub fn at_line(self, line: usize) -> Self {
        let line = Some(line);
        Self { line, ..self }
    }

    fn because(path: &Path, reason: String) -> Self {
        Self {
            path: path.to_owned(),
            line: None,
            reason,
        }
    }
}

impl fmt::Display for FileFault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.path.display())?;
        if let Some(line) = self.line {
            write!(out, ", line {line}")?;
        }
        write!(out, ": {}", self.reason)
    }
}

impl std::error::Error for FileFault {}

impl From<FileFault> for io::Error {
    fn from(fault: FileFault) -> Self {
        Self::new(io::ErrorKind::InvalidData, fault)
    }
}

/// Returns a serde error message without the input that it quotes, for example "unknown field,
/// expected `certificate` or `key`".
pub fn without_input(message: &str) -> String {
    if NAMING.iter().any(|head| message.starts_with(head)) {
        return message.to_owned();
    }
    let quoting = QUOTING.iter().find(|(head, _)| message.starts_with(head));
    let Some((_, kept)) = quoting else {
        return "invalid value".to_owned();
    };
    // Split at the last match: the quoted input comes first and may contain the separator, while
    // the expected value never does.
    match message.rsplit_once(EXPECTED) {
        Some((_, expected)) => {
            let expected = in_words(expected);
            format!("{kept}{EXPECTED}{expected}{}", remedy(message, expected))
        }
        None => (*kept).to_owned(),
    }
}

/// Returns a hint on how to rewrite a quoted string where another type is expected, or else "".
fn remedy(message: &str, expected: &str) -> &'static str {
    match expected {
        _ if !message.starts_with("invalid type: string") => "",
        "a whole number" | "a number" | "true or false" => " without quotes",
        "a list" => " in square brackets",
        _ => "",
    }
}

/// Translates serde's names of Rust types into words for users.
fn in_words(expected: &str) -> &str {
    match expected {
        "u8" | "u16" | "u32" | "u64" | "usize" => "a whole number",
        "f64" => "a number",
        "a string" | "path string" => "a string in quotes",
        "a boolean" => "true or false",
        "a sequence" => "a list",
        "a map" => "a table",
        other if other.starts_with("struct ") => "a table",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::Path;

    use super::{FileFault, without_input};

    #[test]
    fn what_was_expected_is_told_and_what_was_found_is_not() {
        for (message, told) in [
            ("missing field `data`", "missing field `data`"),
            (
                "unknown field `hunter2`, expected `certificate` or `key`",
                "unknown field, expected `certificate` or `key`",
            ),
            (
                "unknown variant `hunter2`, expected one of `hex`, `pem`",
                "unknown value, expected one of `hex`, `pem`",
            ),
            (
                "invalid type: string \"hunter2, expected hunter2\", expected u16",
                "invalid type, expected a whole number without quotes",
            ),
            (
                "invalid type: map, expected a sequence",
                "invalid type, expected a list",
            ),
            (
                "unknown field `hunter2`, there are no fields",
                "unknown field",
            ),
            ("hunter2 is no date", "invalid value"),
            ("", "invalid value"),
        ] {
            assert_eq!(without_input(message), told);
        }
    }

    #[test]
    fn a_fault_names_the_file_and_the_line() {
        let path = Path::new("a.toml");
        let check = |fault: FileFault, told: &str| assert_eq!(fault.to_string(), told);
        check(FileFault::new(path, "it is empty"), "a.toml: it is empty");
        check(
            FileFault::unexpected_structure(path, "missing field `data`").at_line(3),
            "a.toml, line 3: missing field `data`",
        );
        let missing = io::Error::from_raw_os_error(2);
        check(
            FileFault::unreadable(path, &missing),
            &format!("a.toml: {missing}"),
        );
        check(
            FileFault::unopened("what --secret-file names", path, &missing),
            &format!("what --secret-file names: {missing}"),
        );
        let custom = io::Error::new(io::ErrorKind::InvalidInput, "hunter2");
        check(
            FileFault::unreadable(path, &custom),
            "a.toml: invalid input parameter",
        );
    }
}
