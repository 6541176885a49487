//! Percent-encoding (RFC 3986 §2.1).

use std::fmt::Write as _;

/// Appends `bytes` to `out`, escaping all but the unreserved characters of §2.3.
pub fn encode(bytes: &[u8], out: &mut String) {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    encode_except(bytes, is_unreserved, out);
}

/// Appends `bytes` to `out`, escaping all but the ASCII characters that `is_literal` accepts. A
/// percent sign is always escaped.
pub fn encode_except(bytes: &[u8], is_literal: impl Fn(u8) -> bool, out: &mut String) {
    for &byte in bytes {
        if byte.is_ascii() && byte != b'%' && is_literal(byte) {
            out.push(char::from(byte));
        } else {
            // Writing to a String cannot fail.
            let _ = write!(out, "%{byte:02X}");
        }
    }
}

/// Decodes escapes. Returns `None` if a percent sign does not start one.
pub fn decode(bytes: &[u8]) -> Option<Vec<u8>> {
    decode_with(bytes, |byte| (byte != b'%').then_some(byte))
}

/// Decodes a name or value of a form, in which a plus sign is a space.
pub fn decode_form(bytes: &[u8]) -> Option<Vec<u8>> {
    decode_with(bytes, |byte| match byte {
        b'%' => None,
        b'+' => Some(b' '),
        _ => Some(byte),
    })
}

/// Decodes escapes, and keeps a percent sign that does not start one.
pub fn decode_leniently(bytes: &[u8]) -> Vec<u8> {
    decode_with(bytes, Some).unwrap_or_default()
}

/// `literal` translates or rejects each byte outside an escape.
fn decode_with(mut bytes: &[u8], literal: impl Fn(u8) -> Option<u8>) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(bytes.len());
    while let [first, rest @ ..] = bytes {
        let (byte, rest) = split_escape(bytes).or_else(|| Some((literal(*first)?, rest)))?;
        decoded.push(byte);
        bytes = rest;
    }
    Some(decoded)
}

fn split_escape(bytes: &[u8]) -> Option<(u8, &[u8])> {
    let [b'%', high, low, rest @ ..] = bytes else {
        return None;
    };
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    Some((u8::try_from(digit(high)? << 4 | digit(low)?).ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::{decode, decode_form, decode_leniently, encode, encode_except};

    #[test]
    fn only_unreserved_characters_are_literal() {
        let mut text = String::new();
        encode("web-1._~ ;ü\0".as_bytes(), &mut text);
        assert_eq!(text, "web-1._~%20%3B%C3%BC%00");
    }

    #[test]
    fn every_byte_survives_whatever_is_literal() {
        let (bytes, mut text) = (Vec::from_iter(0..=u8::MAX), String::new());
        encode_except(&bytes, |_| true, &mut text);
        assert_eq!(decode(text.as_bytes()), Some(bytes));
    }

    #[test]
    fn a_plus_sign_is_a_space_only_in_forms() {
        assert_eq!(decode(b"+%2b%2B%2541").unwrap(), b"+++%41");
        assert_eq!(decode_form(b"+%2b%2B").unwrap(), b" ++");
    }

    #[test]
    fn malformed_escapes_are_rejected_or_kept() {
        for text in ["%", "a%4", "%+4", "%4g", "%%"].map(str::as_bytes) {
            assert_eq!((decode(text), decode_form(text)), (None, None));
            assert_eq!(decode_leniently(text), text);
        }
    }
}
