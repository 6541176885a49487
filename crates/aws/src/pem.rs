//! PEM encoding (RFC 7468), in which AWS's APIs return certificates and public keys.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The label of an X.509 certificate (§5).
pub const CERTIFICATE: &str = "CERTIFICATE";
/// The label of a PKCS #10 certificate signing request (§7).
pub const CERTIFICATE_REQUEST: &str = "CERTIFICATE REQUEST";
/// The label of a SubjectPublicKeyInfo (§13).
pub const PUBLIC_KEY: &str = "PUBLIC KEY";

/// The bytes that fill a line of 64 characters (§2).
const LINE_BYTES: usize = 48;

/// Encodes `der` under `label`. Not for secrets: the result is not wiped.
pub fn encode(label: &str, der: &[u8]) -> String {
    let mut text = format!("-----BEGIN {label}-----\n");
    for line in der.chunks(LINE_BYTES) {
        STANDARD.encode_string(line, &mut text);
        text.push('\n');
    }
    text + &format!("-----END {label}-----\n")
}

#[cfg(test)]
mod tests {
    use super::encode;

    #[test]
    fn lines_have_at_most_64_characters() {
        let line = "A".repeat(64);
        for (length, body) in [(48, format!("{line}\n")), (49, format!("{line}\nAA==\n"))] {
            let expected = format!("-----BEGIN X-----\n{body}-----END X-----\n");
            assert_eq!(encode("X", &vec![0; length]), expected);
        }
    }
}
