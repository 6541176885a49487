//! RSA as applications choose it: every padding, also those that nobody should begin with today, and keys as numbers. The
//! service's own keys are in [`crate::signature`] and [`crate::rsa_encryption`].

use strongroom_base::Secret;

use crate::der::{self, NotDer, Reader};
use crate::ffi::pkey::{Algorithm, PKey};
use crate::hash::Hash;
use crate::signature::KeyRejected;
use crate::{InvalidPublicKey, Unauthentic, or_abort, rsa_public_key};

#[cfg(test)]
mod tests;

/// The lengths of a modulus that private keys may have, in bits.
pub const BITS: std::ops::RangeInclusive<usize> = 2048..=4096;
/// The lengths of a modulus that public keys may have, in bits.
pub const PUBLIC_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;
/// The version of an RSAPrivateKey with more than two primes (RFC 8017 §A.1.2).
const MULTI_PRIME_VERSION: &[u8] = &[1];

/// How what is signed becomes as long as the modulus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signature {
    /// It is as long; shorter input is a smaller number.
    Raw,
    /// EMSA-PKCS1-v1_5 (RFC 8017 §9.2) of a digest; without a hash, of a DigestInfo or whatever else the caller has.
    Pkcs1(Option<Hash>),
    /// EMSA-PSS (RFC 8017 §9.1) of a digest.
    Pss {
        /// The hash that made the digest.
        hash: Hash,
        /// That of the mask.
        mask: Hash,
        /// The length of the salt in bytes.
        salt: u16,
    },
}

impl Signature {
    /// Whether it takes input of this length for a modulus of so many bytes.
    fn takes(self, input: usize, modulus: usize) -> bool {
        match self {
            Self::Raw => input <= modulus,
            Self::Pkcs1(None) => input + 11 <= modulus,
            Self::Pkcs1(Some(hash)) => input == hash.bytes(),
            Self::Pss { hash, salt, .. } => {
                input == hash.bytes() && input + usize::from(salt) + 2 <= modulus
            }
        }
    }
}

/// How what is encrypted becomes as long as the modulus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encryption<'l> {
    /// It is as long; shorter input is a smaller number.
    Raw,
    /// EME-PKCS1-v1_5 (RFC 8017 §7.2). Who can ask whether a ciphertext decrypts can decrypt it.
    Pkcs1,
    /// EME-OAEP (RFC 8017 §7.1).
    Oaep {
        /// The hash of the label.
        hash: Hash,
        /// That of the mask.
        mask: Hash,
        /// The label.
        label: &'l [u8],
    },
}

impl Encryption<'_> {
    fn takes(self, input: usize, modulus: usize) -> bool {
        match self {
            Self::Raw => input <= modulus,
            Self::Pkcs1 => input + 11 <= modulus,
            Self::Oaep { hash, .. } => input + 2 * hash.bytes() + 2 <= modulus,
        }
    }
}

/// Why something was not signed or encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The input has a length that the padding does not take.
    Length,
    /// The input is no number below the modulus, or the key is none.
    Value,
}

/// The numbers of a private key, big endian (RFC 8017 §3.2).
pub struct Numbers<'n> {
    /// The modulus.
    pub modulus: &'n [u8],
    /// The public exponent.
    pub public_exponent: &'n [u8],
    /// The private exponent.
    pub private_exponent: &'n [u8],
    /// The first prime.
    pub prime_1: &'n [u8],
    /// The second prime.
    pub prime_2: &'n [u8],
    /// The private exponent modulo the first prime less one.
    pub exponent_1: &'n [u8],
    /// The private exponent modulo the second prime less one.
    pub exponent_2: &'n [u8],
    /// The inverse of the second prime modulo the first.
    pub coefficient: &'n [u8],
}

/// A private key.
pub struct PrivateKey {
    key: PKey,
    bits: usize,
    /// The PrivateKeyInfo of a key with more than two primes, which the back end cannot encode.
    multi_prime: Option<Secret<Vec<u8>>>,
}

impl PrivateKey {
    /// A fresh key with the public exponent 65537 and a modulus of `bits`. Takes 0.1 to several seconds.
    ///
    /// # Errors
    /// [`KeyRejected`] for lengths outside of [`BITS`], and for odd ones.
    pub fn generate(bits: usize) -> Result<Self, KeyRejected> {
        let wanted = i32::try_from(bits).map_err(|_| KeyRejected)?;
        if !BITS.contains(&bits) || !bits.is_multiple_of(2) {
            return Err(KeyRejected);
        }
        // The back end's generator rounds down to a multiple of 128 bits.
        let key = or_abort(match bits.is_multiple_of(128) {
            true => PKey::generate_rsa(wanted),
            false => PKey::generate_rsa_from_primes(wanted / 2),
        });
        Self::new(key, None)
    }

