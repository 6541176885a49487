//! PEM encoding (RFC 7468), in which AWS's APIs return certificates and public keys.

use pem_rfc7468::LineEnding;

/// The label of an X.509 certificate (§5).
pub const CERTIFICATE: &str = "CERTIFICATE";
/// The label of a PKCS #10 certificate signing request (§7).
pub const CERTIFICATE_REQUEST: &str = "CERTIFICATE REQUEST";
/// The label of a SubjectPublicKeyInfo (§13).
pub const PUBLIC_KEY: &str = "PUBLIC KEY";

/// Encodes `der` under `label`, which must not contain a hyphen. The result is the only copy on the
/// heap, so it can become a `Secret`.
pub fn encode(label: &'static str, der: &[u8]) -> String {
    // Only an invalid label is an error, and the labels are constants.
    pem_rfc7468::encode_string(label, LineEnding::LF, der).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::encode;

    #[test]
    fn lines_have_at_most_64_characters() {
        for length in 1..=150_u8 {
            let der: Vec<u8> = (0..length).collect();
            let lines: Vec<_> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
            let body = lines.join("\n");
            let expected = format!("-----BEGIN X#1 Y-----\n{body}\n-----END X#1 Y-----\n");
            assert_eq!(encode("X#1 Y", &der), expected);
        }
    }
}
