//! Reads members of API responses, and prints the output of `--json`.

use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use strongroom_audit::cloudtrail::without_controls;

use crate::{BoxError, output};

/// Prints `value`, with every control character escaped.
pub fn print(value: &Value) -> io::Result<()> {
    output::print(&(without_controls(format!("{value:#}")) + "\n"))
}

/// Returns a member, or null.
pub fn member<'a>(value: &'a Value, name: &str) -> &'a Value {
    value.get(name).unwrap_or(&Value::Null)
}

/// Returns a string member, or an empty string.
pub fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    member(value, name).as_str().unwrap_or_default()
}

/// Returns the items of an array member, or none.
pub fn items<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    member(value, name).as_array().map_or(&[], Vec::as_slice)
}

/// Decodes a member that must contain base64.
pub fn blob(value: &Value, name: &str) -> Result<Vec<u8>, BoxError> {
    let bytes = member(value, name)
        .as_str()
        .and_then(|text| STANDARD.decode(text).ok());
    bytes.ok_or_else(|| format!("the response has no valid {name}").into())
}
