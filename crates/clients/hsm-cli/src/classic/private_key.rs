//! Converts RSA and EC private keys between PEM files and PKCS #8. The HSM validates the key itself.

use strongroom_aws::pem;
use strongroom_base::pem::{Error as PemError, Kind, private_keys};
use strongroom_base::{Secret, saved};
use strongroom_crypto::der::{self, NotDer};
use strongroom_key_protocol::attribute::key_type;

/// The contents of the OIDs rsaEncryption and id-ecPublicKey (RFC 3279 §2.3).
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];
const EC: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01];
const PKCS8_LABEL: &str = "PRIVATE KEY";

/// Returns the key type and PKCS #8 form of an unencrypted key in PKCS #8, PKCS #1 or SEC 1, or the
/// reason why `file` has none.
pub(super) fn from_pem(file: &[u8]) -> Result<(u64, Secret<Vec<u8>>), &'static str> {
    const EXPECTED: &str = "the file must hold an unencrypted RSA or EC private key, in PEM";
    let text = saved::decode(file).map_err(|_| EXPECTED)?;
    let keys = private_keys(text.expose()).map_err(|error| match error {
        PemError::NoPrivateKey => EXPECTED,
        _ => error.reason(),
    })?;
    let key = keys.into_iter().next().ok_or(EXPECTED)?;
    let pkcs8 = match key.kind {
        Kind::RsaPrivateKey => to_pkcs8(RSA, &der::element(der::NULL, &[]), key.der.expose()),
        Kind::EcPrivateKey => {
            let curve = curve(key.der.expose()).map_err(|NotDer| EXPECTED)?;
            to_pkcs8(EC, curve, key.der.expose())
        }
        _ => key.der,
    };
    let kind = match algorithm(pkcs8.expose()) {
        Ok(RSA) => key_type::RSA,
        Ok(EC) => key_type::EC,
        _ => return Err(EXPECTED),
    };
    Ok((kind, pkcs8))
}

pub(super) fn to_pem(pkcs8: &[u8]) -> Secret<String> {
    Secret::new(pem::encode(PKCS8_LABEL, pkcs8))
}

/// RFC 5208 §5.
fn to_pkcs8(algorithm: &[u8], parameters: &[u8], key: &[u8]) -> Secret<Vec<u8>> {
    let algorithm = der::element(der::OBJECT_IDENTIFIER, &[algorithm]);
    let algorithm = der::sequence(&[&algorithm, parameters]);
    let key = Secret::new(der::element(der::OCTET_STRING, &[key]));
    der::sequence(&[&der::unsigned(&[0]), &algorithm, key.expose()]).into()
}

fn algorithm(pkcs8: &[u8]) -> Result<&[u8], NotDer> {
    let mut fields = der::Reader::new(der::read_one(der::SEQUENCE, pkcs8)?);
    fields.read(der::INTEGER)?;
    der::Reader::new(fields.read(der::SEQUENCE)?).read(der::OBJECT_IDENTIFIER)
}

/// Returns the parameters of an ECPrivateKey (RFC 5915 §3).
fn curve(key: &[u8]) -> Result<&[u8], NotDer> {
    let mut fields = der::Reader::new(der::read_one(der::SEQUENCE, key)?);
    fields.read(der::INTEGER)?;
    fields.read(der::OCTET_STRING)?;
    fields.read(der::context_constructed(0))
}