    /// The key that `der`, an unencrypted DER PrivateKeyInfo (RFC 5208 §5), holds.
    ///
    /// # Errors
    /// [`KeyRejected`] when it holds none, its numbers do not fit together, or its modulus is not as long as [`BITS`] says.
    pub fn from_pkcs8(der: &[u8]) -> Result<Self, KeyRejected> {
        Self::new(PKey::from_pkcs8(der)?, None)
    }

    /// The key in a PrivateKeyInfo with more than two primes (RFC 8017 §3.2). The back end supports no such factors, so the
    /// key computes with its private exponent alone.
    pub(crate) fn from_multi_prime_pkcs8(der: &[u8]) -> Result<Self, KeyRejected> {
        let Ok((MULTI_PRIME_VERSION, numbers)) = read_numbers(der) else {
            return Err(KeyRejected);
        };
        let key = PKey::from_rsa_exponents(
            numbers.modulus,
            numbers.public_exponent,
            numbers.private_exponent,
        )?;
        Self::new(key, Some(der.to_vec().into()))
    }

    fn new(key: PKey, multi_prime: Option<Secret<Vec<u8>>>) -> Result<Self, KeyRejected> {
        match key.algorithm() {
            Some(Algorithm::Rsa(bits)) if BITS.contains(&bits) => Ok(Self {
                key,
                bits,
                multi_prime,
            }),
            _ => Err(KeyRejected),
        }
    }

    /// The key with these numbers, from somebody who is not trusted: its factors are tested for primality, which takes 20 to
    /// 500 milliseconds.
    ///
    /// # Errors
    /// [`KeyRejected`], as of [`PrivateKey::from_pkcs8`], or when a factor is not prime.
    pub fn from_numbers(numbers: &Numbers<'_>) -> Result<Self, KeyRejected> {
        Self::from_foreign_pkcs8(encode(numbers).expose())
    }

    /// The same of a PrivateKeyInfo.
    ///
    /// # Errors
    /// As of [`PrivateKey::from_numbers`].
    pub fn from_foreign_pkcs8(der: &[u8]) -> Result<Self, KeyRejected> {
        let key = Self::from_pkcs8(der)?;
        key.key.require_prime_factors()?;
        Ok(key)
    }

    /// The key as an unencrypted DER PrivateKeyInfo; equal keys with two primes give equal bytes.
    pub fn to_pkcs8(&self) -> Secret<Vec<u8>> {
        match &self.multi_prime {
            Some(der) => der.expose().clone().into(),
            None => or_abort(self.key.to_pkcs8()),
        }
    }

    /// The public key as a DER SubjectPublicKeyInfo (RFC 3279 §2.3.1).
    pub fn public_spki(&self) -> Vec<u8> {
        or_abort(self.key.to_spki())
    }

    /// The length of the modulus in bits.
    pub fn bits(&self) -> usize {
        self.bits
    }

    /// A signature, as long as the modulus.
    ///
    /// # Errors
    /// [`Refusal`], as it says.
    pub fn sign(&self, padding: Signature, input: &[u8]) -> Result<Vec<u8>, Refusal> {
        let bytes = self.bits.div_ceil(8);
        if !padding.takes(input.len(), bytes) {
            return Err(Refusal::Length);
        }
        let input = filled(padding == Signature::Raw, input, bytes);
        self.key
            .rsa_sign(padding, input.expose())
            .map_err(|_| Refusal::Value)
    }

    /// What was encrypted to the public key.
    ///
    /// # Errors
    /// [`Unauthentic`] when nothing was, with this padding.
    pub fn decrypt(
        &self,
        padding: Encryption<'_>,
        ciphertext: &[u8],
    ) -> Result<Secret<Vec<u8>>, Unauthentic> {
        let bytes = self.bits.div_ceil(8);
        if ciphertext.len() != bytes {
            return Err(Unauthentic);
        }
        Ok(self.key.rsa_decrypt(padding, ciphertext)?)
    }
}

/// A public key.
pub struct PublicKey {
    key: PKey,
    bits: usize,
}

impl PublicKey {
    /// The key with these numbers, big endian.
    ///
    /// # Errors
    /// [`InvalidPublicKey`] when they are none of a key, or its modulus is not as long as [`PUBLIC_BITS`] says.
    pub fn from_numbers(modulus: &[u8], exponent: &[u8]) -> Result<Self, InvalidPublicKey> {
        let pkcs1 = der::sequence(&[&der::unsigned(modulus), &der::unsigned(exponent)]);
        let key = PKey::from_spki(&rsa_public_key::spki_of_pkcs1(&pkcs1))
            .map_err(|_| InvalidPublicKey)?;
        match key.algorithm() {
            Some(Algorithm::Rsa(bits)) if PUBLIC_BITS.contains(&bits) => Ok(Self { key, bits }),
            _ => Err(InvalidPublicKey),
        }
    }

