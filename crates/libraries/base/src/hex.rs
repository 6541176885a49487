//! Lower-case hexadecimal.

use base16ct::{lower, mixed};

/// Returns `bytes` as lower-case hexadecimal, two digits per byte.
pub fn encode(bytes: &[u8]) -> String {
    lower::encode_string(bytes)
}

/// Appends `bytes` to `out` as [`encode`] writes them.
pub fn append(bytes: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start.saturating_add(base16ct::encoded_len(bytes)), 0);
    write(bytes, out.get_mut(start..).unwrap_or_default());
}

/// Writes the digits of `bytes` to the start of `out`, which must have room for them.
pub(crate) fn write(bytes: &[u8], out: &mut [u8]) {
    let written = lower::encode(bytes, out);
    debug_assert!(written.is_ok());
}

/// Decodes lower-case hexadecimal. Returns `None` unless `text` encodes exactly `N` bytes.
pub fn decode_lower<const N: usize>(text: &str) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let length = lower::decode(text, &mut bytes).ok()?.len();
    (length == N).then_some(bytes)
}

/// Decodes hexadecimal in either case. Returns `None` if `text` is invalid.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    mixed::decode_vec(text).ok()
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
