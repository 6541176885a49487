//! SHA-256, SHA-384 and SHA-512 (FIPS 180-4). For public data; secrets are hashed only as part of a MAC or KDF.

use aws_lc_rs::digest as backend;

use crate::ffi::sha256::State;

#[cfg(test)]
mod tests;

/// The length of a SHA-256 digest in bytes.
pub const SHA256_BYTES: usize = 32;
/// The length of a SHA-384 digest in bytes.
pub const SHA384_BYTES: usize = 48;
/// The length of a SHA-512 digest in bytes.
pub const SHA512_BYTES: usize = 64;

/// The SHA-256 digest of the concatenation of `parts`.
pub fn sha256(parts: &[&[u8]]) -> [u8; SHA256_BYTES] {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update(part);
    }
    digest.finish()
}

/// A SHA-256 digest of input that arrives in pieces.
pub struct Sha256(State);

impl Sha256 {
    /// The digest of nothing yet.
    pub fn new() -> Self {
        Self(State::new())
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything appended.
    pub fn finish(mut self) -> [u8; SHA256_BYTES] {
        let mut digest = [0; SHA256_BYTES];
        self.0.finish(&mut digest);
        digest
    }
}

/// A SHA-384 digest of input that arrives in pieces.
#[derive(Clone)]
pub struct Sha384(backend::Context);

impl Sha384 {
    /// The digest of nothing yet.
    pub fn new() -> Self {
        Self(backend::Context::new(&backend::SHA384))
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything appended.
    pub fn finish(self) -> [u8; SHA384_BYTES] {
        copied(&self.0.finish())
    }
}

/// A SHA-512 digest of input that arrives in pieces.
#[derive(Clone)]
pub struct Sha512(backend::Context);

impl Sha512 {
    /// The digest of nothing yet.
    pub fn new() -> Self {
        Self(backend::Context::new(&backend::SHA512))
    }

    /// Appends `data` to what is digested.
    pub fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything appended.
    pub fn finish(self) -> [u8; SHA512_BYTES] {
        copied(&self.0.finish())
    }
}

fn copied<const N: usize>(digest: &backend::Digest) -> [u8; N] {
    let mut out = [0; N];
    out.copy_from_slice(digest.as_ref());
    out
}

impl Default for Sha256 {
    fn default() -> Self {
        Self::new()
    }
}

impl Default for Sha384 {
    fn default() -> Self {
        Self::new()
    }
}

impl Default for Sha512 {
    fn default() -> Self {
        Self::new()
    }
}
