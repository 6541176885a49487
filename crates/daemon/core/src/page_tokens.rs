//! Pagination tokens that hold the position of the last item returned, so that they stay valid when
//! that item changes. The checksum detects mistakes; it needs no key, because a token grants nothing.
//!
//! A token is a prefix and a position in base64url. New lists use [`issue`] and [`position`]; the
//! other prefixes remain because clients hold tokens across upgrades.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_crypto::digest::sha256;

/// Returns the token that continues the list identified by `list` after `position`.
pub fn issue(list: &str, position: &str) -> String {
    encode(&checksum(list, position), position.as_bytes())
}

/// Returns the position in `token`, unless the token belongs to another list.
pub fn position(list: &str, token: &str) -> Option<String> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
    let (sum, position) = bytes.split_first_chunk()?;
    let position = str::from_utf8(position).ok()?;
    (*sum == checksum(list, position)).then(|| position.to_owned())
}

/// Returns the token for `position` in the list that `prefix` identifies.
pub fn encode(prefix: &[u8], position: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode([prefix, position].concat())
}

/// Reverses [`encode`]. Returns `None` if `token` is malformed or has another prefix.
pub fn decode(prefix: &[u8], token: &str) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
    bytes.strip_prefix(prefix).map(<[u8]>::to_vec)
}

/// Returns the first `N` bytes of the SHA-256 digest of `parts`.
pub fn digest<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let whole = sha256(parts);
    std::array::from_fn(|index| whole.get(index).copied().unwrap_or_default())
}

/// Shortens `items` to a page of `limit`. Returns the last item of the page if another page follows.
pub fn truncate<T>(items: &mut Vec<T>, limit: usize) -> Option<&T> {
    let has_more = items.len() > limit;
    items.truncate(limit);
    items.last().filter(|_| has_more)
}

fn checksum(list: &str, position: &str) -> [u8; 4] {
    digest(&[list.as_bytes(), b"\0", position.as_bytes()])
}
