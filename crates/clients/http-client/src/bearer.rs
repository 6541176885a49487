//! Bearer tokens (RFC 6750), with which the server authenticates itself to configured endpoints.

use http::HeaderValue;
use strongroom_base::Secret;

/// Returns the `Authorization` header for a token.
pub fn bearer(token: &Secret<Vec<u8>>) -> Result<HeaderValue, &'static str> {
    const INVALID: &str = "the token must be one line of printable ASCII characters without spaces";
    let token = token.expose().trim_ascii();
    if token.is_empty() || !token.iter().all(u8::is_ascii_graphic) {
        return Err(INVALID);
    }
    let text = Secret::new([b"Bearer ", token].concat());
    let mut value = HeaderValue::from_bytes(text.expose()).map_err(|_| INVALID)?;
    value.set_sensitive(true);
    Ok(value)
}
