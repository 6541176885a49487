//! Keys on curves as applications have them: points, numbers and signatures of fixed length in place of DER. The keys
//! themselves are those of [`crate::signature`].

use strongroom_base::Secret;

use crate::der::{self, NotDer, Reader};
use crate::ffi::pkey::{Mode, PKey};
use crate::signature::{Curve, EcKeyPair, KeyRejected, NotSigned};
use crate::{InvalidPublicKey, Unauthentic};

#[cfg(test)]
mod tests;

/// id-ecPublicKey (RFC 5480 §2.1.1), as an element.
pub(crate) const EC_PUBLIC_KEY: &[u8] = &[6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1];

impl Curve {
    /// Its name: an OBJECT IDENTIFIER in DER (RFC 5480 §2.1.1.1).
    pub fn parameters(self) -> &'static [u8] {
        match self {
            Self::P224 => &[6, 5, 0x2b, 0x81, 4, 0, 33],
            Self::P256 => &[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7],
            Self::P384 => &[6, 5, 0x2b, 0x81, 4, 0, 34],
            Self::P521 => &[6, 5, 0x2b, 0x81, 4, 0, 35],
            Self::Secp256k1 => &[6, 5, 0x2b, 0x81, 4, 0, 10],
        }
    }

    /// The curve of this name, if there is one.
    pub fn of_parameters(parameters: &[u8]) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|curve| curve.parameters() == parameters)
    }

    /// The length of a coordinate, and of half a signature, in bytes.
    pub fn bytes(self) -> usize {
        match self {
            Self::P224 => 28,
            Self::P256 | Self::Secp256k1 => 32,
            Self::P384 => 48,
            Self::P521 => 66,
        }
    }
}

/// The DER SubjectPublicKeyInfo of a point (SEC 1 §2.3.3). Whether it lies on the curve is found when it is used.
pub fn spki_of_point(curve: Curve, point: &[u8]) -> Vec<u8> {
    let algorithm = der::sequence(&[EC_PUBLIC_KEY, curve.parameters()]);
    der::sequence(&[&algorithm, &der::bit_string(point)])
}

/// Refuses a point that is not one of a public key.
///
/// # Errors
/// [`InvalidPublicKey`], as it says.
pub fn check_point(curve: Curve, point: &[u8]) -> Result<(), InvalidPublicKey> {
    PKey::from_spki(&spki_of_point(curve, point)).map_err(|_| InvalidPublicKey)?;
    Ok(())
}

/// Converts a point in any form of SEC 1 §2.3.3 to the uncompressed one.
///
/// # Errors
/// [`InvalidPublicKey`] if it is not on the curve.
pub fn uncompressed_point(curve: Curve, point: &[u8]) -> Result<Vec<u8>, InvalidPublicKey> {
    let spki = PKey::from_spki(&spki_of_point(curve, point)).and_then(|key| key.to_spki());
    let spki = spki.map_err(|_| InvalidPublicKey)?;
    let start = spki.len().saturating_sub(1 + 2 * curve.bytes());
    Ok(spki.into_iter().skip(start).collect())
}

/// The key pair with this private number, big endian.
///
/// # Errors
/// [`KeyRejected`] when it is zero or not below the order of the curve.
pub fn from_number(curve: Curve, number: &[u8]) -> Result<EcKeyPair, KeyRejected> {
    let zeros = number.len().saturating_sub(curve.bytes());
    let (excess, number) = number.split_at_checked(zeros).ok_or(KeyRejected)?;
    if excess.iter().any(|byte| *byte != 0) {
        return Err(KeyRejected);
    }
    let mut padded = Secret::from(vec![0; curve.bytes() - number.len()]);
    padded.expose_mut().extend_from_slice(number);
    // RFC 5915 §3, without the optional parts.
    let version = der::element(der::INTEGER, &[&[1]]);
    let number = Secret::from(der::element(der::OCTET_STRING, &[padded.expose()]));
    let key = Secret::from(der::sequence(&[&version, number.expose()]));
    let algorithm = der::sequence(&[EC_PUBLIC_KEY, curve.parameters()]);
    let version = der::element(der::INTEGER, &[&[0]]);
    let key = Secret::from(der::element(der::OCTET_STRING, &[key.expose()]));
    let info = Secret::from(der::sequence(&[&version, &algorithm, key.expose()]));
    EcKeyPair::from_pkcs8(info.expose())
}

/// The private number of a key pair, as long as a coordinate.
///
/// # Errors
/// [`KeyRejected`] when `pkcs8` is not what [`EcKeyPair::to_pkcs8`] writes.
pub fn number_of(pkcs8: &[u8]) -> Result<Secret<Vec<u8>>, KeyRejected> {
    let read = || {
        let mut info = Reader::new(der::read_one(der::SEQUENCE, pkcs8)?);
        info.read(der::INTEGER)?;
        info.read(der::SEQUENCE)?;
        let mut key = Reader::new(der::read_one(der::SEQUENCE, info.read(der::OCTET_STRING)?)?);
        key.read(der::INTEGER)?;
        key.read(der::OCTET_STRING)
    };
    let number = read().map_err(|NotDer| KeyRejected)?;
    Ok(number.to_vec().into())
}

/// An ECDSA signature over a `digest` of any length: r and s, each as long as a coordinate.
///
/// # Errors
/// [`NotSigned`], as of [`EcKeyPair::sign`].
pub fn sign_fixed(pair: &EcKeyPair, digest: &[u8]) -> Result<Vec<u8>, NotSigned> {
    let signature = pair.sign_any_digest(digest)?;
    fixed_of_der(pair.curve(), &signature).map_err(|NotDer| NotSigned::Key)
}

/// Verifies a signature that [`sign_fixed`] makes, under the key that `point` is.
///
/// # Errors
/// [`Unauthentic`] when it is not valid, or the point none of the curve.
pub fn verify_fixed(
    curve: Curve,
    point: &[u8],
    digest: &[u8],
    signature: &[u8],
) -> Result<(), Unauthentic> {
    if signature.len() != 2 * curve.bytes() {
        return Err(Unauthentic);
    }
    let (r, s) = signature.split_at(curve.bytes());
    let signature = der::sequence(&[&der::unsigned(r), &der::unsigned(s)]);
    let key = PKey::from_spki(&spki_of_point(curve, point))?;
    Ok(key.verify_digest(Mode::Plain, digest, &signature)?)
}

/// Converts a DER `ECDSA-Sig-Value` to r and s, each as long as a coordinate.
///
/// # Errors
/// [`NotDer`] if it is no signature on `curve`.
pub fn fixed_of_der(curve: Curve, signature: &[u8]) -> Result<Vec<u8>, NotDer> {
    let mut numbers = Reader::new(der::read_one(der::SEQUENCE, signature)?);
    let mut out = Vec::with_capacity(2 * curve.bytes());
    for _ in 0..2 {
        let number = der::magnitude(numbers.read(der::INTEGER)?);
        let missing = curve.bytes().checked_sub(number.len()).ok_or(NotDer)?;
        out.resize(out.len() + missing, 0);
        out.extend_from_slice(number);
    }
    Ok(out)
}
