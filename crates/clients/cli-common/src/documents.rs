//! Reads text files and JSON. Any of them may hold a secret, if only because the wrong file was named: what is wrong
//! is told by line and by what was expected, never by what is there.

use std::fs::File;
use std::path::Path;

use serde::de::DeserializeOwned;
use strongroom_base::{FileFault, saved};

/// The text of the file at `path`, which has `bytes_max` bytes at most, however it was saved.
pub fn read_text(path: &Path, bytes_max: u64) -> Result<String, FileFault> {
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

/// Parses `text`, the content of the file at `path`, as JSON.
pub fn from_json<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, FileFault> {
    serde_json::from_str(text).map_err(|error| {
        let message = error.to_string();
        let fault = match message.rsplit_once(" at line ") {
            Some((message, _)) if error.is_data() => FileFault::unexpected_structure(path, message),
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
pub struct Lines(Vec<usize>);

impl Lines {
    /// Those of `text`.
    pub fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(end, _)| end).collect())
    }

    /// The line, counted from 1, that has the byte at `offset`.
    pub fn at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}

/// Returns the line with this number, counted from 1; empty if there is none.
pub fn line_of(text: &str, number: Option<usize>) -> &str {
    let line = number.and_then(|number| text.lines().nth(number.checked_sub(1)?));
    line.unwrap_or_default()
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
