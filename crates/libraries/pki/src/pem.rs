//! Decodes API parameters that hold certificates or requests, in PEM or DER.

use der::Decode;
use der::asn1::AnyRef;
pub(crate) use strongroom_base::pem::Kind;
use strongroom_base::{Secret, pem, saved};

use crate::error::Error;

/// Returns the content of each block, or `input` itself if it is DER. The result is empty if `input`
/// is neither, or has a block of another kind.
pub(crate) fn decode(input: &[u8], kind: Kind) -> Result<Vec<Vec<u8>>, pem::Error> {
    if AnyRef::from_der(input).is_ok() {
        return Ok(vec![input.to_vec()]);
    }
    let Ok(mut text) = saved::decode(input) else {
        return Ok(Vec::new());
    };
    if kind == Kind::Csr {
        // RFC 7468 §7 allows this label, which keytool and Windows write. The parser lacks it.
        let relabelled = text
            .expose()
            .replace(" NEW CERTIFICATE REQUEST-", " CERTIFICATE REQUEST-");
        text = Secret::new(relabelled);
    }
    Ok(pem::contents_if_only(text.expose(), kind)?.unwrap_or_default())
}

/// Like [`decode`], for the certificates in `parameter`.
pub(crate) fn certificates(parameter: &str, input: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    decode(input, Kind::Certificate)
        .map_err(|error| Error::certificate(format!("{parameter} is not valid PEM: {error}.")))
}

#[cfg(test)]
mod tests {
    use strongroom_base::pem::Error;

    use super::{Kind, decode};

    #[test]
    fn blocks_are_found_in_any_text_and_checked() {
        let label = "CERTIFICATE REQUEST";
        let block = format!("-----BEGIN {label}-----\r\nAQ\r\nID\r\n-----END {label}-----");
        let other = block.replace(label, "PRIVATE KEY");
        let cases: [(String, Result<usize, Error>); 7] = [
            (format!("\u{feff}{block}"), Ok(1)),
            (block.replace(label, "NEW CERTIFICATE REQUEST"), Ok(1)),
            (format!("a\n{block}\nb\n{block}"), Ok(2)),
            (format!("{block}\n{other}"), Ok(0)),
            (format!("{block}\n{}", block.replace(label, "PKCS7")), Ok(0)),
            (block.replace("\r\n", " "), Err(Error::MissingEnd)),
            (block.replace("AQ", "A!"), Err(Error::InvalidBase64)),
        ];
        for (text, expected) in cases {
            let expected = expected.map(|count| vec![vec![1_u8, 2, 3]; count]);
            assert_eq!(decode(text.as_bytes(), Kind::Csr), expected, "{text:?}");
        }
    }
}
