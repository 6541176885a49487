//! SP 800-108r1 KDF in counter mode with HMAC-SHA-256.

use strongroom_base::Secret;

use crate::hmac::{HmacSha256, TAG_BYTES};

/// Fills `out` with key material derived from `key`: SP 800-108r1 §4.1, the PRF's input being
/// `[i]_32 ‖ label ‖ 0x00 ‖ context ‖ [L]_32`, where L is the length of `out` in bits.
///
/// The parts of `context` are concatenated without lengths, so the caller keeps them apart (fixed
/// lengths, or lengths of its own). Because L enters every block, a shorter `out` is not the
/// beginning of a longer one. Panics when `out` is 512 MiB or longer, or `label` contains a zero byte.
pub fn kbkdf(key: &HmacSha256, label: &[u8], context: &[&[u8]], out: &mut [u8]) {
    check(label);
    let length_bits = u32::try_from(out.len() * 8).unwrap_or(0);
    assert!(
        length_bits != 0 || out.is_empty(),
        "the length in bits must fit [L]_32"
    );
    let (head, length) = ([label, &[0]], length_bits.to_be_bytes());
    let fixed = head.iter().chain(context).copied();
    counter_mode(key, fixed.chain([length.as_slice()]), out);
}

/// Derives a 256-bit key with [`kbkdf`].
pub fn derive_key(key: &HmacSha256, label: &[u8], context: &[&[u8]]) -> Secret<[u8; 32]> {
    let mut derived = Secret::<[u8; 32]>::zeroed();
    kbkdf(key, label, context, derived.expose_mut());
    derived
}

/// The KDF over fixed input data of any form, given in parts, as the NIST CAVP vectors state it.
pub(crate) fn counter_mode<'p>(
    key: &HmacSha256,
    fixed: impl IntoIterator<Item = &'p [u8]> + Clone,
    out: &mut [u8],
) {
    let mut block = Secret::<[u8; TAG_BYTES]>::zeroed();
    for (counter, chunk) in (1u32..).zip(out.chunks_mut(TAG_BYTES)) {
        key.derive_from(&counter.to_be_bytes(), fixed.clone(), block.expose_mut());
        for (byte, derived) in chunk.iter_mut().zip(block.expose()) {
            *byte = *derived;
        }
    }
}

fn check(label: &[u8]) {
    assert!(!label.contains(&0), "a zero byte ends the label");
}

/// [`kbkdf`] of 64 bytes, again and again from one key, under contexts that begin alike: what does not change is hashed
/// once.
pub struct Kbkdf512([HmacSha256; 2]);

impl Kbkdf512 {
    /// Derives what [`kbkdf`] does. Panics when `label` contains a zero byte.
    pub fn new(key: &HmacSha256, label: &[u8], beginning: &[&[u8]]) -> Self {
        check(label);
        let begun = |counter: u32| {
            let head = [&counter.to_be_bytes(), label, &[0]];
            key.begun(head.iter().chain(beginning).copied())
        };
        Self([begun(1), begun(2)])
    }

    /// Writes both halves of what is derived under the beginning and `rest`.
    pub fn derive(&self, rest: &[u8], halves: [&mut [u8; TAG_BYTES]; 2]) {
        const LENGTH_BITS: u32 = 512;
        for (key, half) in self.0.iter().zip(halves) {
            key.derive(&[rest, &LENGTH_BITS.to_be_bytes()], half);
        }
    }
}
