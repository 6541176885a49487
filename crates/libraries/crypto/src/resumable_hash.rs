//! Digests whose intermediate state can be saved and restored. A saved state contains up to one
//! block of the input in the clear.

use sha2::Digest;
use sha2::digest::common::hazmat::SerializableState;
use strongroom_base::Secret;

use crate::hash::Hash;

/// An incremental digest.
pub struct ResumableHasher(Box<dyn State>);

impl ResumableHasher {
    /// Starts a digest.
    pub fn new(hash: Hash) -> Self {
        Self(match hash {
            Hash::Sha1 => Box::new(sha1::Sha1::new()),
            Hash::Sha224 => Box::new(sha2::Sha224::new()),
            Hash::Sha256 => Box::new(sha2::Sha256::new()),
            Hash::Sha384 => Box::new(sha2::Sha384::new()),
            Hash::Sha512 => Box::new(sha2::Sha512::new()),
            Hash::Sha3_224 => Box::new(sha3::Sha3_224::new()),
            Hash::Sha3_256 => Box::new(sha3::Sha3_256::new()),
            Hash::Sha3_384 => Box::new(sha3::Sha3_384::new()),
            Hash::Sha3_512 => Box::new(sha3::Sha3_512::new()),
        })
    }

    /// Resumes from the result of [`Self::save`]. Returns `None` if `saved` is malformed.
    pub fn restore(hash: Hash, saved: &[u8]) -> Option<Self> {
        let mut hasher = Self::new(hash);
        hasher.0.restore(saved)?;
        Some(hasher)
    }

    /// Appends `data` to the input.
    pub fn update(&mut self, data: &[u8]) {
        self.0.absorb(data);
    }

    /// Returns the current state. Its format may differ between releases.
    pub fn save(&self) -> Secret<Vec<u8>> {
        self.0.save()
    }

    /// Returns the digest.
    pub fn finish(self) -> Vec<u8> {
        self.0.finish()
    }
}

trait State: Send {
    fn absorb(&mut self, data: &[u8]);
    fn save(&self) -> Secret<Vec<u8>>;
    fn restore(&mut self, saved: &[u8]) -> Option<()>;
    fn finish(self: Box<Self>) -> Vec<u8>;
}

impl<D: Digest + SerializableState + Send> State for D {
    fn absorb(&mut self, data: &[u8]) {
        self.update(data);
    }

    fn save(&self) -> Secret<Vec<u8>> {
        self.serialize().to_vec().into()
    }

    fn restore(&mut self, saved: &[u8]) -> Option<()> {
        *self = D::deserialize(saved.try_into().ok()?).ok()?;
        Some(())
    }

    fn finish(self: Box<Self>) -> Vec<u8> {
        self.finalize().to_vec()
    }
}
