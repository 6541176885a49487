//! Lower-case hexadecimal.

/// The two digits of every byte.
const DIGITS: [[u8; 2]; 256] = {
    let mut pairs = [[0; 2]; 256];
    let (mut rest, mut byte) = (pairs.as_mut_slice(), 0_u8);
    while let [pair, after @ ..] = rest {
        *pair = [digit(byte >> 4), digit(byte & 15)];
        (rest, byte) = (after, byte.wrapping_add(1));
    }
    pairs
};

const fn digit(nibble: u8) -> u8 {
    match nibble {
        0..=9 => b'0' + nibble,
        _ => b'a' + nibble - 10,
    }
}

/// The value of every lower-case digit, and `u8::MAX` for every other byte.
const VALUES: [u8; 256] = {
    let mut values = [0; 256];
    let (mut rest, mut byte) = (values.as_mut_slice(), 0_u8);
    while let [value, after @ ..] = rest {
        *value = match byte {
            b'0'..=b'9' => byte - b'0',
            b'a'..=b'f' => byte - b'a' + 10,
            _ => u8::MAX,
        };
        (rest, byte) = (after, byte.wrapping_add(1));
    }
    values
};

/// Returns `bytes` as lower-case hexadecimal, two digits per byte.
pub fn encode(bytes: &[u8]) -> String {
    let mut text = Vec::with_capacity(bytes.len().saturating_mul(2));
    append(bytes, &mut text);
    String::from_utf8(text).unwrap_or_default()
}

/// Appends `bytes` to `out` as [`encode`] writes them.
pub fn append(bytes: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start.saturating_add(bytes.len().saturating_mul(2)), b'0');
    let (places, _) = out
        .get_mut(start..)
        .unwrap_or_default()
        .as_chunks_mut::<2>();
    for (place, byte) in places.iter_mut().zip(bytes) {
        *place = digits(*byte);
    }
}

/// Decodes lower-case hexadecimal. Returns `None` unless `text` encodes exactly `N` bytes.
pub fn decode_lower<const N: usize>(text: &str) -> Option<[u8; N]> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    if pairs.len() != N || !rest.is_empty() {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, pair) in bytes.iter_mut().zip(pairs) {
        *byte = lower_pair(pair)?;
    }
    Some(bytes)
}

/// The two lower-case digits of `byte`.
pub(crate) fn digits(byte: u8) -> [u8; 2] {
    DIGITS.get(usize::from(byte)).copied().unwrap_or_default()
}

/// Decodes two lower-case digits.
#[inline]
pub(crate) fn lower_pair(pair: &[u8]) -> Option<u8> {
    let [high, low] = pair else {
        return None;
    };
    let high = *VALUES.get(usize::from(*high))?;
    let low = *VALUES.get(usize::from(*low))?;
    ((high | low) < 16).then_some(high << 4 | low)
}

/// Decodes hexadecimal in either case. Returns `None` if `text` is invalid.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks() else {
        return None;
    };
    pairs.iter().map(decode_pair).collect()
}

fn decode_pair(&[high, low]: &[u8; 2]) -> Option<u8> {
    Some(nibble(high)? << 4 | nibble(low)?)
}

fn nibble(digit: u8) -> Option<u8> {
    char::from(digit)
        .to_digit(16)
        .and_then(|value| u8::try_from(value).ok())
}

#[cfg(test)]
mod tests {
    use super::{append, decode, decode_lower, encode};

    #[test]
    fn round_trips_and_refuses_what_is_not_hex() {
        assert_eq!(encode(&[0, 0x7f, 0xff]), "007fff");
        assert_eq!(decode("007FfF"), Some(vec![0, 0x7f, 0xff]));
        for bad in ["0", "0g", "+1", "é"] {
            assert_eq!(decode(bad), None, "{bad}");
        }
    }

    #[test]
    fn appends_what_it_encodes() {
        let all: Vec<u8> = (0..=255).collect();
        let mut out = b"x".to_vec();
        append(&all, &mut out);
        assert_eq!(out, format!("x{}", encode(&all)).into_bytes());
    }

    #[test]
    fn lower_case_of_one_length_is_decoded() {
        assert_eq!(decode_lower("007fff"), Some([0, 0x7f, 0xff]));
        for bad in [
            "", "007f", "007fff0", "007fff00", "007FfF", "007ffg", "é7fff",
        ] {
            assert_eq!(decode_lower::<3>(bad), None, "{bad}");
        }
    }
}
