//! Converts RSA and EC private keys between PEM files and PKCS #8. The HSM validates the key itself.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::Secret;
use strongroom_crypto::der::{self, NotDer};
use strongroom_hsm_api::attribute::key_type;

/// The contents of the OIDs rsaEncryption and id-ecPublicKey (RFC 3279 §2.3).
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];
const EC: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01];
const PKCS8_LABEL: &str = "PRIVATE KEY";
/// RFC 7468 §2.
const LINE_BYTES: usize = 48;

/// Returns the key type and PKCS #8 form of an unencrypted key in PKCS #8, PKCS #1 or SEC 1.
pub(super) fn from_pem(text: &str) -> Option<(u64, Secret<Vec<u8>>)> {
    let pkcs8 = if let Some(key) = block(text, "RSA PRIVATE KEY") {
        to_pkcs8(RSA, &der::element(der::NULL, &[]), key.expose())
    } else if let Some(key) = block(text, "EC PRIVATE KEY") {
        to_pkcs8(EC, curve(key.expose()).ok()?, key.expose())
    } else {
        block(text, PKCS8_LABEL)?
    };
    let kind = match algorithm(pkcs8.expose()).ok()? {
        RSA => key_type::RSA,
        EC => key_type::EC,
        _ => return None,
    };
    Some((kind, pkcs8))
}

pub(super) fn to_pem(pkcs8: &[u8]) -> Secret<String> {
    // Growing would leave copies of the key behind.
    let mut pem = Secret::new(String::with_capacity(2 * pkcs8.len() + 128));
    let text = pem.expose_mut();
    text.push_str(&format!("-----BEGIN {PKCS8_LABEL}-----\n"));
    for line in pkcs8.chunks(LINE_BYTES) {
        STANDARD.encode_string(line, text);
        text.push('\n');
    }
    text.push_str(&format!("-----END {PKCS8_LABEL}-----\n"));
    pem
}

fn block(text: &str, label: &str) -> Option<Secret<Vec<u8>>> {
    let (_, rest) = text.split_once(&format!("-----BEGIN {label}-----"))?;
    let (body, _) = rest.split_once(&format!("-----END {label}-----"))?;
    let mut base64 = Secret::new(String::with_capacity(body.len()));
    base64.expose_mut().extend(body.split_whitespace());
    let mut bytes = Secret::new(Vec::with_capacity(body.len()));
    STANDARD
        .decode_vec(base64.expose(), bytes.expose_mut())
        .ok()?;
    Some(bytes)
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
