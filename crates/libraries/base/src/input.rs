//! Parses values that people type or paste into options, variables and configuration files.
//! API requests never pass through here. Errors never quote the input, which may be a secret.

pub mod address;
pub mod path;

use crate::hex;
use crate::id::{AccountId, Region};

const QUOTES: [(char, char); 5] = [('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('‘', '’')];

/// Returns whether `character` is white space or an invisible character that copying introduces.
pub fn is_blank(character: char) -> bool {
    character.is_whitespace()
        || matches!(
            character,
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}'
        )
}

/// Removes surrounding white space and one pair of surrounding quotes.
pub fn trim(text: &str) -> &str {
    let text = text.trim_matches(is_blank);
    let unquote = |(open, close)| text.strip_prefix(open)?.strip_suffix(close);
    QUOTES
        .into_iter()
        .find_map(unquote)
        .unwrap_or(text)
        .trim_matches(is_blank)
}

/// Removes surrounding quotes and all white space, which undoes line wrapping.
pub fn compact(text: &str) -> String {
    trim(text).replace(is_blank, "")
}

/// Decodes hexadecimal that may be wrapped, grouped by spaces or colons, or prefixed with `0x`.
pub fn hex(text: &str) -> Option<Vec<u8>> {
    let digits = compact(text).replace(':', "");
    hex::decode(digits.strip_prefix("0x").unwrap_or(&digits))
}

/// As [`hex`], but also accepts dashes, and makes no copy of a secret. It fills `out` as far as the
/// digits reach.
///
/// Returns the number of digits, which may be too high or too low for `out`.
pub fn hex_into(text: &str, out: &mut [u8]) -> Option<usize> {
    let text = trim(text);
    let unprefixed = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"));
    let is_separator = |character| is_blank(character) || is_dash(character) || character == ':';
    let mut count = 0;
    for character in unprefixed.unwrap_or(text).chars() {
        if is_separator(character) {
            continue;
        }
        let digit = u8::try_from(character.to_digit(16)?).ok()?;
        if let Some(byte) = out.get_mut(count / 2) {
            *byte = (*byte << 4) | digit;
        }
        count += 1;
    }
    Some(count)
}

/// Parses an account id, which the AWS console displays as `1111-2222-3333`.
pub fn account_id(text: &str) -> Result<AccountId, &'static str> {
    let id = compact(text).replace(is_dash, "").parse();
    id.map_err(|_| "an account id has 12 digits")
}

/// Parses a Region name in either case.
pub fn region(text: &str) -> Result<Region, &'static str> {
    let region = trim(text)
        .replace(is_dash, "-")
        .to_ascii_lowercase()
        .parse();
    region.map_err(|_| "expected a Region name such as us-east-1")
}

fn is_dash(character: char) -> bool {
    matches!(character, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}')
}

#[cfg(test)]
mod tests;
