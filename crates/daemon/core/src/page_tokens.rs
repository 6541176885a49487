//! Pagination tokens that hold the position of the last item returned, so that they stay valid when
//! that item changes. The checksum detects mistakes; it needs no key, because a token grants nothing.
//!
//! A token is four bytes of checksum and the position, in base64url. The checksum also covers the
//! name of the list. The caller puts into that name everything that the token is tied to, such as
//! the account and the filters. A token depends on no state of the server, so it is valid on every
//! node and after a restart.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_crypto::digest::sha256;

/// The first byte of the tokens of [`issue_bytes`].
///
/// A client may pass such a token to a list that uses another token format, and that checks only
/// the first byte or the text encoding. This byte makes that list refuse the token, instead of
/// returning a wrong page.
const BINARY: &[u8] = &[0xfe];

/// Returns the token that continues the list identified by `list` after `position`.
pub fn issue(list: &str, position: &str) -> String {
    encode(&[], list.as_bytes(), position.as_bytes())
}

/// Returns the position in `token`, unless the token is malformed or belongs to another list.
pub fn position(list: &str, token: &str) -> Option<String> {
    String::from_utf8(decode(&[], list.as_bytes(), token)?).ok()
}

/// Like [`issue`], for a list or position that is not text.
pub fn issue_bytes(list: &[u8], position: &[u8]) -> String {
    encode(BINARY, list, position)
}

/// Like [`position`], for a list or position that is not text.
pub fn position_bytes(list: &[u8], token: &str) -> Option<Vec<u8>> {
    decode(BINARY, list, token)
}

fn encode(prefix: &[u8], list: &[u8], position: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode([prefix, &checksum(list, position), position].concat())
}

fn decode(prefix: &[u8], list: &[u8], token: &str) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
    let (sum, position) = bytes.strip_prefix(prefix)?.split_first_chunk::<4>()?;
    (*sum == checksum(list, position)).then(|| position.to_vec())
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

fn checksum(list: &[u8], position: &[u8]) -> [u8; 4] {
    digest(&[list, b"\0", position])
}

#[cfg(test)]
mod tests {
    use super::{issue, issue_bytes, position, position_bytes};

    #[test]
    fn a_token_has_fixed_bytes() {
        assert_eq!(issue("list", "item"), "QCDQ4Wl0ZW0");
        assert_eq!(position("list", "QCDQ4Wl0ZW0").unwrap(), "item");
        assert_eq!(issue_bytes(b"list", b"item"), "_kAg0OFpdGVt");
    }

    #[test]
    fn only_an_unchanged_token_of_the_same_list_is_accepted() {
        let token = issue_bytes(b"list", &[0xff, 0]);
        assert_eq!(position_bytes(b"list", &token), Some(vec![0xff, 0]));
        assert_eq!(position_bytes(b"other", &token), None);
        assert_eq!(position("list", &token), None);
        for other in ["", "A", "AAAA", &token[1..], &format!("{token}AAAA")] {
            assert_eq!(position_bytes(b"list", other), None, "{other}");
        }
    }
}
