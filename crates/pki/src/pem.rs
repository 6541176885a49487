//! Decodes PEM as tools and editors write it (RFC 7468 §3, the lax grammar): any line ending, any
//! line length, a byte-order mark, and text around the blocks.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use der::Decode;
use der::asn1::AnyRef;
use strongroom_base::saved;

/// Returns the content of each block, or `input` itself if it is DER. Returns `None` if a block is
/// malformed or its label is not one of `labels`.
pub(crate) fn decode(input: &[u8], labels: &[&str]) -> Option<Vec<Vec<u8>>> {
    if AnyRef::from_der(input).is_ok() {
        return Some(vec![input.to_vec()]);
    }
    let text = saved::decode(input).ok()?;
    let blocks = text.expose().split("-----BEGIN ").skip(1);
    blocks.map(|block| decode_block(block, labels)).collect()
}

fn decode_block(block: &str, labels: &[&str]) -> Option<Vec<u8>> {
    let (label, rest) = block.split_once("-----")?;
    let (body, _) = rest.split_once(&format!("-----END {label}-----"))?;
    let body: String = body.split_ascii_whitespace().collect();
    labels
        .contains(&label)
        .then(|| STANDARD.decode(body).ok())?
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn blocks_are_found_in_any_text_and_checked() {
        let block = "-----BEGIN X-----\r\nAQ\r\nID\r\n-----END X-----";
        let found = |text: String| decode(text.as_bytes(), &["X"]);
        assert_eq!(found(format!("\u{feff}{block}")), Some(vec![vec![1, 2, 3]]));
        assert_eq!(found(format!("a\n{block}\nb\n{block}")).unwrap().len(), 2);
        assert_eq!(found(block.replace("END X", "END Y")), None);
        assert_eq!(found(block.replace('X', "Y")), None);
        assert_eq!(found(block.replace("AQ", "A!")), None);
    }
}
