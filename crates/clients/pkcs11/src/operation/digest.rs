//! The state of a digest operation, which can be saved and restored.

use strongroom_base::Secret;
use strongroom_crypto::resumable_hash::ResumableHasher;
use strongroom_key_protocol::mechanism;
use strongroom_key_protocol::wire::Reader;

use crate::mechanism::hash;

/// An active digest operation.
pub(crate) struct DigestOperation {
    pub(crate) hasher: ResumableHasher,
    pub(crate) algorithm: mechanism::Hash,
    /// C_Digest must not follow C_DigestUpdate.
    pub(crate) is_multi_part: bool,
}

impl DigestOperation {
    /// Serializes the operation.
    pub(crate) fn save(&self) -> Secret<Vec<u8>> {
        let header = [self.algorithm.number(), u8::from(self.is_multi_part)];
        [header.as_slice(), self.hasher.save().expose()]
            .concat()
            .into()
    }

    /// Parses the result of [`Self::save`].
    pub(crate) fn restore(saved: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(saved);
        let (algorithm, is_multi_part) = (reader.field().ok()?, reader.field().ok()?);
        let hasher = ResumableHasher::restore(hash(algorithm), reader.rest())?;
        Some(Self {
            hasher,
            algorithm,
            is_multi_part,
        })
    }
}
