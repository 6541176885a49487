//! The key pair of a signed message, and its public half as the context has it (framework/transitive-requirements, "ECDSA").

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use strongroom_crypto::signature::{Curve, EcKeyPair, Hash, Input, Scheme, verify};
use strongroom_crypto::{Unauthentic, digest::SHA384_BYTES};

/// The longest DER signature of P-384, in bytes.
pub(crate) const SIGNATURE_BYTES_MAX: usize = 104;

const COORDINATE_BYTES: usize = 48;
/// A SubjectPublicKeyInfo of P-384 (RFC 5480) up to its point, which is compressed.
const SPKI: &[u8] =
    b"\x30\x46\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x22\x03\x32\x00";

/// A fresh key pair.
pub(crate) fn generate() -> EcKeyPair {
    EcKeyPair::generate(Curve::P384)
}

/// The public key as the context has it: its compressed point in base64 (SEC 1 §2.3.3).
pub(crate) fn public_text(pair: &EcKeyPair) -> String {
    let spki = pair.public_spki();
    let (_, coordinates) = spki.split_at(spki.len().saturating_sub(2 * COORDINATE_BYTES));
    let (x, y) = coordinates.split_at(coordinates.len() / 2);
    let sign = 2 + (y.last().copied().unwrap_or_default() & 1);
    STANDARD.encode([&[sign][..], x].concat())
}

/// Signs a message by its SHA-384 digest. Nothing when the pair is broken, which a fresh one never is.
pub(crate) fn sign(pair: &EcKeyPair, digest: &[u8; SHA384_BYTES]) -> Option<Vec<u8>> {
    pair.sign(Hash::Sha384, Input::Digest(digest)).ok()
}

/// Verifies the signature of a message under the public key in its context.
pub(crate) fn check(
    public_text: &str,
    digest: &[u8; SHA384_BYTES],
    signature: &[u8],
) -> Result<(), Unauthentic> {
    let point = STANDARD.decode(public_text).map_err(|_| Unauthentic)?;
    let scheme = Scheme::Ecdsa(Curve::P384, Hash::Sha384);
    let spki = [SPKI, &point].concat();
    verify(scheme, &spki, Input::Digest(digest), signature)
}
