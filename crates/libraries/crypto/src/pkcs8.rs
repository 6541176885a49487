//! Private keys as other programs exchange them: RSA and EC keys in their usual encodings, and
//! PKCS #8 under a passphrase (RFC 5958 §3).

use std::num::NonZeroU32;

use aws_lc_rs::pbkdf2;
use strongroom_base::Secret;

use crate::cipher::{Cipher, Direction, Mode};
use crate::der::{self, NotDer, Reader};
use crate::ec::EC_PUBLIC_KEY;
use crate::ffi::pkey::{Algorithm, PKey};
use crate::rsa::PrivateKey;
use crate::{Unauthentic, or_abort, padding};

/// The work factor of PBKDF2 (OWASP Password Storage Cheat Sheet, for HMAC-SHA-256).
const ITERATIONS: NonZeroU32 = NonZeroU32::MIN.saturating_add(600_000 - 1);
/// The highest work factor that is accepted, which takes a few seconds.
const ITERATIONS_MAX: u32 = 10_000_000;

// Object identifiers as elements (RFC 8017 §A.1; RFC 8018 §A.2, §A.4, §B.1.2, §B.2.5).
const RSA_ENCRYPTION: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 1];
const PBKDF2: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 5, 12];
const PBES2: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 5, 13];
const HMAC_SHA_256: &[u8] = &[6, 8, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 2, 9];
const AES_256_CBC: &[u8] = &[6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 1, 42];
const NULL: &[u8] = &[der::NULL, 0];

/// An encoded key pair.
pub struct KeyPair {
    /// The DER PrivateKeyInfo.
    pub private: Secret<Vec<u8>>,
    /// The DER SubjectPublicKeyInfo.
    pub public: Vec<u8>,
}

/// The reason why a private key cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unusable {
    /// It is under a passphrase.
    Encrypted,
    /// It is no sound RSA or EC key.
    Malformed,
}

impl From<NotDer> for Unusable {
    fn from(_: NotDer) -> Self {
        Self::Malformed
    }
}

/// Reads a DER PrivateKeyInfo, RSAPrivateKey (RFC 8017 §A.1.2) or ECPrivateKey (RFC 5915 §3).
///
/// # Errors
/// [`Unusable`] if it is none of them.
pub fn read(key: &[u8]) -> Result<KeyPair, Unusable> {
    let info = to_private_key_info(key)?;
    let key = PKey::from_pkcs8(info.expose()).map_err(|_| Unusable::Malformed)?;
    match (key.algorithm(), key.to_pkcs8(), key.to_spki()) {
        (Some(Algorithm::Rsa(_) | Algorithm::Ec(_)), Ok(private), Ok(public)) => {
            Ok(KeyPair { private, public })
        }
        _ => Err(Unusable::Malformed),
    }
}

/// Reads an RSA key in the encodings of [`read`], in order to use it. It may have more than two
/// primes, which nobody can tell from its public key.
///
/// # Errors
/// [`Unusable`] if it is no such key.
pub fn read_rsa(key: &[u8]) -> Result<PrivateKey, Unusable> {
    let info = to_private_key_info(key)?;
    PrivateKey::from_pkcs8(info.expose())
        .or_else(|_| PrivateKey::from_multi_prime_pkcs8(info.expose()))
        .map_err(|_| Unusable::Malformed)
}

/// Returns the DER EncryptedPrivateKeyInfo of a PrivateKeyInfo, under PBES2 with PBKDF2-HMAC-SHA-256
/// and AES-256-CBC. `salt` and `iv` must be random. Takes about 0.1 seconds.
pub fn encrypt(info: &[u8], passphrase: &[u8], salt: &[u8; 16], iv: &[u8; 16]) -> Vec<u8> {
    let mut key = Secret::<[u8; 32]>::zeroed();
    let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
    pbkdf2::derive(algorithm, ITERATIONS, salt, passphrase, key.expose_mut());
    let mut cipher = or_abort(Cipher::new(Mode::Cbc, Direction::Encrypt, key.expose(), iv));
    let encrypted = or_abort(cipher.update(padding::pad(info).expose()));
    let derivation = der::sequence(&[
        &octets(salt),
        &der::unsigned(&ITERATIONS.get().to_be_bytes()),
        &der::sequence(&[HMAC_SHA_256, NULL]),
    ]);
    let parameters = der::sequence(&[
        &der::sequence(&[PBKDF2, &derivation]),
        &der::sequence(&[AES_256_CBC, &octets(iv)]),
    ]);
    der::sequence(&[
        &der::sequence(&[PBES2, &parameters]),
        &octets(encrypted.expose()),
    ])
}

