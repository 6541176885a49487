//! Rollback protection for a store. Each row has an [`Identity`], and the [`Root`] is a digest of
//! all identities. For each new root, the [`Anchor`] issues a [`Statement`]: a record in which the
//! key process authenticates that root. This module treats statements as opaque, and never decides
//! whether two stores are the same.

use std::io;
use std::num::NonZero;
use std::panic::resume_unwind;

use strongroom_base::Secret;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;

use crate::engine::StoreError;

/// The maximum length of a statement.
pub const STATEMENT_BYTES_MAX: usize = 1024;

/// The length of the format byte and the salt, with which a sealed (encrypted) value begins. The
/// salt is random, so these bytes distinguish the value from every other value of the same row.
pub(crate) const HEAD_BYTES: usize = 25;

/// Identifies the content of a row: SHA-256(key ‖ version (u64, big endian) ‖ the value's first 25
/// bytes), truncated to 128 bits.
///
/// A sealed value always has at least 25 bytes. For a shorter value, SHA-256(key) replaces the key,
/// because a row with a longer key and a shorter value could otherwise hash the same bytes as a
/// genuine row. An identity is never zero, so an `Option` of it needs no extra space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Identity(NonZero<u128>);

impl Identity {
    /// Returns the identity of a row. `value` may be truncated to its first 25 bytes.
    pub(crate) fn of(key: &[u8], version: u64, value: &[u8]) -> Self {
        let version = version.to_be_bytes();
        let [half @ .., _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _] =
            match value.get(..HEAD_BYTES) {
                Some(head) => sha256(&[key, &version, head]),
                None => sha256(&[&sha256(&[key]), &version, value]),
            };
        Self(NonZero::new(u128::from_be_bytes(half)).unwrap_or(NonZero::<u128>::MAX))
    }

    /// Returns the identity in big-endian order.
    pub(crate) fn to_bytes(self) -> [u8; 16] {
        self.0.get().to_be_bytes()
    }

    /// Reverses [`Self::to_bytes`]. Returns `None` if all bytes are zero.
    pub(crate) fn from_bytes(bytes: [u8; 16]) -> Option<Self> {
        NonZero::new(u128::from_be_bytes(bytes)).map(Self)
    }
}

/// A keyed digest of all rows of a store: the sum of HMAC-SHA-256(anchor key, identity), in four
/// lanes modulo 2^64. The root of an empty store is zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Root([u64; 4]);

impl Root {
    /// Returns the four lanes, each in big-endian order.
    pub fn to_bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (out, lane) in bytes.as_chunks_mut().0.iter_mut().zip(self.0) {
            *out = lane.to_be_bytes();
        }
        bytes
    }

    /// Reverses [`Self::to_bytes`].
    pub(crate) fn from_bytes(bytes: &[u8; 32]) -> Self {
        let mut root = Self::default();
        for (lane, bytes) in root.0.iter_mut().zip(bytes.as_chunks::<8>().0) {
            *lane = u64::from_be_bytes(*bytes);
        }
        root
    }

    /// Adds the rows that `other` covers.
    pub(crate) fn add(&mut self, other: Self) {
        self.combine(other, u64::wrapping_add);
    }

    fn combine(&mut self, other: Self, combine: fn(u64, u64) -> u64) {
        for (lane, other) in self.0.iter_mut().zip(other.0) {
            *lane = combine(*lane, other);
        }
    }
}

/// A root, with the key that is needed to update it.
pub(crate) struct KeyedRoot {
    pub(crate) key: HmacSha256,
    pub(crate) root: Root,
}

impl KeyedRoot {
    /// Pairs `key` with a known root.
    pub(crate) fn at(key: &Secret<[u8; 32]>, root: Root) -> Self {
        let key = HmacSha256::new(key.expose());
        Self { key, root }
    }

    /// Computes the root of the rows with these identities.
    pub(crate) fn of(
        key: &Secret<[u8; 32]>,
        identities: impl Iterator<Item = Identity> + Clone + Send,
    ) -> Self {
        let mut rooted = Self::at(key, Root::default());
        // Opening a large store waits for this sum, and two threads halve the time.
        rooted.root = std::thread::scope(|scope| {
            let odd = identities.clone().skip(1).step_by(2);
            let odd = scope.spawn(|| rooted.sum(odd));
            let mut root = rooted.sum(identities.step_by(2));
            root.add(odd.join().unwrap_or_else(|panic| resume_unwind(panic)));
            root
        });
        rooted
    }

    /// Returns a copy for another thread.
    pub(crate) fn duplicate(&self) -> Self {
        Self {
            key: self.key.begun([]),
            root: self.root,
        }
    }

    fn sum(&self, identities: impl Iterator<Item = Identity>) -> Root {
        let mut root = Root::default();
        for identity in identities {
            root.add(self.share(identity.to_bytes()));
        }
        root
    }

    /// Returns the root after `changes`, each of which is a row's identity before and after.
    pub(crate) fn root_after(
        &self,
        changes: impl Iterator<Item = (Option<Identity>, Option<Identity>)>,
    ) -> Root {
        let mut root = self.root;
        for (before, after) in changes {
            if let Some(before) = before {
                root.combine(self.share(before.to_bytes()), u64::wrapping_sub);
            }
            if let Some(after) = after {
                root.add(self.share(after.to_bytes()));
            }
        }
        root
    }

    /// Returns the summand that `one`, a row's identity or a key's hash, adds to a root.
    pub(crate) fn share(&self, one: [u8; 16]) -> Root {
        Root::from_bytes(&self.key.sign(&[&one]))
    }
}

/// The key process's authenticated statement of a store's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The sequence number of the statement.
    pub sequence: u64,
    /// The encoded statement, at most [`STATEMENT_BYTES_MAX`] long.
    pub bytes: Vec<u8>,
}

/// The rollback anchor of a store. Its methods may block, and only the writer thread calls them.
pub trait Anchor: Send + Sync {
    /// Returns a statement for `root` that succeeds the statement with the sequence `base`. On an
    /// error, the pending commits have no effect and fail with that error.
    fn advance(&self, base: u64, root: &Root) -> Result<Statement, StoreError>;

    /// Writes `statement` durably to the anchor, which may already hold it. After an error the
    /// anchor's content is unknown, so the engine ends the process.
    fn publish(&self, statement: &Statement) -> io::Result<()>;
}

/// The state of a store, for comparison with its anchor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// The root of its rows.
    pub root: Root,
    /// The statement that is saved in the store, if any.
    pub statement: Option<Vec<u8>>,
    /// The number of rows.
    pub rows: u64,
}

#[cfg(test)]
mod tests;
