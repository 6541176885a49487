//! Percent-encoding (RFC 3986 §2.1).

use percent_encoding::{
    AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode, percent_encode, percent_encode_byte,
};

const ALL_BUT_UNRESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const CONTROLS_AND_PERCENT: &AsciiSet = &CONTROLS.add(b'%');

/// Appends `bytes` to `out`, escaping all but the unreserved characters of §2.3.
pub fn encode(bytes: &[u8], out: &mut String) {
    out.extend(percent_encode(bytes, ALL_BUT_UNRESERVED));
}

/// Appends `bytes` to `out`, escaping the percent sign and every byte that is not printable ASCII.
pub fn encode_unprintable(bytes: &[u8], out: &mut String) {
    out.extend(percent_encode(bytes, CONTROLS_AND_PERCENT));
}

/// Appends `bytes` to `out`, escaping every byte.
pub fn encode_all(bytes: &[u8], out: &mut String) {
    out.extend(bytes.iter().copied().map(percent_encode_byte));
}

/// Decodes escapes. Returns `None` if a percent sign does not start one.
pub fn decode(bytes: &[u8]) -> Option<Vec<u8>> {
    decode_strictly(bytes, b'+')
}

/// Decodes a name or value of a form, in which a plus sign is a space.
pub fn decode_form(bytes: &[u8]) -> Option<Vec<u8>> {
    decode_strictly(bytes, b' ')
}

/// Decodes escapes, and keeps a percent sign that does not start one.
pub fn decode_leniently(bytes: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(bytes.len());
    decoded.extend(percent_decode(bytes));
    decoded
}

/// Decodes a plus sign as `plus`. The library's decoder cannot reject a malformed escape.
fn decode_strictly(mut bytes: &[u8], plus: u8) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(bytes.len());
    while let [first, rest @ ..] = bytes {
        let (byte, rest) = match *first {
            b'%' => split_escape(bytes)?,
            b'+' => (plus, rest),
            other => (other, rest),
        };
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
    use super::{decode, decode_form, decode_leniently, encode, encode_all, encode_unprintable};

    #[test]
    fn only_unreserved_characters_are_literal() {
        let mut text = String::new();
        encode("web-1._~ ;ü\0".as_bytes(), &mut text);
        assert_eq!(text, "web-1._~%20%3B%C3%BC%00");
    }

    #[test]
    fn every_byte_survives_whatever_is_literal() {
        type Encoder = fn(&[u8], &mut String);
        let bytes = Vec::from_iter(0..=u8::MAX);
        let encoders: [(Encoder, usize); 3] =
            [(encode, 66), (encode_unprintable, 94), (encode_all, 0)];
        for (encoder, literals) in encoders {
            let mut text = String::new();
            encoder(&bytes, &mut text);
            assert_eq!(text.matches('%').count(), 256 - literals);
            assert_eq!(decode(text.as_bytes()).unwrap(), bytes);
            assert_eq!(decode_leniently(text.as_bytes()), bytes);
        }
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
