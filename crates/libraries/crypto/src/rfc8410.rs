//! The DER encodings of keys on Edwards and Montgomery curves. `oid` is a DER OBJECT IDENTIFIER.

use strongroom_base::Secret;

use crate::der::{self, NotDer, Reader};

pub(crate) fn spki(oid: &[u8], public: &[u8]) -> Vec<u8> {
    der::sequence(&[&der::sequence(&[oid]), &der::bit_string(public)])
}

pub(crate) fn pkcs8(oid: &[u8], private: &[u8]) -> Secret<Vec<u8>> {
    let inner = Secret::from(der::element(der::OCTET_STRING, &[private]));
    let key = Secret::from(der::element(der::OCTET_STRING, &[inner.expose()]));
    der::sequence(&[&der::unsigned(&[0]), &der::sequence(&[oid]), key.expose()]).into()
}

/// Returns the private key of a PrivateKeyInfo, without its optional attributes and public key.
pub(crate) fn private_key<'d, const N: usize>(
    oid: &[u8],
    pkcs8: &'d [u8],
) -> Result<&'d [u8; N], NotDer> {
    let mut info = Reader::new(der::read_one(der::SEQUENCE, pkcs8)?);
    if !matches!(info.read(der::INTEGER)?, [0 | 1]) || info.read(der::SEQUENCE)? != oid {
        return Err(NotDer);
    }
    let private = der::read_one(der::OCTET_STRING, info.read(der::OCTET_STRING)?)?;
    private.try_into().map_err(|_| NotDer)
}
