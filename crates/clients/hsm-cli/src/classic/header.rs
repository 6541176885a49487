//! The header that `wrapKey` puts in front of a wrapped key, so that `unWrapKey` can restore its
//! attributes. AWS does not document its own, so this one differs: [`MAGIC`], a length of two bytes
//! and an attribute list. It is not authenticated.

use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::wire::{Field, Reader};

#[cfg(test)]
mod tests;

/// Ends with the version of the format.
const MAGIC: &[u8] = b"SRWK\x01";

/// A header cannot set others, such as those that share a key or make it readable.
const ATTRIBUTES: [u32; 12] = [
    cka::CLASS,
    cka::KEY_TYPE,
    cka::LABEL,
    cka::ID,
    cka::ENCRYPT,
    cka::DECRYPT,
    cka::WRAP,
    cka::UNWRAP,
    cka::SIGN,
    cka::VERIFY,
    cka::DERIVE,
    cka::WRAP_WITH_TRUSTED,
];

/// Returns the header for `key`.
pub(super) fn write(key: Attributes<'_>) -> Vec<u8> {
    let mut kept = AttributeSet::default();
    for (number, value) in key.iter().filter(|(number, _)| ATTRIBUTES.contains(number)) {
        kept.set(number, value);
    }
    let mut header = MAGIC.to_vec();
    Attributes::from_encoded(&kept.encode()).write(&mut header);
    header
}

/// Splits a file into its attributes and the wrapped key.
pub(super) fn read(file: &[u8]) -> Option<(Attributes<'_>, &[u8])> {
    let mut reader = Reader::new(file.strip_prefix(MAGIC)?);
    let attributes: Attributes<'_> = reader.field().ok()?;
    let is_valid = attributes
        .iter()
        .all(|(number, _)| ATTRIBUTES.contains(&number));
    is_valid.then(|| (attributes, reader.rest()))
}
