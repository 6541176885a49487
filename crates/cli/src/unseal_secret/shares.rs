//! Finds unseal shares in pasted text. A share has a fixed length and a checksum, so line breaks,
//! punctuation and labels cannot change its meaning. A damaged share is never skipped.

use strongroom_base::{Secret, hex};
use strongroom_key_process::share::{TEXT_DIGITS, UnsealShare};

/// The prefix of a share, without punctuation.
const PREFIX: &str = "srshare1";
/// In a text without a valid share, this many hexadecimal digits in a row are a damaged share.
const DAMAGED_DIGITS_MIN: usize = 32;
/// The same beside a valid share, where notes often contain ids or hashes.
const DAMAGED_DIGITS_BESIDE_SHARE_MIN: usize = TEXT_DIGITS * 3 / 4;
/// Text as long as a share with at most this many non-hexadecimal characters is a mistyped share.
const TYPOS_MAX: usize = 3;

/// Why a text yields no shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Error {
    /// Nothing resembles a share.
    Missing,
    /// The text ends inside the share that starts on this line.
    Incomplete(usize),
    /// The share that starts on this line fails its checksum.
    Damaged(usize),
}

impl Error {
    /// The line to report, counted from 1.
    pub(crate) fn line(self) -> usize {
        match self {
            Self::Missing => 1,
            Self::Incomplete(line) | Self::Damaged(line) => line,
        }
    }
}

/// Returns whether `text` is a share, or a damaged one with its prefix. A passphrase may be
/// hexadecimal too, so digits alone do not count.
pub(crate) fn resembles_share(text: &str) -> bool {
    has_prefix(text.as_bytes()) || parse(text).is_ok()
}

/// Returns whether `bytes` contain the prefix of a share, in any case and in any common encoding.
pub(crate) fn has_prefix(bytes: &[u8]) -> bool {
    let characters = bytes.iter().copied().filter(u8::is_ascii_alphanumeric);
    let characters = Secret::new(characters.collect::<Vec<_>>());
    let mut windows = characters.expose().windows(PREFIX.len());
    windows.any(|window| window.eq_ignore_ascii_case(PREFIX.as_bytes()))
}

/// Returns all shares in `text`; there is at least one.
pub(crate) fn parse(text: &str) -> Result<Vec<UnsealShare>, Error> {
    scan(text, DAMAGED_DIGITS_BESIDE_SHARE_MIN).or_else(|error| match error {
        Error::Missing => scan(text, DAMAGED_DIGITS_MIN),
        Error::Incomplete(_) | Error::Damaged(_) => Err(error),
    })
}

fn scan(text: &str, damaged_digits: usize) -> Result<Vec<UnsealShare>, Error> {
    let (characters, lines) = alphanumerics(text);
    let characters = characters.expose();
    let mut shares = Vec::new();
    let (mut position, mut share_end, mut stray_digits) = (0, 0, 0);
    while let (Some(rest), Some(&line)) = (characters.get(position..), lines.get(position)) {
        let body = rest.strip_prefix(PREFIX).unwrap_or(rest);
        if let Some(share) = body.get(..TEXT_DIGITS).and_then(decode) {
            shares.push(share);
            position = characters.len() - body.len() + TEXT_DIGITS;
            (share_end, stray_digits) = (position, 0);
            continue;
        }
        let is_digit = rest.starts_with(|first: char| first.is_ascii_hexdigit());
        stray_digits = if is_digit { stray_digits + 1 } else { 0 };
        if rest.starts_with(PREFIX) || stray_digits == damaged_digits {
            let is_incomplete = stray_digits + body.len() < TEXT_DIGITS
                && body.bytes().all(|byte| byte.is_ascii_hexdigit());
            return Err(if is_incomplete {
                Error::Incomplete(line)
            } else {
                Error::Damaged(line)
            });
        }
        position += 1;
        let skipped = characters.get(share_end..position);
        if skipped.is_some_and(ends_with_mistyped_share) {
            return Err(Error::Damaged(line));
        }
    }
    if shares.is_empty() {
        return Err(Error::Missing);
    }
    Ok(shares)
}

fn ends_with_mistyped_share(skipped: &str) -> bool {
    let tail = skipped.bytes().rev().take(TEXT_DIGITS);
    tail.filter(u8::is_ascii_hexdigit).count() >= TEXT_DIGITS - TYPOS_MAX
}

/// Returns the letters and digits of `text` in lower case, and the line number of each.
fn alphanumerics(text: &str) -> (Secret<String>, Vec<usize>) {
    let mut characters = Secret::new(String::with_capacity(text.len()));
    let mut lines = Vec::new();
    for (line, number) in text.lines().zip(1..) {
        for character in line.chars().filter(char::is_ascii_alphanumeric) {
            characters.expose_mut().push(character.to_ascii_lowercase());
            lines.push(number);
        }
    }
    (characters, lines)
}

fn decode(digits: &str) -> Option<UnsealShare> {
    let bytes = Secret::new(hex::decode(digits)?);
    UnsealShare::from_bytes(bytes.expose()).ok()
}
