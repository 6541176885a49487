//! Converts private keys from the formats that predate PKCS#8. The key process validates the keys.

use strongroom_base::Secret;
use strongroom_crypto::der::{self, INTEGER, OCTET_STRING, Reader, SEQUENCE, sequence};
use strongroom_crypto::signature::{Curve, EcKeyPair, RsaKeyPair, RsaKeySize};

use crate::storage::records::KeySpec;

/// RFC 5208 §5: the version of a PrivateKeyInfo.
const VERSION: &[u8] = &[INTEGER, 1, 0];
/// RFC 8017 §A.1: rsaEncryption, and its parameters.
const RSA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
/// RFC 5480 §2.1.1: id-ecPublicKey.
const ON_CURVE: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01";

/// The specs that can be detected from a private key.
const DETECTABLE_SPECS: &[KeySpec] = &[
    KeySpec::EccNistP256,
    KeySpec::EccNistP384,
    KeySpec::EccNistP521,
    KeySpec::EccSecgP256k1,
    KeySpec::Rsa2048,
    KeySpec::Rsa3072,
    KeySpec::Rsa4096,
];

/// Returns the KeySpec of a DER private key for RSA or for a NIST or SECG curve, and `None` for any
/// other key.
pub fn spec_of(der: &[u8]) -> Option<&'static str> {
    let fits = |spec: &&KeySpec| is_of(**spec, as_pkcs8(**spec, der).expose());
    DETECTABLE_SPECS
        .iter()
        .find(fits)
        .map(|spec| spec.wire().as_str())
}

fn is_of(spec: KeySpec, pkcs8: &[u8]) -> bool {
    let on = |curve| EcKeyPair::from_pkcs8(pkcs8).is_ok_and(|pair| pair.curve() == curve);
    let of = |size| RsaKeyPair::from_pkcs8(pkcs8).is_ok_and(|pair| pair.size() == size);
    match spec {
        KeySpec::EccNistP256 => on(Curve::P256),
        KeySpec::EccNistP384 => on(Curve::P384),
        KeySpec::EccNistP521 => on(Curve::P521),
        KeySpec::EccSecgP256k1 => on(Curve::Secp256k1),
        KeySpec::Rsa2048 => of(RsaKeySize::Rsa2048),
        KeySpec::Rsa3072 => of(RsaKeySize::Rsa3072),
        KeySpec::Rsa4096 => of(RsaKeySize::Rsa4096),
        _ => false,
    }
}

/// Converts material to the key process's import format. An ECPrivateKey (RFC 5915 §3) or
/// RSAPrivateKey (RFC 8017 §A.1.2) is wrapped in a PrivateKeyInfo, and anything else is unchanged.
pub(super) fn as_pkcs8(spec: KeySpec, material: &[u8]) -> Secret<Vec<u8>> {
    let algorithm = match (spec, second_tag(material)) {
        (KeySpec::Rsa2048 | KeySpec::Rsa3072 | KeySpec::Rsa4096, Some(INTEGER)) => sequence(&[RSA]),
        (_, Some(OCTET_STRING)) => match curve(spec) {
            Some(curve) => sequence(&[ON_CURVE, curve]),
            None => return Secret::new(material.to_vec()),
        },
        _ => return Secret::new(material.to_vec()),
    };
    let key = Secret::new(der::element(OCTET_STRING, &[material]));
    Secret::new(sequence(&[VERSION, &algorithm, key.expose()]))
}

/// Returns the DER tag of the element after the version. The tag distinguishes a PrivateKeyInfo, an
/// ECPrivateKey and an RSAPrivateKey.
fn second_tag(material: &[u8]) -> Option<u8> {
    let mut members = Reader::new(der::read_one(SEQUENCE, material).ok()?);
    members.read(INTEGER).ok()?;
    let mut tags = [SEQUENCE, OCTET_STRING, INTEGER].into_iter();
    tags.find(|tag| members.clone().read(*tag).is_ok())
}

/// The object identifier of a spec's curve (RFC 5480 §2.1.1.1, SEC 2 §A.2.1, GM/T 0006).
fn curve(spec: KeySpec) -> Option<&'static [u8]> {
    match spec {
        KeySpec::EccNistP256 => Some(b"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"),
        KeySpec::EccNistP384 => Some(b"\x06\x05\x2b\x81\x04\x00\x22"),
        KeySpec::EccNistP521 => Some(b"\x06\x05\x2b\x81\x04\x00\x23"),
        KeySpec::EccSecgP256k1 => Some(b"\x06\x05\x2b\x81\x04\x00\x0a"),
        KeySpec::Sm2 => Some(b"\x06\x08\x2a\x81\x1c\xcf\x55\x01\x82\x2d"),
        _ => None,
    }
}
