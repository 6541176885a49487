//! Export and verification, which need only the public key and so run in the application.

use strongroom_crypto::signature::Curve;
use strongroom_crypto::{Unauthentic, der, ec, rsa};
use strongroom_key_protocol::attribute::{self as cka, Attributes, key_type};
use windows_sys::Win32::Foundation::NTE_BAD_SIGNATURE;

use crate::algorithm::{ALGORITHMS, Algorithm, Scheme};
use crate::error::{Error, Result};

pub(crate) struct PublicKey {
    pub(crate) algorithm: &'static Algorithm,
    pub(crate) bits: u32,
    spki: Vec<u8>,
    /// A `BCRYPT_RSAKEY_BLOB` or `BCRYPT_ECCKEY_BLOB`, followed by its big-endian numbers.
    blob: Vec<u8>,
}

impl PublicKey {
    /// Returns the public half of a private key, or `None` if its algorithm is not supported.
    pub(crate) fn of(private: Attributes<'_>) -> Option<Self> {
        let curve = match private.number(cka::KEY_TYPE)? {
            key_type::RSA => None,
            key_type::EC => Some(Curve::of_parameters(private.get(cka::EC_PARAMS)?)?),
            _ => return None,
        };
        let algorithm = ALGORITHMS.iter().find(|known| known.curve == curve)?;
        let spki = private.get(cka::PUBLIC_KEY_INFO)?.to_vec();
        let (bits, blob) = match curve {
            None => rsa_blob(algorithm, &spki)?,
            Some(curve) => (algorithm.bits_min, ecc_blob(algorithm, curve, &spki)?),
        };
        Some(Self {
            algorithm,
            bits,
            spki,
            blob,
        })
    }

    pub(crate) fn export(&self, blob_type: &str) -> Result<&[u8]> {
        let own = self.algorithm.blob_type;
        if blob_type != own && blob_type != "PUBLICBLOB" {
            return Err(Error::unsupported(format!(
                "only the public key can be exported, as {own}"
            )));
        }
        Ok(&self.blob)
    }

    pub(crate) fn verify(&self, scheme: Scheme, digest: &[u8], signature: &[u8]) -> Result<()> {
        scheme.check_digest(digest)?;
        let verify_rsa = |padding| {
            let (modulus, exponent) = rsa::public_numbers(&self.spki).map_err(|_| Unauthentic)?;
            let key = rsa::PublicKey::from_numbers(modulus, exponent).map_err(|_| Unauthentic)?;
            key.verify(padding, digest, signature)
        };
        let verified = match scheme {
            Scheme::Ecdsa(curve) => der::subject_public_key(&self.spki)
                .map_err(|_| Unauthentic)
                .and_then(|point| ec::verify_fixed(curve, point, digest, signature)),
            Scheme::Pkcs1(hash) => verify_rsa(rsa::Signature::Pkcs1(hash.map(|hash| hash.local))),
            Scheme::Pss { hash, salt } => {
                let (hash, mask) = (hash.local, hash.local);
                verify_rsa(rsa::Signature::Pss { hash, mask, salt })
            }
        };
        verified.map_err(|Unauthentic| Error::new(NTE_BAD_SIGNATURE, "the signature is not valid"))
    }
}

fn rsa_blob(algorithm: &Algorithm, spki: &[u8]) -> Option<(u32, Vec<u8>)> {
    let (modulus, exponent) = rsa::public_numbers(spki).ok()?;
    let modulus_bytes = u32::try_from(modulus.len()).ok()?;
    let exponent_bytes = u32::try_from(exponent.len()).ok()?;
    let bits = 8 * modulus_bytes - modulus.first()?.leading_zeros();
    let header = [
        algorithm.blob_magic,
        bits,
        exponent_bytes,
        modulus_bytes,
        0,
        0,
    ];
    let header = header.map(u32::to_le_bytes);
    Some((bits, [header.as_flattened(), exponent, modulus].concat()))
}

fn ecc_blob(algorithm: &Algorithm, curve: Curve, spki: &[u8]) -> Option<Vec<u8>> {
    let point = ec::uncompressed_point(curve, der::subject_public_key(spki).ok()?).ok()?;
    let (_form, coordinates) = point.split_first()?;
    let header = [algorithm.blob_magic, algorithm.bits_min.div_ceil(8)].map(u32::to_le_bytes);
    Some([header.as_flattened(), coordinates].concat())
}