/// Returns the PrivateKeyInfo in a DER EncryptedPrivateKeyInfo with the algorithms of [`encrypt`],
/// which are also the defaults of OpenSSL.
///
/// # Errors
/// [`Unauthentic`] for a wrong passphrase, other algorithms or a damaged key.
pub fn decrypt(encrypted: &[u8], passphrase: &[u8]) -> Result<Secret<Vec<u8>>, Unauthentic> {
    let parts = Encrypted::read(encrypted).ok_or(Unauthentic)?;
    let mut key = Secret::<[u8; 32]>::zeroed();
    let (algorithm, iterations) = (pbkdf2::PBKDF2_HMAC_SHA256, parts.iterations);
    pbkdf2::derive(
        algorithm,
        iterations,
        parts.salt,
        passphrase,
        key.expose_mut(),
    );
    let padded = Cipher::new(Mode::Cbc, Direction::Decrypt, key.expose(), parts.iv)
        .and_then(|mut cipher| cipher.update(parts.ciphertext));
    let info = padding::unpad(padded.map_err(|_| Unauthentic)?).map_err(|_| Unauthentic)?;
    // One wrong passphrase in 256 yields valid padding.
    der::read_one(der::SEQUENCE, info.expose()).map_err(|_| Unauthentic)?;
    Ok(info)
}

/// The variable parts of an EncryptedPrivateKeyInfo.
struct Encrypted<'d> {
    salt: &'d [u8],
    iterations: NonZeroU32,
    iv: &'d [u8],
    ciphertext: &'d [u8],
}

impl<'d> Encrypted<'d> {
    fn read(encrypted: &'d [u8]) -> Option<Self> {
        let parameters = |reader: &mut Reader<'d>, algorithm: &[u8]| -> Option<&'d [u8]> {
            reader.read(der::SEQUENCE).ok()?.strip_prefix(algorithm)
        };
        let fields = |sequence: &'d [u8]| der::read_one(der::SEQUENCE, sequence).map(Reader::new);
        let mut info = fields(encrypted).ok()?;
        let mut scheme = fields(parameters(&mut info, PBES2)?).ok()?;
        let mut derivation = fields(parameters(&mut scheme, PBKDF2)?).ok()?;
        let salt = derivation.read(der::OCTET_STRING).ok()?;
        let digits = derivation.read(der::INTEGER).ok()?;
        let iterations = digits.iter().try_fold(0_u32, |number, digit| {
            number.checked_mul(256)?.checked_add(u32::from(*digit))
        });
        parameters(&mut derivation, HMAC_SHA_256)?;
        Some(Self {
            salt,
            iterations: NonZeroU32::new(iterations.filter(|count| *count <= ITERATIONS_MAX)?)?,
            iv: der::read_one(der::OCTET_STRING, parameters(&mut scheme, AES_256_CBC)?).ok()?,
            ciphertext: info.read(der::OCTET_STRING).ok()?,
        })
    }
}

/// Converts any encoding that [`read`] accepts to a PrivateKeyInfo.
fn to_private_key_info(key: &[u8]) -> Result<Secret<Vec<u8>>, Unusable> {
    let mut fields = Reader::new(der::read_one(der::SEQUENCE, key)?);
    if fields.read(der::SEQUENCE).is_ok() && fields.read(der::OCTET_STRING).is_ok() {
        return Err(Unusable::Encrypted);
    }
    fields.read(der::INTEGER)?;
    let info = if fields.read(der::INTEGER).is_ok() {
        private_key_info(&[RSA_ENCRYPTION, NULL], key)
    } else if fields.read(der::OCTET_STRING).is_ok() {
        let curve = fields.read(der::context_constructed(0))?;
        private_key_info(&[EC_PUBLIC_KEY, curve], key)
    } else {
        Secret::new(key.to_vec())
    };
    Ok(info)
}

fn private_key_info(algorithm: &[&[u8]], key: &[u8]) -> Secret<Vec<u8>> {
    let (version, key) = (der::unsigned(&[0]), Secret::new(octets(key)));
    Secret::new(der::sequence(&[
        &version,
        &der::sequence(algorithm),
        key.expose(),
    ]))
}

fn octets(bytes: &[u8]) -> Vec<u8> {
    der::element(der::OCTET_STRING, &[bytes])
}
