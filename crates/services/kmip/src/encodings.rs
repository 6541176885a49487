//! The DER encodings of public and private keys. Only their outline is checked, because the service
//! stores keys of any algorithm and never uses them.

use strongroom_base::Secret;
use strongroom_crypto::der::{
    self, BIT_STRING, INTEGER, NULL, NotDer, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE,
};

use crate::standard::{
    FORMAT_EC_PRIVATE_KEY, FORMAT_PKCS_1, FORMAT_PKCS_8, FORMAT_X_509, TYPE_PRIVATE_KEY,
    TYPE_PUBLIC_KEY,
};

/// The content of the OID rsaEncryption (RFC 3279 §2.3.1).
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];

/// Returns the types of the fields with which an encoding begins, or `None` if it is not supported.
pub(crate) fn outline(object_type: i64, format: i64) -> Option<&'static [u8]> {
    match (object_type, format) {
        // RFC 5280 §4.1.
        (TYPE_PUBLIC_KEY, FORMAT_X_509) => Some(&[SEQUENCE, BIT_STRING]),
        // RFC 8017 §A.1.
        (TYPE_PUBLIC_KEY, FORMAT_PKCS_1) => Some(&[INTEGER; 2]),
        (TYPE_PRIVATE_KEY, FORMAT_PKCS_1) => Some(&[INTEGER; 9]),
        // RFC 5208 §5.
        (TYPE_PRIVATE_KEY, FORMAT_PKCS_8) => Some(&[INTEGER, SEQUENCE, OCTET_STRING]),
        // RFC 5915 §3.
        (TYPE_PRIVATE_KEY, FORMAT_EC_PRIVATE_KEY) => Some(&[INTEGER, OCTET_STRING]),
        _ => None,
    }
}

/// Checks that `material` is a key of this type in this format.
pub(crate) fn check(object_type: i64, format: i64, material: &[u8]) -> Result<(), NotDer> {
    let mut fields = der::Reader::new(der::read_one(SEQUENCE, material)?);
    for tag in outline(object_type, format).ok_or(NotDer)? {
        fields.read(*tag)?;
    }
    // Only private keys have optional fields. A private key must not pass for a public one.
    match object_type {
        TYPE_PRIVATE_KEY => Ok(()),
        _ => fields.finish(),
    }
}

/// Converts an RSA key between PKCS #1 and PKCS #8 or X.509. Returns `None` for any other key.
pub(crate) fn convert(material: &[u8], from: i64, to: i64) -> Option<Secret<Vec<u8>>> {
    let algorithm = der::sequence(&[
        &der::element(OBJECT_IDENTIFIER, &[RSA]),
        &der::element(NULL, &[]),
    ]);
    let converted = match (from, to) {
        (FORMAT_PKCS_8 | FORMAT_X_509, FORMAT_PKCS_1) => rsa_key(material, from).ok()?.to_vec(),
        (FORMAT_PKCS_1, FORMAT_X_509) => der::sequence(&[&algorithm, &der::bit_string(material)]),
        (FORMAT_PKCS_1, FORMAT_PKCS_8) => {
            let key = Secret::new(der::element(OCTET_STRING, &[material]));
            der::sequence(&[&der::unsigned(&[0]), &algorithm, key.expose()])
        }
        _ => return None,
    };
    Some(converted.into())
}

/// Returns the PKCS #1 key inside a key in PKCS #8 or X.509.
fn rsa_key(material: &[u8], format: i64) -> Result<&[u8], NotDer> {
    let mut fields = der::Reader::new(der::read_one(SEQUENCE, material)?);
    if format == FORMAT_PKCS_8 {
        fields.read(INTEGER)?;
    }
    if der::Reader::new(fields.read(SEQUENCE)?).read(OBJECT_IDENTIFIER)? != RSA {
        return Err(NotDer);
    }
    match format {
        FORMAT_PKCS_8 => fields.read(OCTET_STRING),
        _ => der::whole_bytes(fields.read(BIT_STRING)?),
    }
}
