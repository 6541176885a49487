//! Strings as Windows passes them.

use std::ffi::OsString;

/// `NCRYPT_MAX_KEY_NAME_LENGTH`, in UTF-16 code units. It limits the other names too.
pub(crate) const NAME_UNITS_MAX: usize = 512;

/// Encodes `text` as UTF-16, with a terminator.
pub(crate) fn wide(text: &str) -> Vec<u16> {
    text.encode_utf16().chain([0]).collect()
}

/// Whether an application can pass `label` as the name of a key.
pub(crate) fn is_key_name(label: &str) -> bool {
    (1..=NAME_UNITS_MAX).contains(&label.encode_utf16().count()) && !label.contains('\0')
}

/// Returns an environment variable, unless it is empty.
pub(crate) fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}
