//! Locates statements in the text of a document, to show users which one decided a request.
//! Decisions never use this.

use std::ops::Range;

use crate::error::PolicyError;
use crate::json::Json;

/// The location of a statement, as byte offsets into the document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The end of the preceding token, such as the list's bracket or comma. White space may follow.
    pub after: usize,
    /// The statement itself.
    pub text: Range<usize>,
}

/// A line and a column, both counted from 1, the column in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The line.
    pub line: usize,
    /// The column.
    pub column: usize,
}

/// Returns the locations of the statements in the document `text`, in order. Fails if `text` cannot
/// be read as a JSON object.
pub fn statement_places(text: &str) -> Result<Vec<Place>, PolicyError> {
    Ok(Json::places(text, "Statement")?)
}

/// Returns the line and column of the byte at `offset`, or of the end of `text` if `offset` is out
/// of range.
pub fn position(text: &str, offset: usize) -> Position {
    let before = text.get(..offset).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |end| end + 1);
    let in_line = before.get(line_start..).unwrap_or_default();
    Position {
        line: before.matches('\n').count() + 1,
        column: in_line.chars().count() + 1,
    }
}

#[cfg(test)]
mod tests;
