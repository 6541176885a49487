//! The signed text: a fixed first line, `Name: value` lines, the expiry and a nonce.
//!
//! INVARIANT: the text consists of printable ASCII and line feeds. No value can therefore add, hide
//! or reorder a line, or imitate a letter with one from another script.

use std::time::Duration;

use jiff::Timestamp;
use strongroom_base::{Random, UnixMillis, hex};
use strongroom_crypto::digest::sha256;

use crate::Error;

/// The first line of every request. It separates these signatures from all others by the same key.
pub const FIRST_LINE: &str = "Strongroom request for approval, version 1";
/// The time from the creation of a request to its expiry.
pub const LIFETIME: Duration = Duration::from_hours(24);
/// The maximum length of the text. It has room for the longest key policy.
pub const TEXT_BYTES_MAX: usize = 128 << 10;
/// The amount by which the clock that created a request may be ahead of the one that checks it.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(15);
const EXPIRES: &str = "Expires";
const NONCE: &str = "Nonce";

/// The name of a line, and its value before escaping. A name has only letters and spaces.
pub type Field = (&'static str, String);
/// The random number that makes a request unique.
pub type Nonce = [u8; 16];

/// A well-formed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    text: String,
    expires: UnixMillis,
    nonce: Nonce,
}

impl Request {
    /// Composes a request that expires [`LIFETIME`] after `now`.
    ///
    /// # Errors
    /// The same as [`Self::compose`].
    pub fn new(fields: &[Field], now: UnixMillis, random: &dyn Random) -> Result<Self, Error> {
        let mut nonce = Nonce::default();
        random.fill(&mut nonce);
        Self::compose(fields, now.plus(LIFETIME), nonce)
    }

    /// Composes a request with this nonce, and this expiry rounded down to a second.
    ///
    /// # Errors
    /// [`Error::TooLong`], or [`Error::Malformed`] for an invalid name or time.
    pub fn compose(fields: &[Field], expires: UnixMillis, nonce: Nonce) -> Result<Self, Error> {
        let mut text = format!("{FIRST_LINE}\n");
        for (name, value) in fields {
            text.push_str(&format!("{name}: {}\n", escape(value)));
        }
        let expires = Timestamp::from_second(expires.seconds());
        let expires = expires.map_err(|_| Error::Malformed(fields.len() + 2))?;
        let nonce = hex::encode(&nonce);
        text.push_str(&format!("{EXPIRES}: {expires}\n{NONCE}: {nonce}\n"));
        Self::parse(&text)
    }

    /// Reads the exact text of a request.
    ///
    /// # Errors
    /// [`Error::NotARequest`], [`Error::TooLong`] or [`Error::Malformed`].
    pub fn parse(text: &str) -> Result<Self, Error> {
        let mut lines = text.split_inclusive('\n');
        if lines.next().and_then(|line| line.strip_suffix('\n')) != Some(FIRST_LINE) {
            return Err(Error::NotARequest);
        }
        if text.len() > TEXT_BYTES_MAX {
            return Err(Error::TooLong);
        }
        let fields = lines.zip(2..).map(|(line, number)| {
            let field = line.strip_suffix('\n').and_then(split_field);
            field.ok_or(Error::Malformed(number))
        });
        let fields: Vec<_> = fields.collect::<Result<_, _>>()?;
        let last = fields.len() + 1;
        let [described @ .., (EXPIRES, expires), (NONCE, nonce)] = fields.as_slice() else {
            return Err(Error::Malformed(last));
        };
        let is_reserved = |(name, _): &(&str, &str)| [EXPIRES, NONCE].contains(name);
        if let Some(position) = described.iter().position(is_reserved) {
            return Err(Error::Malformed(position + 2));
        }
        let expires: Timestamp = expires.parse().map_err(|_| Error::Malformed(last - 1))?;
        Ok(Self {
            text: text.to_owned(),
            expires: UnixMillis(expires.as_millisecond()),
            nonce: hex::decode_lower(nonce).ok_or(Error::Malformed(last))?,
        })
    }

    /// Returns the text that approvers read and sign.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the SHA-256 of the text.
    pub fn digest(&self) -> [u8; 32] {
        sha256(&[self.text.as_bytes()])
    }

    /// Returns the time from which the request is no longer valid.
    pub fn expires(&self) -> UnixMillis {
        self.expires
    }

    /// Returns the nonce.
    pub fn nonce(&self) -> Nonce {
        self.nonce
    }

    /// Returns the names and escaped values of the lines that describe the change.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let fields = self.text.lines().skip(1).filter_map(split_field);
        fields.take_while(|(name, _)| *name != EXPIRES)
    }

    /// Returns whether the request describes exactly the change that `fields` describe.
    pub fn describes(&self, fields: &[Field]) -> bool {
        Self::compose(fields, self.expires, self.nonce).is_ok_and(|other| other == *self)
    }

    /// Checks that the request is valid at `now`.
    ///
    /// # Errors
    /// [`Error::Expired`] or [`Error::Postdated`].
    pub fn check_time(&self, now: UnixMillis) -> Result<(), Error> {
        match self.expires.since(now) {
            Duration::ZERO => Err(Error::Expired),
            left if left > LIFETIME + CLOCK_SKEW_MAX => Err(Error::Postdated),
            _ => Ok(()),
        }
    }
}

/// Escapes `value` so that different values have different results. Only single spaces between
/// other characters remain, because a long run would push text out of sight, and editors trim lines.
pub fn escape(value: &str) -> String {
    if value.is_empty() {
        return "\\(empty)".to_owned();
    }
    let mut escaped = String::with_capacity(value.len());
    let mut previous = ' ';
    for (offset, character) in value.char_indices() {
        match character {
            '\\' => escaped.push_str("\\\\"),
            '\n' => escaped.push_str("\\n"),
            ' ' if previous != ' ' && offset + 1 < value.len() => escaped.push(' '),
            '!'..='~' => escaped.push(character),
            _ => escaped.extend(character.escape_unicode()),
        }
        previous = character;
    }
    escaped
}

/// Splits a line into its name and value, unless it has anything that [`escape`] would replace.
fn split_field(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once(": ")?;
    let is_name = name.starts_with(|first: char| first.is_ascii_uppercase())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphabetic() || byte == b' ');
    let is_plain = line.bytes().all(|byte| matches!(byte, b' '..=b'~'))
        && !line.contains("  ")
        && !line.ends_with(' ');
    (is_name && is_plain).then_some((name, value))
}
