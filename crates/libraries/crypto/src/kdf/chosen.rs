//! Key derivation with the functions that applications choose: HKDF (RFC 5869) and the KDF of ANSI X9.63, with any hash.

use strongroom_base::Secret;

use crate::hash::{Hash, Hasher};
use crate::mac::{Mac, Unsuitable};

/// What makes pseudorandom bytes of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prf {
    /// HMAC with this hash.
    Hmac(Hash),
    /// CMAC with AES.
    Cmac,
}

impl Prf {
    /// The bytes that it makes of `key` and the concatenation of `parts`.
    ///
    /// # Errors
    /// [`Unsuitable`] for keys that it does not take.
    pub fn apply(self, key: &[u8], parts: &[&[u8]]) -> Result<Secret<Vec<u8>>, Unsuitable> {
        let mut mac = match self {
            Self::Hmac(hash) => Mac::hmac(hash, key)?,
            Self::Cmac => Mac::cmac(key)?,
        };
        parts.iter().for_each(|part| mac.update(part));
        Ok(mac.finish().into())
    }
}

/// RFC 5869 §2.2: a key as long as the hash. An empty salt is one of zeros.
///
/// # Errors
/// [`Unsuitable`] for hashes that HMAC lacks.
pub fn extract(hash: Hash, salt: &[u8], secret: &[u8]) -> Result<Secret<Vec<u8>>, Unsuitable> {
    Prf::Hmac(hash).apply(salt, &[secret])
}

/// RFC 5869 §2.3: `length` bytes, at most 255 times as many as the hash has.
///
/// # Errors
/// [`Unsuitable`] for hashes that HMAC lacks, and for more bytes.
pub fn expand(
    hash: Hash,
    key: &[u8],
    info: &[u8],
    length: usize,
) -> Result<Secret<Vec<u8>>, Unsuitable> {
    let mut out = Secret::from(Vec::with_capacity(length + hash.bytes()));
    let mut block = Secret::from(Vec::new());
    let mut counter = 0_u8;
    while out.expose().len() < length {
        counter = counter.checked_add(1).ok_or(Unsuitable)?;
        block = Prf::Hmac(hash).apply(key, &[block.expose(), info, &[counter]])?;
        out.expose_mut().extend_from_slice(block.expose());
    }
    out.expose_mut().truncate(length);
    Ok(out)
}

/// The KDF of ANSI X9.63 (SEC 1 §3.6.1): `length` bytes of a shared secret.
pub fn x963(hash: Hash, secret: &[u8], shared: &[u8], length: usize) -> Secret<Vec<u8>> {
    let mut out = Secret::from(Vec::with_capacity(length + hash.bytes()));
    let mut counters = 1_u32..;
    while out.expose().len() < length {
        let mut hasher = Hasher::new(hash);
        hasher.update(secret);
        hasher.update(&counters.next().unwrap_or(u32::MAX).to_be_bytes());
        hasher.update(shared);
        let block = Secret::from(hasher.finish());
        out.expose_mut().extend_from_slice(block.expose());
    }
    out.expose_mut().truncate(length);
    out
}