    /// Verifies `signature` over `input`.
    ///
    /// # Errors
    /// [`Unauthentic`] when it is not valid, or the padding takes no such input.
    pub fn verify(
        &self,
        padding: Signature,
        input: &[u8],
        signature: &[u8],
    ) -> Result<(), Unauthentic> {
        let bytes = self.bits.div_ceil(8);
        if !padding.takes(input.len(), bytes) || signature.len() != bytes {
            return Err(Unauthentic);
        }
        let input = filled(padding == Signature::Raw, input, bytes);
        Ok(self.key.rsa_verify(padding, input.expose(), signature)?)
    }

    /// `data` encrypted to this key; as long as the modulus.
    ///
    /// # Errors
    /// [`Refusal`], as it says.
    pub fn encrypt(&self, padding: Encryption<'_>, data: &[u8]) -> Result<Vec<u8>, Refusal> {
        let bytes = self.bits.div_ceil(8);
        if !padding.takes(data.len(), bytes) {
            return Err(Refusal::Length);
        }
        let data = filled(padding == Encryption::Raw, data, bytes);
        self.key
            .rsa_encrypt(padding, data.expose())
            .map_err(|_| Refusal::Value)
    }

    /// The length of the modulus in bits.
    pub fn bits(&self) -> usize {
        self.bits
    }

    /// The key as a DER SubjectPublicKeyInfo.
    pub fn to_spki(&self) -> Vec<u8> {
        or_abort(self.key.to_spki())
    }
}

/// `input`, with zeros before it where it is a number of `bytes`.
fn filled(is_number: bool, input: &[u8], bytes: usize) -> Secret<Vec<u8>> {
    let missing = if is_number {
        bytes.saturating_sub(input.len())
    } else {
        0
    };
    let mut out = Vec::with_capacity(missing + input.len());
    out.resize(missing, 0);
    out.extend_from_slice(input);
    out.into()
}

/// A DER PrivateKeyInfo of an RSAPrivateKey with two primes (RFC 8017 §A.1.2).
fn encode(numbers: &Numbers<'_>) -> Secret<Vec<u8>> {
    let parts = [
        [0].as_slice(),
        numbers.modulus,
        numbers.public_exponent,
        numbers.private_exponent,
        numbers.prime_1,
        numbers.prime_2,
        numbers.exponent_1,
        numbers.exponent_2,
        numbers.coefficient,
    ];
    let parts = parts.map(|number| Secret::from(der::unsigned(number)));
    let parts = parts.each_ref().map(|part| part.expose().as_slice());
    let key = Secret::from(der::sequence(&parts));
    let algorithm = der::sequence(&[rsa_public_key::RSA_ENCRYPTION]);
    let key = Secret::from(der::element(der::OCTET_STRING, &[key.expose()]));
    der::sequence(&[&der::unsigned(&[0]), &algorithm, key.expose()]).into()
}

/// Calls `show` with the numbers in `pkcs8`, as [`PrivateKey::to_pkcs8`] writes it.
///
/// # Errors
/// [`KeyRejected`] when it is something else.
pub fn show_numbers<T>(
    pkcs8: &[u8],
    show: impl FnOnce(&Numbers<'_>) -> T,
) -> Result<T, KeyRejected> {
    read_numbers(pkcs8)
        .map(|(_, numbers)| show(&numbers))
        .map_err(|NotDer| KeyRejected)
}

/// Returns the version and the numbers of the RSAPrivateKey in a PrivateKeyInfo.
fn read_numbers(pkcs8: &[u8]) -> Result<(&[u8], Numbers<'_>), NotDer> {
    let mut info = Reader::new(der::read_one(der::SEQUENCE, pkcs8)?);
    info.read(der::INTEGER)?;
    info.read(der::SEQUENCE)?;
    let key = info.read(der::OCTET_STRING)?;
    let mut key = Reader::new(der::read_one(der::SEQUENCE, key)?);
    let version = key.read(der::INTEGER)?;
    let mut next = || key.read(der::INTEGER).map(der::magnitude);
    let numbers = Numbers {
        modulus: next()?,
        public_exponent: next()?,
        private_exponent: next()?,
        prime_1: next()?,
        prime_2: next()?,
        exponent_1: next()?,
        exponent_2: next()?,
        coefficient: next()?,
    };
    Ok((version, numbers))
}

/// Modulus and public exponent of `spki`, a DER SubjectPublicKeyInfo of RSA, big endian without leading zeros.
///
/// # Errors
/// [`InvalidPublicKey`] when it is none.
pub fn public_numbers(spki: &[u8]) -> Result<(&[u8], &[u8]), InvalidPublicKey> {
    let numbers = rsa_public_key::read(spki).map_err(|_| InvalidPublicKey)?;
    Ok((
        der::magnitude(numbers.modulus),
        der::magnitude(numbers.exponent),
    ))
}
