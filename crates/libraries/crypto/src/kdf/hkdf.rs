//! HKDF (RFC 5869): keys from a secret that is one already. Never for what people type.

use aws_lc_rs::hkdf::{Algorithm, HKDF_SHA256, HKDF_SHA512, KeyType, Salt};
use strongroom_base::Secret;

use crate::or_abort;

/// 32 bytes of HKDF-SHA-512 of `secret`, with the concatenation of `info`.
pub fn hkdf_sha512(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Secret<[u8; 32]> {
    derive(HKDF_SHA512, salt, secret, info)
}

/// 32 bytes of HKDF-SHA-256 of `secret`, with the concatenation of `info`.
pub(crate) fn hkdf_sha256(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Secret<[u8; 32]> {
    derive(HKDF_SHA256, salt, secret, info)
}

fn derive(algorithm: Algorithm, salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Secret<[u8; 32]> {
    let mut key = Secret::zeroed();
    let extracted = Salt::new(algorithm, salt).extract(secret);
    let expanded = or_abort(extracted.expand(info, Bytes32));
    or_abort(expanded.fill(key.expose_mut()));
    key
}

struct Bytes32;

impl KeyType for Bytes32 {
    fn len(&self) -> usize {
        32
    }
}
