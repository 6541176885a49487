//! HMAC (FIPS 198-1, RFC 2104): with SHA-256 under a key that is prepared once and used often, and with
//! any SHA-2 hash for the keys of customers. It never compares tags in variable time.

use aws_lc_rs::hmac as backend;
use strongroom_base::Secret;
use subtle::ConstantTimeEq;

use crate::Unauthentic;
use crate::digest::sha256;
use crate::ffi::sha256::State;

#[cfg(test)]
mod tests;

/// The length of an HMAC-SHA-256 tag in bytes.
pub const TAG_BYTES: usize = 32;

/// The block of SHA-256, and so the longest key that is not hashed first.
const BLOCK_BYTES: usize = 64;

/// An HMAC-SHA-256 key with both pads already hashed, and perhaps the beginning of what it tags.
// Made of the back end's SHA-256, as its HMAC takes 1.2 KiB for a key, and both processes hold tens of thousands. The box gives
// the states one place, so that moving the key leaves no copies.
pub struct HmacSha256(Box<Pads>);

/// The two hashes of FIPS 198-1 §4, as far as they are the same for every tag.
struct Pads {
    inner: State,
    outer: State,
}

impl Pads {
    fn unkeyed() -> Box<Self> {
        Box::new(Self {
            inner: State::new(),
            outer: State::new(),
        })
    }
}

impl HmacSha256 {
    /// Prepares `key`, of any length; longer than 64 bytes it is hashed first (RFC 2104 §2).
    pub fn new(key: &[u8]) -> Self {
        let mut padded = Secret::<[u8; BLOCK_BYTES]>::zeroed();
        match padded.expose_mut().get_mut(..key.len()) {
            Some(beginning) => beginning.copy_from_slice(key),
            None => {
                let hashed = Secret::new(sha256(&[key]));
                let (beginning, _) = padded.expose_mut().split_at_mut(TAG_BYTES);
                beginning.copy_from_slice(hashed.expose());
            }
        }
        let mut pads = Pads::unkeyed();
        let mut hash = |state: &mut State, pad: u8| {
            padded.expose_mut().iter_mut().for_each(|byte| *byte ^= pad);
            state.update(padded.expose());
        };
        hash(&mut pads.inner, 0x36);
        // The first pad is taken off with it.
        hash(&mut pads.outer, 0x36 ^ 0x5c);
        Self(pads)
    }

    /// The same key, whose tags are of the parts of `beginning` and what follows.
    pub fn begun<'p>(&self, beginning: impl IntoIterator<Item = &'p [u8]>) -> Self {
        let mut pads = Pads::unkeyed();
        pads.inner.become_copy_of(&self.0.inner);
        pads.outer.become_copy_of(&self.0.outer);
        for part in beginning {
            pads.inner.update(part);
        }
        Self(pads)
    }

    /// The tag of the concatenation of `parts`.
    pub fn sign(&self, parts: &[&[u8]]) -> [u8; TAG_BYTES] {
        let mut tag = [0; TAG_BYTES];
        self.derive(parts, &mut tag);
        tag
    }

    /// Compares `tag` with the tag of the concatenation of `parts`, in constant time.
    ///
    /// # Errors
    /// [`Unauthentic`] when they differ, or `tag` is not [`TAG_BYTES`] long.
    pub fn verify(&self, parts: &[&[u8]], tag: &[u8]) -> Result<(), Unauthentic> {
        if bool::from(self.sign(parts).ct_eq(tag)) {
            Ok(())
        } else {
            Err(Unauthentic)
        }
    }

    /// Writes the tag of the concatenation of `parts` to `out` without leaving a copy of it: for tags that are keys.
    pub fn derive(&self, parts: &[&[u8]], out: &mut [u8; TAG_BYTES]) {
        self.derive_from(&[], parts.iter().copied(), out);
    }

    /// As [`Self::derive`], for `first` followed by `rest`.
    pub(crate) fn derive_from<'p>(
        &self,
        first: &[u8],
        rest: impl IntoIterator<Item = &'p [u8]>,
        out: &mut [u8; TAG_BYTES],
    ) {
        let mut state = State::new();
        state.become_copy_of(&self.0.inner);
        state.update(first);
        rest.into_iter().for_each(|part| state.update(part));
        state.finish(out);
        state.become_copy_of(&self.0.outer);
        state.update(out);
        state.finish(out);
    }
}

/// The HMAC-SHA1 of `message` under `key`, 20 bytes: for signatures of protocols that have no other.
pub fn sha1(key: &[u8], message: &[u8]) -> Vec<u8> {
    let key = Box::new(backend::Key::new(
        backend::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        key,
    ));
    backend::sign(&key, message).as_ref().to_vec()
}

/// Compares `tag` with the HMAC-SHA1 of `message` under `key`, in constant time.
///
/// # Errors
/// [`Unauthentic`] when they differ, also in length.
pub fn verify_sha1(key: &[u8], message: &[u8], tag: &[u8]) -> Result<(), Unauthentic> {
    match bool::from(sha1(key, message).ct_eq(tag)) {
        true => Ok(()),
        false => Err(Unauthentic),
    }
}

/// The hash of an [`HmacKey`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HmacHash {
    /// SHA-224.
    Sha224,
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
}

impl HmacHash {
    /// The length of a tag in bytes.
    pub fn tag_bytes(self) -> usize {
        self.backend().tag_len()
    }

    fn backend(self) -> backend::Algorithm {
        match self {
            Self::Sha224 => backend::HMAC_SHA224,
            Self::Sha256 => backend::HMAC_SHA256,
            Self::Sha384 => backend::HMAC_SHA384,
            Self::Sha512 => backend::HMAC_SHA512,
        }
    }
}

/// An HMAC key with both pads already hashed.
// The back end keeps the hashed pads inside its struct, not behind a pointer: boxed for the reason that `HmacSha256` is. It
// wipes them on drop.
pub struct HmacKey(Box<backend::Key>);

impl HmacKey {
    /// Prepares `key`, of any length; longer than a block of the hash it is hashed first (RFC 2104 §2).
    pub fn new(hash: HmacHash, key: &[u8]) -> Self {
        Self(Box::new(backend::Key::new(hash.backend(), key)))
    }

    /// The tag of `message`, [`HmacHash::tag_bytes`] long.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        backend::sign(&self.0, message).as_ref().to_vec()
    }

    /// Compares `tag` with the whole tag of `message`, in constant time.
    ///
    /// # Errors
    /// [`Unauthentic`] when they differ, also in length.
    pub fn verify(&self, message: &[u8], tag: &[u8]) -> Result<(), Unauthentic> {
        if bool::from(backend::sign(&self.0, message).as_ref().ct_eq(tag)) {
            Ok(())
        } else {
            Err(Unauthentic)
        }
    }
}
