//! Message authentication codes that applications choose: HMAC with any hash, and CMAC with AES. Tags are compared in
//! constant time.

use aws_lc_rs::{cmac, hmac};
use subtle::ConstantTimeEq;

use crate::hash::Hash;
use crate::{Unauthentic, or_abort};

#[cfg(test)]
mod tests;

/// A key that the algorithm does not take, or a hash that it lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unsuitable;

/// A tag of input that arrives in pieces.
pub struct Mac(State);

enum State {
    /// Boxed, as moving the state would leave copies of it.
    Hmac(Box<hmac::Context>),
    /// A pointer.
    Cmac(cmac::Context),
}

impl Mac {
    /// HMAC (FIPS 198-1) under a key of any length.
    ///
    /// # Errors
    /// [`Unsuitable`] for SHA-3.
    pub fn hmac(hash: Hash, key: &[u8]) -> Result<Self, Unsuitable> {
        let algorithm = match hash {
            Hash::Sha1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            Hash::Sha224 => hmac::HMAC_SHA224,
            Hash::Sha256 => hmac::HMAC_SHA256,
            Hash::Sha384 => hmac::HMAC_SHA384,
            Hash::Sha512 => hmac::HMAC_SHA512,
            Hash::Sha3_224 | Hash::Sha3_256 | Hash::Sha3_384 | Hash::Sha3_512 => {
                return Err(Unsuitable);
            }
        };
        let key = hmac::Key::new(algorithm, key);
        let context = hmac::Context::with_key(&key);
        Ok(Self(State::Hmac(Box::new(context))))
    }

    /// CMAC (SP 800-38B) with AES under a key of 16, 24 or 32 bytes.
    ///
    /// # Errors
    /// [`Unsuitable`] for keys of other lengths.
    pub fn cmac(key: &[u8]) -> Result<Self, Unsuitable> {
        let algorithm = match key.len() {
            16 => cmac::AES_128,
            24 => cmac::AES_192,
            32 => cmac::AES_256,
            _ => return Err(Unsuitable),
        };
        let key = cmac::Key::new(algorithm, key).map_err(|_| Unsuitable)?;
        Ok(Self(State::Cmac(cmac::Context::with_key(&key))))
    }

    /// Appends `data` to what is authenticated.
    pub fn update(&mut self, data: &[u8]) {
        match &mut self.0 {
            State::Hmac(context) => context.update(data),
            State::Cmac(context) => or_abort(context.update(data)),
        }
    }

    /// The tag of everything appended.
    pub fn finish(self) -> Vec<u8> {
        match self.0 {
            State::Hmac(context) => context.sign().as_ref().to_vec(),
            State::Cmac(context) => or_abort(context.sign()).as_ref().to_vec(),
        }
    }

    /// Compares `tag` with the whole tag of everything appended.
    ///
    /// # Errors
    /// [`Unauthentic`] when they differ, also in length.
    pub fn verify(self, tag: &[u8]) -> Result<(), Unauthentic> {
        if bool::from(self.finish().as_slice().ct_eq(tag)) {
            Ok(())
        } else {
            Err(Unauthentic)
        }
    }
}
