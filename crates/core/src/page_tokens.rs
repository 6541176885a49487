//! Pagination tokens that hold the position of the last item returned, so that they stay valid when
//! that item changes. The checksum detects mistakes; it needs no key, because a token grants nothing.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_crypto::digest::sha256;

/// Returns the token that continues the list identified by `list` after `position`.
pub fn issue(list: &str, position: &str) -> String {
    URL_SAFE_NO_PAD.encode([&checksum(list, position), position.as_bytes()].concat())
}

/// Returns the position in `token`, unless the token belongs to another list.
pub fn position(list: &str, token: &str) -> Option<String> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
    let (sum, position) = bytes.split_first_chunk()?;
    let position = str::from_utf8(position).ok()?;
    (*sum == checksum(list, position)).then(|| position.to_owned())
}

fn checksum(list: &str, position: &str) -> [u8; 4] {
    let [a, b, c, d, ..] = sha256(&[list.as_bytes(), b"\0", position.as_bytes()]);
    [a, b, c, d]
}
