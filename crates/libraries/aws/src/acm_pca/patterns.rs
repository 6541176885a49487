//! The patterns of the model, as predicates on a whole string.

use crate::patterns::{is_arn_of, is_latin};
pub(super) use crate::patterns::{is_digits, is_document, is_tag_value};

/// The symbols of a URI (RFC 2396 §2), except the slash.
const URI_SYMBOLS: &str = "-;?:@&=+$,%_.!~*()'";

pub(super) fn is_arn(text: &str) -> bool {
    is_arn_of("acm-pca", text)
}

pub(super) fn is_principal(text: &str) -> bool {
    !text.is_empty() && !text.contains('*')
}

pub(super) fn is_letters(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphabetic())
}

pub(super) fn is_printable(text: &str) -> bool {
    consists_of(text, "'()+,-.?:/= ")
}

pub(super) fn is_object_identifier(text: &str) -> bool {
    let mut arcs = text.split('.');
    let (first, second) = (arcs.next(), arcs.next().map(str::as_bytes));
    matches!(first, Some("0" | "1" | "2"))
        && matches!(second, Some([b'0'..=b'9'] | [b'0'..=b'3', b'0'..=b'9']))
        && arcs.all(|arc| !arc.is_empty() && is_digits(arc))
}

pub(super) fn is_uri_text(text: &str) -> bool {
    text.split('/').all(|part| consists_of(part, URI_SYMBOLS))
}

pub(super) fn is_path(text: &str) -> bool {
    text == "/" || (is_uri_text(text) && !text.split('/').any(str::is_empty))
}

pub(super) fn is_bucket_name(text: &str) -> bool {
    !text.is_empty() && consists_of(text, "-._/")
}

pub(super) fn is_token(text: &str) -> bool {
    let mut parts = text.split(['\t', '\n', '\r']);
    parts.all(|part| part.is_empty() || is_latin(part))
}

pub(super) fn is_affiliation_code(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_uppercase())
        && (text.bytes()).all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
}

pub(super) fn is_base64(text: &str) -> bool {
    let data = text.trim_end_matches('=');
    text.len().is_multiple_of(4) && text.len() - data.len() <= 2 && consists_of(data, "+/")
}

/// Returns whether `text` has only ASCII letters, digits and `symbols`.
fn consists_of(text: &str, symbols: &str) -> bool {
    text.chars()
        .all(|character| character.is_ascii_alphanumeric() || symbols.contains(character))
}
