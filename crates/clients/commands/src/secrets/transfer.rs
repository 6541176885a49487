//! Takes a value from the user, and hands one over. A value is never an argument, because other users
//! can read those.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use super::{Content, VALUE_BYTES_MAX};
use crate::export::{Destination, Export};
use crate::table::size;
use crate::{BoxError, files, terminal};

/// Reads a value from a file, a prompt or standard input.
pub(crate) fn read_value(file: Option<&Path>) -> Result<Content, BoxError> {
    let content = match file.filter(|file| !files::is_standard(file)) {
        Some(file) => Content::of_bytes(files::read_secret(file, "--file", VALUE_BYTES_MAX)?),
        None if io::stdin().is_terminal() => Content::Text(terminal::whole_line("Value")?),
        None => Content::of_bytes(files::read_secret(
            Path::new("-"),
            "standard input",
            VALUE_BYTES_MAX,
        )?),
    };
    match content.bytes() {
        // `echo "$UNSET"` writes a line break.
        b"" | b"\n" | b"\r\n" => Err("the value is empty; nothing was changed".into()),
        _ => Ok(content),
    }
}

/// Writes the exact bytes, except to a terminal.
pub(crate) fn write_value(
    out: &mut Export,
    destination: &Destination,
    content: &Content,
) -> Result<(), BoxError> {
    if destination.path().is_some() || !files::is_output_seen() {
        return Ok(out.write_all(content.bytes())?);
    }
    let text = content
        .text()
        .ok_or("the value is binary\n  name a file: --output FILE")?;
    Ok(out.write_text(&format!("{}\n", text.strip_suffix('\n').unwrap_or(text)))?)
}

/// Returns the size of a value, and points out a line break that `echo` may have added.
pub(crate) fn describe_size(content: &Content) -> String {
    let ending = match content.text().and_then(|text| text.strip_suffix('\n')) {
        Some(line) if !line.contains('\n') => ", including a final line break",
        _ => "",
    };
    format!("{}{ending}", size(content.bytes().len() as u64))
}
