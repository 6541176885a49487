//! The canonical form of an encryption context, as it enters the associated data.

use crate::wire::Field;

/// Returns the canonical form of an encryption context, whose keys must be distinct.
///
/// The pairs are sorted by the bytes of their keys, and each key and value is preceded by its
/// length as a `u32`, so no two different contexts have the same form. The form of an empty context
/// is empty.
pub fn canonical<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<u8> {
    let mut sorted: Vec<(&str, &str)> = pairs.collect();
    sorted.sort_unstable();
    let lengths = sorted.iter().map(|(key, value)| key.len() + value.len());
    let prefixes = 2 * size_of::<u32>() * sorted.len();
    let mut out = Vec::with_capacity(prefixes + lengths.sum::<usize>());
    for text in sorted.into_iter().flat_map(|(key, value)| [key, value]) {
        u32::try_from(text.len())
            .unwrap_or(u32::MAX)
            .write(&mut out);
        out.extend_from_slice(text.as_bytes());
    }
    out
}
