//! Every hash function that applications may choose. For public data; secrets are hashed only as part of a MAC or KDF.

use aws_lc_rs::digest as backend;
use sha3::{Digest as _, Sha3_224};

#[cfg(test)]
mod tests;

/// A hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hash {
    /// SHA-1, for peers that know no other.
    Sha1,
    /// SHA-224.
    Sha224,
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
    /// SHA3-224.
    Sha3_224,
    /// SHA3-256.
    Sha3_256,
    /// SHA3-384.
    Sha3_384,
    /// SHA3-512.
    Sha3_512,
}

impl Hash {
    /// The length of a digest in bytes.
    pub fn bytes(self) -> usize {
        self.backend()
            .map_or(Sha3_224::output_size(), backend::Algorithm::output_len)
    }

    /// The digest of `data`.
    pub fn digest(self, data: &[u8]) -> Vec<u8> {
        let mut hasher = Hasher::new(self);
        hasher.update(data);
        hasher.finish()
    }

    /// `None` for SHA3-224, which aws-lc-rs lacks.
    fn backend(self) -> Option<&'static backend::Algorithm> {
        Some(match self {
            Self::Sha1 => &backend::SHA1_FOR_LEGACY_USE_ONLY,
            Self::Sha224 => &backend::SHA224,
            Self::Sha256 => &backend::SHA256,
            Self::Sha384 => &backend::SHA384,
            Self::Sha512 => &backend::SHA512,
            Self::Sha3_224 => return None,
            Self::Sha3_256 => &backend::SHA3_256,
            Self::Sha3_384 => &backend::SHA3_384,
            Self::Sha3_512 => &backend::SHA3_512,
        })
    }
}

/// A digest of input that arrives in pieces.
#[derive(Clone)]
pub struct Hasher(State);

#[derive(Clone)]
enum State {
    Backend(backend::Context),
    Sha3_224(Box<Sha3_224>),
}

impl Hasher {
    /// The digest of nothing yet.
    pub fn new(hash: Hash) -> Self {
        Self(match hash.backend() {
            Some(algorithm) => State::Backend(backend::Context::new(algorithm)),
            None => State::Sha3_224(Box::default()),
        })
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        match &mut self.0 {
            State::Backend(state) => state.update(data),
            State::Sha3_224(state) => state.update(data),
        }
    }

    /// The digest of everything appended.
    pub fn finish(self) -> Vec<u8> {
        match self.0 {
            State::Backend(state) => state.finish().as_ref().to_vec(),
            State::Sha3_224(state) => state.finalize().to_vec(),
        }
    }
}
